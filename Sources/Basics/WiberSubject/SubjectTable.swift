/// Finds the subscriptions that match a published subject.
///
/// Literal subjects are in a hash table, patterns are in a trie, and recent results are in a cache.
/// With only literal subscriptions, every operation is O(1) on average. Each pattern adds at most
/// its number of tokens to the cost of a match.
///
/// 1. A subscription has one entry for each subject and queue with which it was inserted. It must
/// be removed with the same subject and queue.
///
/// 2. Results depend only on the current subscriptions, and not on the order of changes, the seed
/// or earlier lookups. A simulation can therefore reproduce them.
///
/// 3. Any bytes may be matched. A subject with an empty token matches nothing.
public struct SubjectTable: Sendable {
    private let hash: KeyedHash
    private var literals: ByteMap<Members>
    private var wildcards: WildcardTrie
    private var cache: MatchCache
    private var lastPrefix = PrefixMatch()

    /// The steps of all operations since the last call of ``takeSteps()``.
    private var steps = 0

    /// The number of subscriptions.
    public private(set) var count = 0
    /// The number of matches that the cache answered.
    public private(set) var cacheHits: UInt64 = 0
    /// The number of matches that missed the cache.
    public private(set) var cacheMisses: UInt64 = 0
    /// The number of cached subjects, at most 4,096.
    public var cacheCount: Int { cache.count }

    /// The maximum and mean number of subscriptions per cached subject.
    public var fanout: (most: Int, mean: Double) { cache.fanout }

    /// Creates an empty table.
    ///
    /// `seed` affects only hashing. Use a value that clients cannot guess, so that they cannot
    /// force collisions.
    public init(seed: UInt64) {
        hash = KeyedHash(seed: seed)
        literals = ByteMap(hash: hash)
        wildcards = WildcardTrie(hash: hash)
        cache = MatchCache(hash: hash)
    }

    /// Adds a subscription to a subject or pattern, as a member of `queue` unless that is `nil`.
    ///
    /// - Returns: `false`, without a change, if the subject is invalid (``Subject/isValid(_:)``) or
    ///   the subscription is already present.
    public mutating func insert(
        _ id: SubscriptionID,
        _ subject: UnsafeRawBufferPointer,
        queue: [UInt8]?
    ) -> Bool {
        guard let kind = Subject.kind(subject) else { return false }
        let isNew =
            switch kind {
            case .literal: insertLiteral(id, subject, queue: queue)
            case .pattern: insertPattern(id, subject, queue: queue)
            }
        if isNew { count += 1 }
        return isNew
    }

    /// Removes a subscription that was inserted with the same subject and queue.
    ///
    /// - Returns: `false`, without a change, if it is not present.
    @discardableResult
    public mutating func remove(
        _ id: SubscriptionID,
        _ subject: UnsafeRawBufferPointer,
        queue: [UInt8]?
    ) -> Bool {
        guard let kind = Subject.kind(subject) else { return false }
        let isRemoved =
            switch kind {
            case .literal: removeLiteral(id, subject, queue: queue)
            case .pattern: removePattern(id, subject, queue: queue)
            }
        if isRemoved { count -= 1 }
        return isRemoved
    }

    /// The subscriptions for a message published to `subject`, whose tokens are taken literally.
    ///
    /// A cache hit allocates nothing.
    public mutating func match(_ subject: UnsafeRawBufferPointer) -> SubjectMatches {
        let hashed = hash(subject)
        if let matches = cache.find(subject, hashed) {
            cacheHits &+= 1
            return matches
        }
        cacheMisses &+= 1
        let matches = gather(subject, hashed)
        cache.insert(subject, hashed, matches)
        return matches
    }

    /// Returns the one plain subscription that matches, without allocating and without the cache.
    ///
    /// It suits subjects that occur once, such as inboxes. `nil` means that ``match(_:)`` must decide.
    public mutating func onlyMatch(_ subject: UnsafeRawBufferPointer) -> SubscriptionID? {
        let patterns = wildcards.matchOnePath(subject, &lastPrefix)
        return onlyMatch(subject, besides: patterns)
    }

