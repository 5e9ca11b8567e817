/// The time from which a job must not start (docs/design/jobs.md#deadlines).
///
/// It is the earlier of the job's `Wiber-Expires`, and of the queue's `expire_after` from the time
/// at which the job first became due. That time is the timestamp of its ready message, unless a
/// move has written `Wiber-Expires-From`.
public enum JobDeadline {
    /// Returns the deadline of a ready or delayed job, or `nil` if it has none.
    public static func of(_ job: Message, expireAfter: UInt64) -> Timestamp? {
        of(job.body, storedAt: job.time, expireAfter: expireAfter)
    }

    /// Returns the same for the body of a job with the timestamp `stored`.
    public static func of(
        _ job: MessageBody,
        storedAt stored: Timestamp,
        expireAfter: UInt64
    ) -> Timestamp? {
        let own = time(.expires, in: job)
        guard expireAfter > 0, let start = firstDue(of: job, storedAt: stored) else {
            return own
        }
        let end = end(after: expireAfter, from: start)
        return min(own ?? end, end)
    }

    /// Returns the time that is `span` nanoseconds after `start`, or else the latest one.
    public static func end(after span: UInt64, from start: Timestamp) -> Timestamp {
        Timestamp(start.rawValue + min(span, .max - start.rawValue))
    }

    /// Returns the time at which a ready or delayed job first became due, or `nil` if it has not.
    public static func firstDue(of job: MessageBody, storedAt stored: Timestamp) -> Timestamp? {
        time(.expiresFrom, in: job) ?? (job.jobForm == nil ? stored : nil)
    }

    /// Returns whether a message of a queue is a ready or delayed job with either header.
    ///
    /// The deadlines of all other jobs are in the order of their sequences.
    public static func isStated(in job: MessageBody) -> Bool {
        guard let headers = job.headers else { return false }
        var start = 0
        while let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: headers, from: start) {
            // One name is the start of the other.
            if UnsafeRawBufferPointer(rebasing: headers[start..<end])
                .starts(withName: Header.expires.name)
            {
                return job.jobForm == nil || job.jobForm == .delayed
            }
            start = end + 1
        }
        return false
    }

    private static func time(_ header: Header, in job: MessageBody) -> Timestamp? {
        NATSHeaders.text(of: header, in: job.headers).flatMap { Timestamp(clampingRFC3339: $0) }
    }
}
