package import WiberBase

/// The shared outcome of one or more consecutive publishes.
package enum PublishReply: Equatable {
    /// The messages were stored with consecutive sequences, starting at `first`.
    case stored(first: Sequence, count: UInt32)
    /// The messages had already been stored with consecutive sequences, starting at `first`.
    case duplicate(first: Sequence, count: UInt32)
    /// One message that is stored, with the logical clocks that its publisher asked for.
    case stamped(Sequence, isDuplicate: Bool, LogicalTime)
    /// One job of a queue with `ids: uuid`; a duplicate has the UUID of the first job.
    case named(Sequence, isDuplicate: Bool, JobUUID, LogicalTime?)
    /// One increment with its counter's new value, or one batch with the number of messages stored.
    case valued(Sequence, String, LogicalTime?)
    /// The messages were not stored, because they break a rule of a feature; with the error's text.
    case rejected(FeatureError, String, count: UInt32)
    /// The messages were not stored or, with the code `unknown`, may have been.
    case failed(ErrorCode, String, count: UInt32)

    /// The number of publishes that the reply covers.
    package var count: UInt32 {
        switch self {
        case .stored(_, let count), .duplicate(_, let count), .failed(_, _, let count),
            .rejected(_, _, let count):
            count
        case .stamped, .named, .valued: 1
        }
    }

    /// How many of the publishes are stored, now or as duplicates.
    var acknowledgedCount: UInt32 {
        switch self {
        case .failed, .rejected: 0
        case .stored, .duplicate, .stamped, .named, .valued: count
        }
    }
}
