/// Finds subject patterns of different topics that match a common subject.
struct SubjectOverlap {
    private struct Pattern {
        var tokens: [Substring]
        var text: String
        var topic: String
    }

    /// The patterns by their first token, so that most pairs are never compared.
    private var patterns: [Substring: [Pattern]] = [:]
    /// The patterns that begin with a wildcard.
    private var wild: [Pattern] = []

    /// Adds a pattern.
    ///
    /// - Returns: a pattern of another topic that overlaps it.
    mutating func add(_ text: String, of topic: String) -> (text: String, topic: String)? {
        let pattern = Pattern(tokens: text.split(separator: "."), text: text, topic: topic)
        guard let first = pattern.tokens.first else { return nil }
        let isWild = first == "*" || first == ">"
        let near = isWild ? patterns.values.flatMap { $0 } : patterns[first] ?? []
        let taken = (near + wild).first {
            !$0.topic.utf8.elementsEqual(topic.utf8) && Self.overlap($0.tokens, pattern.tokens)
        }
        if isWild { wild.append(pattern) } else { patterns[first, default: []].append(pattern) }
        return taken.map { ($0.text, $0.topic) }
    }

    /// Whether some subject matches both patterns.
    static func overlap(_ left: String, _ right: String) -> Bool {
        overlap(left.split(separator: "."), right.split(separator: "."))
    }

    private static func overlap(_ left: [Substring], _ right: [Substring]) -> Bool {
        for index in 0..<max(left.count, right.count) {
            guard index < left.count, index < right.count else { return false }
            if left[index] == ">" || right[index] == ">" { return true }
            guard left[index] == "*" || right[index] == "*" || left[index] == right[index] else {
                return false
            }
        }
        return true
    }
}
