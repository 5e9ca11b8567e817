import WiberBase

/// The current compaction, and the position of the search for the next segment.
struct CompactionProgress {
    /// The free space that compaction needs once the disk is below its reserve: two segments.
    static let freeBytesMin: UInt64 = 128 << 20
    /// The maximum number of segments examined in one sweep.
    static let scanMax = 64
    /// How long a segment with unrepairable damage is skipped.
    static let avoidance = Instant.Span.seconds(600)
    static let avoidedMax = 1_024

    var task: CompactionTask?
    /// The group that is being searched.
    var slot = 0
    /// The first index of the last segment that was examined.
    var after = LogIndex.zero
    /// The earliest time at which the search continues.
    var due = Instant.zero
    /// The time until which each segment with unrepairable damage is skipped, by path.
    var avoided: [String: Instant] = [:]

    /// Skips a segment for a while, so that it does not block the others.
    mutating func avoid(_ path: String, at now: Instant) {
        avoided = avoided.filter { $0.value > now }
        if avoided.count < Self.avoidedMax { avoided[path] = now + Self.avoidance }
    }
}
