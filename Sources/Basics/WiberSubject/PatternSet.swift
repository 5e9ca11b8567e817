/// Tests whether a subject matches any of many patterns, without comparing it with each.
public struct PatternSet: Sendable {
    private var trie: WildcardTrie

    /// Creates a set of the valid ones among the patterns, and hashes their tokens with `seed`.
    public init(_ patterns: [[UInt8]], seed: UInt64) {
        trie = WildcardTrie(hash: KeyedHash(seed: seed))
        for pattern in patterns { insert(pattern) }
    }

    mutating func insert(_ pattern: [UInt8]) {
        pattern.withUnsafeBytes { pattern in
            guard Subject.isValid(pattern) else { return }
            _ = trie.insert(SubscriptionID(rawValue: 0), pattern, queue: nil)
        }
    }

    /// Returns whether any pattern matches, and adds the steps that this has cost to `steps`.
    ///
    /// A step is one lookup of a token, or 64 bytes of the subject.
    public func matches(_ subject: UnsafeRawBufferPointer, steps: inout Int) -> Bool {
        steps += 1 + subject.count / 64
        return trie.hasMatch(subject, steps: &steps) && !Subject.hasEmptyToken(subject)
    }
}
