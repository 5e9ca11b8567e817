/// Finds the patterns of a list that no other one covers, without comparing all pairs.
public struct PatternCover {
    /// The steps after which a search gives up, which only contrived patterns reach.
    private static let stepsMax = 2 << 20
    private static let (any, rest) = (0, 1)

    private struct Edge: Hashable {
        let node: Int
        let token: Int
    }

    /// A trie of all patterns, whose root is 0 and whose tokens are numbers.
    private var children: [Edge: Int] = [:]
    /// The nodes at which a pattern ends.
    private var ends: Set<Int> = []
    private var steps = 0

    /// Returns the valid `patterns` without repetitions, and without those that another one covers.
    ///
    /// The result is `nil` if so many wildcards overlap that the search would take too long.
    public static func essential(_ patterns: [[UInt8]]) -> [[UInt8]]? {
        var numbers: [ArraySlice<UInt8>: Int] = [
            [UInt8(ascii: "*")]: any, [UInt8(ascii: ">")]: rest,
        ]
        var cover = PatternCover()
        var distinct: [(pattern: [UInt8], tokens: [Int], end: Int)] = []
        for pattern in patterns {
            let tokens = pattern.split(separator: UInt8(ascii: ".")).map { token in
                let number = numbers[token] ?? numbers.count
                numbers[token] = number
                return number
            }
            if let end = cover.insert(tokens) { distinct.append((pattern, tokens, end)) }
        }
        let kept = distinct.filter { !cover.isCovered($0.tokens, endingAt: $0.end) }
        return cover.steps > stepsMax ? nil : kept.map(\.pattern)
    }

    /// Returns the node at which the pattern ends, or `nil` if the trie already has it.
    private mutating func insert(_ tokens: [Int]) -> Int? {
        var node = 0
        for token in tokens {
            let edge = Edge(node: node, token: token)
            node = children[edge] ?? children.count + 1
            children[edge] = node
        }
        return ends.insert(node).inserted ? node : nil
    }

    private mutating func isCovered(_ tokens: [Int], endingAt own: Int) -> Bool {
        var open = [(node: 0, depth: 0)]
        while steps <= Self.stepsMax, let (node, depth) = open.popLast() {
            steps += 1
            guard depth < tokens.count else {
                if node != own, ends.contains(node) { return true }
                continue
            }
            if children[Edge(node: node, token: Self.rest)] ?? own != own { return true }
            let token = tokens[depth]
            if token != Self.rest, let next = children[Edge(node: node, token: Self.any)] {
                open.append((next, depth + 1))
            }
            if token > Self.rest, let next = children[Edge(node: node, token: token)] {
                open.append((next, depth + 1))
            }
        }
        return false
    }
}
