import WiberBase
import WiberPeerProtocol

/// Writes the headers from which a job's `JobDeadline` follows (docs/design/jobs.md#deadlines).
enum DeadlineHeaders {
    /// The lateness of a delayed job's move that need not be recorded, in nanoseconds.
    private static let latenessMax: UInt64 = 100_000_000

    /// Replaces the `Wiber-Expires` of a new job, if it has one, with the time that it stands for.
    ///
    /// An expired job leaves the quota without any worker, so its publisher could store without limit.
    /// The dead jobs therefore have one quota of their own for jobs with this header.
    static func resolve(
        of body: MessageBody,
        now: Timestamp,
        deadJobsFillQuota: @autoclosure () -> Bool,
        in rewrite: inout Rewrite
    ) throws(PublishRefusal) {
        guard let given = body.headers,
            let value = NATSHeaders.valueOrEmpty(of: .expires, in: given)
        else { return }
        guard let time = DelayRules.due(after: String(decoding: value, as: UTF8.self), now: now)
        else {
            throw PublishRefusal(
                .headerRefused,
                "Invalid job: \(Header.expires) must be a duration such as 90s, 1h30m or 3d, or an"
                    + " RFC 3339 time, at most 100 years ahead."
            )
        }
        guard !deadJobsFillQuota() else {
            throw PublishRefusal(
                .headerRefused,
                "Invalid job: the queue's dead jobs have the size of its quota, so it takes no job"
                    + " with \(Header.expires). Retry or cancel them."
            )
        }
        func resolved(_ headers: UnsafeRawBufferPointer) -> [UInt8] {
            NATSHeaders.rewritten(
                headers,
                dropping: { $0.isHeader(.expires) },
                adding: [(.expires, Array(time.rfc3339.utf8))]
            )
        }
        rewrite.headers = rewrite.headers?.withUnsafeBytes(resolved) ?? resolved(given)
    }

    /// Returns the `Wiber-Expires-From` that a move must add to keep a job's deadline, if any.
    static func start(
        of old: MessageBody,
        storedAt stored: Timestamp,
        movingTo target: JobMover.Target,
        expireAfter: UInt64,
        now: Timestamp
    ) -> Timestamp? {
        guard NATSHeaders.bytes(of: .expiresFrom, in: old.headers) == nil else { return nil }
        switch target {
        case .dead, .forwarded, .staying, .taken: return nil
        case .delayed: return old.jobForm == nil ? stored : nil
        case .ready:
            // After an outage, a delayed job can move long after it has become due.
            guard expireAfter > 0, old.jobForm == .delayed, let due = old.timer,
                JobDeadline.end(after: latenessMax, from: due) < now
            else { return nil }
            return due
        }
    }
}
