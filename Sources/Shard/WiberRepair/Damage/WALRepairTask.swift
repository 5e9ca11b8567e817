import WiberBase

/// The progress of restoring the end of one group's log.
struct WALRepairTask {
    /// The outstanding request.
    var request: UInt64?
    var requestedAt = Instant.zero
    /// The earliest time for the next request.
    var nextRequestAt: Instant
    /// The number of requests in this phase, which selects the next source and the kind of request.
    var attempts = 0
    /// The index that a suspect log must reach.
    ///
    /// It covers all entries committed before this process started, as confirmed by a leader that
    /// was elected without this replica.
    var barrier: LogIndex?
    /// Whether the entries after the segments have been discarded, and are being fetched again.
    var isExtending = false
    /// The time of the last progress, or of the last report of a stall.
    var since: Instant

    init(at now: Instant) {
        nextRequestAt = now
        since = now
    }
}