    /// Like ``onlyMatch(_:)``, for one of many callers whose subjects each have their own prefix.
    package mutating func onlyMatch(
        _ subject: UnsafeRawBufferPointer,
        reusing last: inout PrefixMatch
    ) -> SubscriptionID? {
        onlyMatch(subject, besides: wildcards.matchOnePath(subject, &last))
    }

    @inline(__always)
    private mutating func onlyMatch(
        _ subject: UnsafeRawBufferPointer,
        besides patterns: OnlyMatch?
    ) -> SubscriptionID? {
        guard var only = patterns else { return nil }
        if literals.count > 0, let number = literals.find(subject, hash(subject)) {
            only.add(literals[number])
        }
        return only.id
    }

    /// Returns whether finding the matches of `subject` and serving them takes at most `most` steps.
    ///
    /// The answer costs no more than that, and does not depend on the cache.
    public func isNarrow(_ subject: UnsafeRawBufferPointer, most: Int) -> Bool {
        var left = most
        if let number = literals.find(subject, hash(subject)) {
            left -= literals[number].weight(most: left)
        }
        wildcards.walk(subject) { members in
            left -= 1 + members.weight(most: left)
            return left >= 0
        }
        return left >= 0
    }

    /// Returns the work that the table has done since the last call, in lookups or their equivalent.
    ///
    /// Operations that take constant time are not counted.
    public mutating func takeSteps() -> Int {
        defer { steps = 0 }
        return steps
    }

    private mutating func gather(
        _ subject: UnsafeRawBufferPointer,
        _ hashed: UInt64
    ) -> SubjectMatches {
        var collector = MatchCollector()
        if let number = literals.find(subject, hashed) { collector.add(literals[number]) }
        if !wildcards.isEmpty, !Subject.hasEmptyToken(subject) {
            wildcards.walk(subject) { members in
                collector.add(members)
                return true
            }
        }
        steps &+= collector.steps
        return collector.finish()
    }

    // MARK: Changes
    //
    // Each change invalidates the cache first, so that the lists are not shared and need no copy.

    private mutating func insertLiteral(
        _ id: SubscriptionID,
        _ subject: UnsafeRawBufferPointer,
        queue: [UInt8]?
    ) -> Bool {
        let hashed = hash(subject)
        cache.drop(subject, hashed)
        if let number = literals.find(subject, hashed) {
            steps &+= literals[number].stepsOfChange(queue: queue)
            return literals[number].insert(id, queue: queue)
        }
        var members = Members.none
        let isNew = members.insert(id, queue: queue)
        literals.insert(subject, hashed, members)
        return isNew
    }

    private mutating func removeLiteral(
        _ id: SubscriptionID,
        _ subject: UnsafeRawBufferPointer,
        queue: [UInt8]?
    ) -> Bool {
        let hashed = hash(subject)
        guard let number = literals.find(subject, hashed) else { return false }
        cache.drop(subject, hashed)
        steps &+= literals[number].stepsOfChange(queue: queue)
        let isRemoved = literals[number].remove(id, queue: queue)
        if literals[number].isEmpty { literals.remove(number) }
        return isRemoved
    }

    private mutating func insertPattern(
        _ id: SubscriptionID,
        _ pattern: UnsafeRawBufferPointer,
        queue: [UInt8]?
    ) -> Bool {
        steps &+= cache.drop(matching: pattern) + wildcards.stepsOfChange(pattern, queue: queue)
        return wildcards.insert(id, pattern, queue: queue)
    }

    private mutating func removePattern(
        _ id: SubscriptionID,
        _ pattern: UnsafeRawBufferPointer,
        queue: [UInt8]?
    ) -> Bool {
        steps &+= cache.drop(matching: pattern) + wildcards.stepsOfChange(pattern, queue: queue)
        return wildcards.remove(id, pattern, queue: queue)
    }
}
