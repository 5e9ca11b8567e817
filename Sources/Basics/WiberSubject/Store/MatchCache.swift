/// The matches of recently published subjects, so that a repeat costs one lookup.
///
/// Eviction uses the clock algorithm: a hand cycles through the entries, clears their used flags,
/// and evicts the first entry that was not used. Both the number of subjects and their total weight
/// are limited.
struct MatchCache: Sendable {
    private struct Cached {
        /// The subject's first eight bytes.
        let start: UInt64
        /// Whether the entry was looked up since the hand last passed it.
        var isUsed = false
        let weight: Int
        let matches: SubjectMatches
    }

    /// The maximum number of cached subjects.
    static let subjectCountMax = 4_096
    /// The maximum size of all subjects and matches in 8-byte words, ignoring shared storage.
    static let weightMax = 4 << 20
    /// The largest cache that is scanned for a pattern that begins with a wildcard.
    static let walkedCountMax = 256

    private var map: ByteMap<Cached>
    private var hand = 0
    private var weight = 0
    /// The number of entries scanned for patterns, minus a credit for each insertion.
    private var walked = 0

    init(hash: KeyedHash) { map = ByteMap(hash: hash) }

    var count: Int { map.count }

    /// The maximum and mean number of subscriptions per cached subject, in O(subjects).
    var fanout: (most: Int, mean: Double) {
        var most = 0
        var sum = 0
        for number in 0..<map.count {
            let count = map[number].matches.count
            most = max(most, count)
            sum += count
        }
        return (most, map.count == 0 ? 0 : Double(sum) / Double(map.count))
    }

    /// The cached matches of a subject, if any.
    mutating func find(_ subject: UnsafeRawBufferPointer, _ hashed: UInt64) -> SubjectMatches? {
        guard let number = map.find(subject, hashed) else { return nil }
        if !map[number].isUsed { map[number].isUsed = true }
        return map[number].matches
    }

    /// Caches the matches of a subject that is not cached yet, unless they are too large.
    mutating func insert(
        _ subject: UnsafeRawBufferPointer,
        _ hashed: UInt64,
        _ matches: SubjectMatches
    ) {
        walked = max(0, walked - Self.walkedCountMax)
        let added = subject.count / 8 + matches.count
        guard added <= Self.weightMax else { return }
        while map.count >= Self.subjectCountMax || weight + added > Self.weightMax { evict() }
        let cached = Cached(start: subject.start, weight: added, matches: matches)
        map.insert(subject, hashed, cached)
        weight += added
    }

    /// Invalidates one subject.
    mutating func drop(_ subject: UnsafeRawBufferPointer, _ hashed: UInt64) {
        if let number = map.find(subject, hashed) { remove(number) }
    }

    /// Invalidates all subjects that match a valid pattern.
    ///
    /// The scan filters entries by their first bytes. Where scans would cost too much, the entire
    /// cache is cleared instead. This happens for a pattern that begins with a wildcard, and after
    /// a burst of patterns, such as when a client connects or disconnects.
    ///
    /// - Returns: The work, in lookups or their equivalent.
    mutating func drop(matching pattern: UnsafeRawBufferPointer) -> Int {
        let (start, mask) = Self.literalStart(of: pattern)
        var steps = map.count / 16
        walked += map.count
        let areMany = walked > 64 * Self.subjectCountMax
        if areMany || mask == 0 && map.count > Self.walkedCountMax {
            defer { dropAll() }
            return map.count
        }
        var number = map.count - 1
        while number >= 0 {
            if map[number].start & mask == start {
                steps += 1 + pattern.count / 16
                if fits(pattern, number) { remove(number) }
            }
            number -= 1  // A removal moves the last entry here, and that entry was already visited.
        }
        return steps
    }

    private mutating func dropAll() {
        map = ByteMap(hash: map.hash)
        weight = 0
        hand = 0
        walked = 0
    }

    private func fits(_ pattern: UnsafeRawBufferPointer, _ number: Int) -> Bool {
        map.key(number).withUnsafeBytes { Subject.fits(pattern, $0) }
    }

    /// The pattern's literal prefix within its first eight bytes, and the mask of those bytes.
    private static func literalStart(
        of pattern: UnsafeRawBufferPointer
    ) -> (start: UInt64, mask: UInt64) {
        var length = 0
        var tokens = SubjectTokens(pattern)
        while let token = tokens.next(), length < 8 {
            if token.isOnly(Subject.any) || token.isOnly(Subject.rest) { break }
            length += token.count + 1
        }
        let mask = length >= 8 ? UInt64.max : (1 << UInt64(length * 8)) - 1
        return (pattern.start & mask, mask)
    }

    private mutating func evict() {
        if hand >= map.count { hand = 0 }
        while map[hand].isUsed {
            map[hand].isUsed = false
            hand = hand + 1 == map.count ? 0 : hand + 1
        }
        remove(hand)
    }

    private mutating func remove(_ number: Int) {
        weight -= map[number].weight
        map.remove(number)
    }
}
