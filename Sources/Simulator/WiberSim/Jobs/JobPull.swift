import WiberConsumer

/// A worker's pull request, which it may send again if it has an ID.
final class JobPull {
    /// The shortest of the leases that outlast the release of a lost job, in nanoseconds.
    ///
    /// Each such lease has its own length, by which the log shows the pull of a reservation.
    static let longLease: UInt64 = 14_000_000_000

    let request: PullRequest
    /// The connection on which the request was first sent.
    let link: Link?
    var sendCount = 0

    init(_ request: PullRequest, on link: Link?) {
        self.request = request
        self.link = link
    }

    /// The length of the leases, in nanoseconds.
    var lease: UInt64 { request.lease ?? PlannedQueue.ackWait }
    var hasLongLease: Bool { lease >= Self.longLease }
    var isRepeated: Bool { sendCount > 1 }
}
