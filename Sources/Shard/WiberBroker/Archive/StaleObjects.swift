import WiberBase
import WiberShardContext
import WiberTopic

/// Finds the objects that have deleted messages or an old key, and must be written again.
///
/// The search follows from the log alone, so a new leader continues where another has stopped.
struct StaleObjects {
    /// The maximum number of ranges that one step checks.
    private static let rangesPerStep = 256

    /// The sequence from which on ranges are still to be checked, or `nil` between two passes.
    private var cursor: Sequence? = .zero
    /// The last deletion when the latest pass began.
    private var checkedDeletion = LogIndex.zero
    /// The entry up to which no recorded object has a deleted message any more.
    private(set) var cleanThrough = LogIndex.zero
    private var nextPass = Instant.zero
    /// Whether the latest pass has left out a range whose rewrite failed.
    private var hasPostponed = false
    /// The oldest object, and the time since which it has had messages before the head.
    private var expired: (name: ArchiveName, since: Instant)?

    /// Checks the ranges from `sequence` on again, because one was recorded there.
    mutating func recheck(from sequence: Sequence) { cursor = min(cursor ?? sequence, sequence) }

    /// Leaves a range to the next pass, so that its failure does not hold up the others.
    mutating func postpone(_ sequences: Range<Sequence>) {
        guard cursor == sequences.lowerBound else { return }
        (cursor, hasPostponed) = (sequences.upperBound, true)
    }

    /// Returns the next range to rewrite, and continues at that range.
    mutating func next(
        in topic: TopicState,
        _ settings: ArchiveSettings,
        now: Instant
    ) -> ArchivedRange? {
        let table = topic.archive
        // Deletions are collected for one interval, so that they share their uploads.
        if cursor == nil, table.lastDeletion > checkedDeletion || hasPostponed, nextPass <= now {
            cursor = .zero
        }
        if cursor == .zero {
            (checkedDeletion, nextPass, hasPostponed) = (
                table.lastDeletion, now + settings.interval, false
            )
        }
        guard let start = cursor else {
            return table.first.flatMap { hasExpired($0, in: topic, settings, now: now) ? $0 : nil }
        }
        for range in table[table.position(from: start)...].prefix(Self.rangesPerStep) {
            if isStale(range, in: topic, settings) {
                cursor = range.sequences.lowerBound
                return range
            }
            cursor = range.sequences.upperBound
        }
        if cursor ?? .zero >= table.end {
            cursor = nil
            if !hasPostponed { cleanThrough = checkedDeletion }
        }
        return nil
    }

    private func isStale(
        _ range: ArchivedRange,
        in topic: TopicState,
        _ settings: ArchiveSettings
    ) -> Bool {
        guard range.messages > 0 else { return false }
        guard range.name.key == settings.key else { return true }
        let (start, end) = (range.sequences.lowerBound, range.sequences.upperBound)
        // Retention keeps deleting from the oldest object, so its count proves nothing.
        guard start >= topic.firstSequence else { return range.asOf < checkedDeletion }
        return topic.liveCount(from: start, to: end) < range.messages
    }

    /// Returns whether the oldest object has kept messages before the head for long enough.
    private mutating func hasExpired(
        _ first: ArchivedRange,
        in topic: TopicState,
        _ settings: ArchiveSettings,
        now: Instant
    ) -> Bool {
        let start = first.sequences.lowerBound
        guard start < topic.firstSequence, first.messages > 0 else { return false }
        if expired?.name != first.name { expired = (first.name, now) }
        return topic.hasPurged(start) || now.since(expired?.since ?? now) >= settings.expiryDelay
    }
}
