import WiberBase
import WiberLog

/// The compaction of one segment.
struct CompactionTask {
    /// The approximate size of one read, in bytes.
    static let stepBytes = 512 << 10
    /// The size of one read when compressing.
    ///
    /// It is smaller because compression runs on the shard.
    static let compressedStepBytes = 256 << 10
    /// The number of entries requested from another replica at once.
    static let span: UInt64 = 256

    let group: GroupID
    let segment: SegmentSummary
    /// Whether the compaction repairs a damaged file.
    ///
    /// Reads wait for it, so it is not throttled.
    let isRepair: Bool
    /// Whether the new file is compressed.
    let isCompressed: Bool
    var isReading = false
    /// The outstanding request to another replica.
    var request: UInt64?
    /// The number of requests since the last progress.
    var attempts = 0
    /// The earliest time for the next read or request.
    var due: Instant
    /// The time of the last progress.
    var since: Instant
    /// The number of message bodies dropped so far.
    var erased: UInt64 = 0
}
