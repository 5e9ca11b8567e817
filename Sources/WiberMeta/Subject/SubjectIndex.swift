import WiberBase

/// Finds the topic that captures a subject.
///
/// A subject consists of tokens separated by dots. In a pattern, `*` matches one token, and a final
/// `>` matches one or more. If the patterns of several topics match, the oldest topic captures the
/// subject. Patterns are indexed by their first tokens, so that a lookup checks only a few of them.
struct SubjectIndex: Equatable, Sendable {
    private struct Pattern: Equatable, Sendable {
        var group: GroupID
        var tokens: [ByteString]
    }

    /// The patterns that share their first tokens, with a child for each next token.
    private struct Node: Equatable, Sendable {
        /// Ordered by group, so that equal contents give equal indexes.
        var patterns: [Pattern] = []
        var children: [ByteString: Node] = [:]

        mutating func update(_ path: ArraySlice<ByteString>, _ change: (inout [Pattern]) -> Void) {
            guard let token = path.first else { return change(&patterns) }
            var child = children.removeValue(forKey: token) ?? Node()
            child.update(path.dropFirst(), change)
            if !child.patterns.isEmpty || !child.children.isEmpty { children[token] = child }
        }

        /// Visits at least the patterns that overlap `rest`, in no particular order.
        func visit(_ rest: ArraySlice<ByteString>, _ body: (Pattern) -> Void) {
            for pattern in patterns { body(pattern) }
            guard let token = rest.first else { return }
            if token == "*" || token == ">" {
                let next = token == ">" ? rest : rest.dropFirst()
                for child in children.values { child.visit(next, body) }
            } else {
                for key in [token, SubjectIndex.any, SubjectIndex.rest] {
                    children[key]?.visit(rest.dropFirst(), body)
                }
            }
        }
    }

    /// The number of tokens that are indexed, which limits the recursion.
    private static let depthMax = 8

    private static let any: ByteString = "*"
    private static let rest: ByteString = ">"

    private var root = Node()

    mutating func insert(_ pattern: ByteString, _ group: GroupID) {
        let added = Pattern(group: group, tokens: Self.tokens(pattern))
        root.update(added.tokens.prefix(Self.depthMax)) { patterns in
            let position = patterns.lastIndex { $0.group <= group }.map { $0 + 1 } ?? 0
            patterns.insert(added, at: position)
        }
    }

    mutating func remove(_ pattern: ByteString, _ group: GroupID) {
        let removed = Pattern(group: group, tokens: Self.tokens(pattern))
        root.update(removed.tokens.prefix(Self.depthMax)) { $0.removeAll { $0 == removed } }
    }

    /// Returns the oldest topic with a matching pattern, or `nil` if `subject` is not a literal
    /// subject.
    func group(capturing subject: ByteString) -> GroupID? {
        let tokens = Self.tokens(subject)
        guard tokens.allSatisfy({ !$0.isEmpty && $0 != "*" && $0 != ">" }) else { return nil }
        return oldest(near: tokens) { Self.matches($0.tokens, tokens) }
    }

    /// Returns the oldest other topic with a pattern that overlaps `pattern`.
    func group(overlapping pattern: ByteString, except group: GroupID?) -> GroupID? {
        let tokens = Self.tokens(pattern)
        return oldest(near: tokens) { $0.group != group && Self.overlap($0.tokens, tokens) }
    }

    private func oldest(near tokens: [ByteString], where isWanted: (Pattern) -> Bool) -> GroupID? {
        var oldest: GroupID?
        root.visit(tokens[...]) { pattern in
            if isWanted(pattern) { oldest = min(oldest ?? pattern.group, pattern.group) }
        }
        return oldest
    }

    private static func overlap(_ one: [ByteString], _ other: [ByteString]) -> Bool {
        for (left, right) in zip(one, other) {
            if left == ">" || right == ">" { return true }
            guard left == right || left == "*" || right == "*" else { return false }
        }
        return one.count == other.count
    }

    /// Splits a subject; the result always has at least one token, which may be empty.
    private static func tokens(_ text: ByteString) -> [ByteString] {
        text.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
            .map { ByteString(bytes: $0) }
    }

    private static func matches(_ pattern: [ByteString], _ tokens: [ByteString]) -> Bool {
        for (index, part) in pattern.enumerated() {
            if part == ">" { return index == pattern.count - 1 && tokens.count > index }
            guard index < tokens.count, part == "*" || part == tokens[index] else { return false }
        }
        return pattern.count == tokens.count
    }
}
