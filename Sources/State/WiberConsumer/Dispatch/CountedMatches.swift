import WiberBase

/// The later part of a backlog, of which only the number of matches in each range is known.
///
/// A *review* searches a range again, to list its matches or to correct their number. A deletion
/// names no subject, so it leaves its range stale until the next review
/// (docs/design/consumers.md#shrinking-backlogs).
struct CountedMatches {
    private struct Part {
        var start: Sequence
        var end: Sequence
        /// The number of matches, including those that were deleted since they were counted.
        var count: UInt64
        /// The maximum number of these that were deleted.
        var doubt: UInt64 = 0
        /// The value of `round` at the first deletion, or `.max` without one.
        var staleSince = UInt64.max
        /// The sequence at which the review of this part stops; `nil` unless it is under review.
        var reviewEnd: Sequence?

        var span: UInt64 { end.rawValue - start.rawValue }
        /// An estimate of the words that a bitmap of the matches would have.
        var words: UInt64 { min(count, span / 64 + 1) }

        mutating func absorb(_ next: Part) {
            end = next.end
            count += next.count
            doubt += next.doubt
            staleSince = min(staleSince, next.staleSince)
        }
    }

    private static let partsMax = 16

    /// Sorted and disjoint, without any match between two of them.
    private var parts: [Part] = []
    /// The number of calls of ``requestRecount()``.
    private var round: UInt64 = 0
    /// The number of matches, which is too high by at most ``doubt``.
    private(set) var count: UInt64 = 0

    var isEmpty: Bool { parts.isEmpty }
    var memoryBytes: Int { parts.count * MemoryLayout<Part>.stride }
    /// No match precedes this sequence.
    var start: Sequence? { parts.first?.start }
    /// The maximum number of deleted messages that ``count`` includes.
    var doubt: UInt64 { parts.reduce(0) { $0 + min($1.doubt, $1.count) } }

    /// Returns the end of the range that contains a sequence, if one does.
    func end(ofRangeWith sequence: Sequence) -> Sequence? {
        parts.first { $0.start <= sequence && sequence < $0.end }?.end
    }

    // MARK: Adding and deleting

    /// Counts matches that follow all others.
    mutating func append(_ bits: UInt64, inWord word: UInt64) {
        let new = bits & (parts.last?.end ?? .zero).bitsOnward(inWord: word)
        insert(new, inWord: word, at: parts.count)
    }

    /// Adds matches that precede all others.
    mutating func prepend(_ earlier: CountedMatches) {
        parts = earlier.parts + parts
        count += earlier.count
        limitParts()
    }

    /// Notes that all messages in a range are deleted, and returns how many are known to be matches.
    mutating func remove(from start: Sequence, to end: Sequence) -> UInt64 {
        markStale(from: start, to: end)
        var deleted: UInt64 = 0
        for index in parts.indices.reversed()
        where start <= parts[index].start && parts[index].start < end {
            deleted += trim(index, to: end)
        }
        return deleted
    }

    /// Notes that any message in a range may be deleted.
    mutating func markStale(from start: Sequence, to end: Sequence) {
        if Mutant.staleBacklogCount.isOn { return }
        for index in parts.indices {
            let part = parts[index]
            let low = max(start, part.start).rawValue
            let high = min(end, part.end).rawValue
            guard low < high else { continue }
            parts[index].doubt = min(part.count, part.doubt + min(part.count, high - low))
            parts[index].staleSince = min(part.staleSince, round)
        }
    }

    // MARK: Reviews

    /// The sequences that the review has yet to search, if one is under way.
    var review: Range<Sequence>? {
        guard let index = reviewIndex, let end = parts[index].reviewEnd else { return nil }
        return parts[index].start..<end
    }

    /// Makes the ranges that are stale now due for a review, and returns a ticket for that.
    ///
    /// Later deletions do not concern the ticket, so a busy topic cannot delay it without end.
    mutating func requestRecount() -> UInt64 {
        round += 1
        return round
    }

