/// An error with which the handler of a ``JobWorker`` chooses what happens to its job.
///
/// Any other error fails the attempt, and its description becomes the job's last error.
public struct JobError: Error, Sendable, CustomStringConvertible {
    enum Kind {
        case fail(retryAfter: Duration?)
        case later(Duration, isPlanned: Bool)
        case giveUp
    }

    let kind: Kind
    /// The reason.
    public let description: String

    /// Fails the attempt, after which the queue's policy chooses the delay unless you give one.
    public static func fail(_ reason: String, retryAfter: Duration? = nil) -> JobError {
        JobError(kind: .fail(retryAfter: retryAfter), description: reason)
    }

    /// Lets the job wait for `delay`, without using up an attempt.
    ///
    /// Name an `obstacle` if something is broken, such as a database that is down. It becomes the
    /// job's last error, and `wiber doctor` warns if no job gets past it for a minute. Without one,
    /// the last error states the delay.
    public static func later(_ delay: Duration, obstacle: String? = nil) -> JobError {
        let description = obstacle ?? "The job waits for \(delay.settingText)."
        return JobError(kind: .later(delay, isPlanned: obstacle == nil), description: description)
    }

    /// Does the same although nothing is broken, and `reason` becomes the job's last error.
    public static func later(_ delay: Duration, reason: String) -> JobError {
        JobError(kind: .later(delay, isPlanned: true), description: reason)
    }

    /// Makes the job dead, because no retry can help.
    public static func giveUp(_ reason: String) -> JobError {
        JobError(kind: .giveUp, description: reason)
    }
}
