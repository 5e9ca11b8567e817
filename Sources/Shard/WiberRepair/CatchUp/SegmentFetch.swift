import WiberBase

/// A follower's progress in fetching the closed segments of one topic.
struct SegmentFetch {
    /// The maximum number of topics that fetch at once.
    ///
    /// The others wait, or get entries from the leader.
    static let countMax = 4
    /// How long a fetch waits for the next offer from a leader that throttles it.
    static let offerWait = Instant.Span.seconds(1)
    /// The number of consecutive failed requests after which a fetch is abandoned.
    static let failuresMax = 12

    /// The leader that made the offer.
    let leader: NodeID
    /// The term in which the offer was made.
    let term: Term
    /// The next entry to fetch.
    ///
    /// The local log matches the leader's up to the entry before it.
    var next: LogIndex
    /// The last entry that has been offered.
    var through: LogIndex
    /// The estimated size of the entries that are still missing, in bytes.
    var bytesLeft: UInt64
    /// The start of the fetch.
    let since: Instant
    /// The time of the leader's latest offer.
    var offeredAt: Instant
    /// The outstanding request, with the time at which it was sent and the last entry that it asked
    /// for.
    var request: (number: UInt64, at: Instant, through: LogIndex)?
    /// The number of consecutive failed requests.
    var failures = 0
    /// Selects the source.
    ///
    /// It advances after each failure.
    var sourceCursor = 0
    /// The earliest time for the next request.
    var nextRequestAt = Instant.zero
    var fetchedBytes: UInt64 = 0

    /// The size limit of one request, in bytes, for a source with this round-trip time.
    ///
    /// A distant source gets larger requests, because the round trip takes longer than its read.
    static func byteBudget(at distance: Instant.Span?) -> UInt32 {
        distance ?? .milliseconds(0) < .milliseconds(5) ? 256 << 10 : 1 << 20
    }
}
