/// The place of a job in the committed log of its queue.
enum JobPhase: Equatable {
    /// The queue has not stored the job yet.
    case absent
    case delayed
    case waiting
    /// The attempt is reserved or delivered.
    case running(attempt: UInt64)
    /// The job has failed or was released, and is due again at a true time in nanoseconds.
    case retrying(attempt: UInt64, due: UInt64)
    /// The consumer has given the job up, and its dead form is not stored yet.
    case dying
    case dead
    case ended

    /// The attempts so far of a running or retrying job; 0 for all others.
    var attempts: UInt64 {
        switch self {
        case .running(let attempt), .retrying(let attempt, _): attempt
        case .absent, .delayed, .waiting, .dying, .dead, .ended: 0
        }
    }

    var isRunning: Bool { self == .running(attempt: attempts) }

    /// Whether the job is running or retrying; a released one may have had no attempt.
    var wasReserved: Bool { isReady && self != .waiting && self != .dying }

    /// Whether the job is stored under its own subject, where the consumer sees it.
    var isReady: Bool {
        switch self {
        case .waiting, .running, .retrying, .dying: true
        case .absent, .delayed, .dead, .ended: false
        }
    }
}