    /// Returns whether the count reflects all deletions that preceded a ticket.
    func isRecounted(for ticket: UInt64) -> Bool {
        parts.allSatisfy { $0.staleSince >= min(ticket, round) }
    }

    /// Starts to review the first matches, about `words` words of them.
    ///
    /// - Returns: Whether the review covers all matches.
    /// - Precondition: There are matches, and no review is under way.
    mutating func beginRefill(words: UInt64) -> Bool {
        while parts.count > 1, parts[0].words + parts[1].words <= words { merge(at: 0) }
        let first = parts[0]
        let span = first.words <= words ? first.span : first.span / first.words * words
        parts[0].reviewEnd = Sequence(first.start.rawValue + span)
        return parts.count == 1 && span == first.span
    }

    /// Starts to review the range that has been due for the longest time, and its due neighbors.
    ///
    /// - Precondition: No review is under way.
    mutating func beginRecount(words: UInt64) {
        guard let oldest = parts.lazy.map(\.staleSince).min(), oldest < round,
            let index = parts.firstIndex(where: { $0.staleSince == oldest })
        else { return }
        while index + 1 < parts.count, parts[index + 1].staleSince < round,
            parts[index].words + parts[index + 1].words <= words
        {
            merge(at: index)
        }
        parts[index].reviewEnd = parts[index].end
    }

    /// Takes the next matches that the review has found, after which ``advance(to:)`` must follow.
    ///
    /// - Returns: The matches that are no longer counted here, because the caller `canList` them.
    mutating func confirm(_ bits: UInt64, inWord word: UInt64, canList: Bool) -> UInt64 {
        guard let index = reviewIndex else { return 0 }
        let known = min(UInt64(bits.nonzeroBitCount), parts[index].count)
        parts[index].count -= known
        count -= known
        if canList, index == 0 { return bits }
        insert(bits, inWord: word, at: index)
        return 0
    }

    /// Records that the review has found all matches before `position`.
    ///
    /// - Returns: The number of matches that have turned out to be deleted.
    mutating func advance(to position: Sequence) -> UInt64 {
        reviewIndex.map { trim($0, to: position) } ?? 0
    }

    // MARK: Helpers

    func checkConsistency() {
        checkCount("counted matches", kept: count, found: parts.reduce(0) { $0 + $1.count })
    }

    private var reviewIndex: Int? { parts.firstIndex { $0.reviewEnd != nil } }

    /// Moves the start of a part, and returns the matches that it had left if it ends with that.
    private mutating func trim(_ index: Int, to position: Sequence) -> UInt64 {
        let part = parts[index]
        guard position < part.end, part.count > 0 else {
            parts.remove(at: index)
            count -= part.count
            return part.count
        }
        parts[index].start = max(part.start, position)
        if let end = part.reviewEnd, end <= position { parts[index].reviewEnd = nil }
        return 0
    }

    private mutating func insert(_ bits: UInt64, inWord word: UInt64, at index: Int) {
        guard bits != 0 else { return }
        let new = Part(
            start: Sequence(word << 6 + UInt64(bits.trailingZeroBitCount)),
            end: Sequence(word << 6 + UInt64(64 - bits.leadingZeroBitCount)),
            count: UInt64(bits.nonzeroBitCount)
        )
        count += new.count
        if index > 0, parts[index - 1].reviewEnd == nil,
            parts[index - 1].count < max(64, count / UInt64(Self.partsMax))
        {
            return parts[index - 1].absorb(new)
        }
        parts.insert(new, at: index)
        limitParts()
    }

    /// Merges the smallest neighbors until few enough parts are left.
    private mutating func limitParts() {
        while parts.count > Self.partsMax {
            var best = (index: 0, count: UInt64.max)
            for index in 0..<parts.count - 1
            where parts[index].reviewEnd == nil && parts[index + 1].reviewEnd == nil {
                let sum = parts[index].count + parts[index + 1].count
                if sum < best.count { best = (index, sum) }
            }
            merge(at: best.index)
        }
    }

    private mutating func merge(at index: Int) {
        let next = parts.remove(at: index + 1)
        parts[index].absorb(next)
    }
}
