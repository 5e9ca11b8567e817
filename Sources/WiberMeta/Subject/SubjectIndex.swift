import WiberBase

/// Finds the topic that captures a subject.
///
/// A subject consists of tokens separated by dots. In a pattern, `*` matches one token, and a final
/// `>` matches one or more. If the patterns of several topics match, the oldest topic captures the
/// subject. Patterns are indexed by their first token, so that a lookup checks only a few of them.
struct SubjectIndex: Sendable {
    private struct Pattern: Equatable, Sendable {
        var group: GroupID
        var tokens: [Substring]
    }

    /// The patterns by their first token, which may be a wildcard.
    private var patterns: [Substring: [Pattern]] = [:]

    mutating func insert(_ pattern: String, _ group: GroupID) {
        let tokens = Self.tokens(pattern)
        patterns[tokens[0], default: []].append(Pattern(group: group, tokens: tokens))
    }

    mutating func remove(_ pattern: String, _ group: GroupID) {
        let tokens = Self.tokens(pattern)
        patterns[tokens[0]]?.removeAll { $0.group == group && $0.tokens == tokens }
        if patterns[tokens[0]]?.isEmpty ?? false { patterns[tokens[0]] = nil }
    }

    /// Returns the oldest topic with a matching pattern, or `nil` if `subject` is not a literal
    /// subject.
    func group(capturing subject: String) -> GroupID? {
        let tokens = Self.tokens(subject)
        guard tokens.allSatisfy({ !$0.isEmpty && $0 != "*" && $0 != ">" }) else { return nil }
        var oldest: GroupID?
        for first in [tokens[0], "*", ">"] {
            for pattern in patterns[first] ?? [] where oldest.map({ pattern.group < $0 }) ?? true {
                if Self.matches(pattern.tokens, tokens) { oldest = pattern.group }
            }
        }
        return oldest
    }

    /// Returns the oldest other topic with a pattern that overlaps `pattern`.
    func group(overlapping pattern: String, except group: GroupID?) -> GroupID? {
        let tokens = Self.tokens(pattern)
        let isOpen = tokens[0] == "*" || tokens[0] == ">"
        let candidates =
            isOpen
            ? patterns.values.flatMap { $0 }
            : [tokens[0], "*", ">"].flatMap { patterns[$0] ?? [] }
        return candidates.lazy.filter { $0.group != group && Self.overlap($0.tokens, tokens) }
            .map(\.group).min()
    }

    private static func overlap(_ one: [Substring], _ other: [Substring]) -> Bool {
        for (left, right) in zip(one, other) {
            if left == ">" || right == ">" { return true }
            guard left == right || left == "*" || right == "*" else { return false }
        }
        return one.count == other.count
    }

    /// Splits a subject; the result always has at least one token, which may be empty.
    private static func tokens(_ text: String) -> [Substring] {
        text.split(separator: ".", omittingEmptySubsequences: false)
    }

    private static func matches(_ pattern: [Substring], _ tokens: [Substring]) -> Bool {
        for (index, part) in pattern.enumerated() {
            if part == ">" { return index == pattern.count - 1 && tokens.count > index }
            guard index < tokens.count, part == "*" || part == tokens[index] else { return false }
        }
        return pattern.count == tokens.count
    }
}
