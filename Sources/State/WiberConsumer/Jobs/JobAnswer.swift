/// A worker's answer to the delivery of a job (docs/design/jobs.md#answers-and-leases).
///
/// Durations are in nanoseconds.
public enum JobAnswer: Equatable, Sendable {
    /// The job has succeeded, with its result if it has one.
    case done(result: JobOutput?)
    /// The attempt has failed. Without a `delay`, the retry policy chooses one.
    case failed(delay: UInt64?, error: String)
    /// The worker hands the job back, and the attempt does not count. The `error` says why, and
    /// counts as an obstacle for all jobs unless the release `isPlanned`.
    case release(delay: UInt64, error: String = "", isPlanned: Bool = false)
    /// The job can never succeed.
    case terminate(error: String)
    /// The worker is still working, and may give its lease a new length or report progress in JSON.
    case extend(lease: UInt64?, progress: [UInt8]?)

    /// The size of the largest progress report, in bytes.
    public static let progressBytesMax = 1 << 10
    /// The size of the longest error that is kept whole, in bytes.
    public static let errorBytesMax = DeathCause.textLengthMax
    /// The longest lease that a worker can choose.
    public static let leaseMax: UInt64 = 12 * 3_600 * 1_000_000_000
}

/// The effect of a ``JobAnswer``, as its worker learns it.
public enum AnswerOutcome: String, CaseIterable, Sendable {
    /// The answer has had its effect, now or when it was first sent.
    case applied
    /// The answer has changed nothing, because its delivery no longer counts.
    case stale
    /// The job is being canceled, and gets neither more time nor another attempt.
    case canceled
}
