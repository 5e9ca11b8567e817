import WiberBase
import WiberLog

/// The current compaction, and the position of the search for the next segment.
struct CompactionProgress {
    /// The space that a rewrite of a whole segment needs once the disk is below its reserve.
    static let freeBytesMin: UInt64 = 128 << 20
    /// The maximum number of segments examined in one sweep.
    static let scanMax = 64
    /// How long a segment with unrepairable damage is skipped.
    static let avoidance = Instant.Span.seconds(600)
    static let avoidedMax = 1_024

    var task: CompactionTask?
    /// The group that is being searched.
    var slot = GroupSlot.meta
    /// The first index of the last segment that was examined.
    var after = LogIndex.zero
    /// The earliest time at which the search continues.
    var due = Instant.zero
    /// The time until which each segment with unrepairable damage is skipped, by path.
    var avoided: [String: Instant] = [:]

    /// Estimates the size of a segment with only `live` of its bodies, generously, in bytes.
    static func size(of segment: SegmentSummary, keeping live: UInt64) -> UInt64 {
        let size = UInt64(segment.size)
        let bodies = size / max(1, segment.roomCount) &* live
        // Deleted messages keep their rows, and chunks their headers.
        return min(size, bodies &+ bodies / 4 &+ segment.roomCount &* 16 &+ size / 32)
    }

    /// Skips a segment for a while, so that it does not block the others.
    mutating func avoid(_ path: String, at now: Instant) {
        avoided = avoided.filter { $0.value > now }
        if avoided.count < Self.avoidedMax { avoided[path] = now + Self.avoidance }
    }
}
