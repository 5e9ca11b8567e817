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

        /// Visits at least the patterns that match the literal subject `rest`.
        func visit(_ rest: ArraySlice<ByteString>, _ body: (Pattern) -> Void) {
            for pattern in patterns { body(pattern) }
            guard let token = rest.first else { return }
            for key in [token, SubjectIndex.any, SubjectIndex.rest] {
                children[key]?.visit(rest.dropFirst(), body)
            }
        }

        /// Visits at least the pairs of patterns below this node and `other` that overlap.
        ///
        /// The order is arbitrary, but the number of steps is not. The walk ends if they run out.
        func visitPairs(with other: Node, steps: inout Int, _ body: (Pattern, Pattern) -> Void) {
            let (any, last) = (SubjectIndex.any, SubjectIndex.rest)
            steps -= 1
            for own in patterns where steps > 0 {
                steps -= other.patterns.count * (1 + own.tokens.count / 4)
                if steps > 0 { for pattern in other.patterns { body(own, pattern) } }
            }
            func visit(_ one: Node?, _ another: Node?) {
                guard steps > 0, let one, let another else { return }
                one.visitPairs(with: another, steps: &steps, body)
            }
            // A final `>` stays in place while the other side descends.
            let (rest, otherRest) = (children[last]?.repeated, other.children[last]?.repeated)
            if rest != nil || children[any] != nil {
                for (token, child) in other.children where token != last {
                    visit(rest, child)
                    visit(children[any], child)
                }
            }
            if otherRest != nil || other.children[any] != nil {
                for (token, child) in children where token != last {
                    visit(child, otherRest)
                    if token != any { visit(child, other.children[any]) }
                }
            }
            visit(children[last], other.children[last])
            let fewer = children.count < other.children.count ? children : other.children
            steps -= fewer.count
            for token in fewer.keys where token != any && token != last {
                visit(children[token], other.children[token])
            }
        }

        /// The node for a final `>`, as it continues to match at the next token.
        private var repeated: Node { Node(patterns: patterns, children: [SubjectIndex.rest: self]) }
    }

    /// The number of tokens that are indexed, which limits the recursion.
    private static let depthMax = 8

    private static let any: ByteString = "*"
    private static let rest: ByteString = ">"

    /// The comparisons that one check for overlaps may take.
    private static let stepsMax = 1 << 20

    /// The result of a check of a topic's patterns against those of the other topics.
    enum Overlap: Equatable {
        /// The pattern at this position is the first that overlaps one of another topic.
        case found(position: Int, oldest: GroupID)
        case tooCostly
    }

    private var root = Node()

    var isEmpty: Bool { root.patterns.isEmpty && root.children.isEmpty }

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
        var oldest: GroupID?
        root.visit(tokens[...]) { pattern in
            guard Self.matches(pattern.tokens, tokens) else { return }
            oldest = min(oldest ?? pattern.group, pattern.group)
        }
        return oldest
    }

    /// Checks valid patterns against those of all topics but `group`, or returns `nil` if none overlaps.
    ///
    /// Both sides are walked together, so the cost does not normally grow with their product.
    func overlap(of patterns: [ByteString], except group: GroupID?) -> Overlap? {
        // In this index, the position of each pattern takes the place of its group.
        var own = SubjectIndex()
        for (position, pattern) in patterns.enumerated() {
            own.insert(pattern, GroupID(UInt64(position)))
        }
        var steps = Self.stepsMax
        var first: (position: GroupID, group: GroupID)?
        own.root.visitPairs(with: root, steps: &steps) { one, other in
            guard other.group != group, Self.overlap(one.tokens, other.tokens) else { return }
            if first.map({ (one.group, other.group) < $0 }) ?? true {
                first = (one.group, other.group)
            }
        }
        guard steps > 0 else { return .tooCostly }
        return first.map { .found(position: Int($0.position.rawValue), oldest: $0.group) }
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
