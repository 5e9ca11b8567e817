import WiberBase
import WiberTopic

/// A range of messages that this replica has yet to erase.
struct PendingErasure {
    /// The maximum number of separate ranges per topic.
    static let countMax = 1_024
    /// The maximum number of a topic's ranges examined in one sweep.
    static let scanMax = 128

    /// An empty range, which only causes an overwrite of the write-ahead log.
    static let walOnly = PendingErasure(
        erasure: Erasure(first: Sequence(1), end: Sequence(1), entry: .zero)
    )

    var erasure: Erasure
    /// The pass of ``WALOverwrite`` that covers the range, or `nil` until its entries are in
    /// segments.
    var pass: UInt64?
}
