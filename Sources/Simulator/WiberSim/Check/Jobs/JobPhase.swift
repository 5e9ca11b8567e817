import WiberBase
import WiberConsumer

/// The place of a job in the committed log of its queue.
enum JobPhase: Equatable {
    /// The queue has not stored the job yet.
    case absent
    case delayed
    case waiting
    /// The attempt is reserved or delivered.
    case running(attempt: UInt64)
    /// The attempt has failed, and the next one is due at a true time in nanoseconds.
    case retrying(attempt: UInt64, due: UInt64)
    /// The consumer has given the job up, and its dead form is not stored yet.
    case dying
    case dead
    case ended

    /// Finds the phase of a ready job.
    init(_ sequence: Sequence, in progress: ConsumerProgress) {
        if progress.deadLetter(sequence) != nil {
            self = .dying
        } else if let timer = progress.timer(of: sequence) {
            let due = MachineClock.trueTime(of: timer.dueAt)
            switch timer.wait {
            case .ack, .progress: self = .running(attempt: timer.deliveries)
            case .send: self = .running(attempt: timer.deliveries + 1)
            case .delay: self = .retrying(attempt: timer.deliveries, due: due)
            }
        } else {
            self = progress.isOpen(sequence) ? .running(attempt: 1) : .waiting
        }
    }

    /// The attempts so far of a running or retrying job; 0 for all others.
    var attempts: UInt64 {
        switch self {
        case .running(let attempt), .retrying(let attempt, _): attempt
        case .absent, .delayed, .waiting, .dying, .dead, .ended: 0
        }
    }

    var isRunning: Bool { self == .running(attempt: attempts) }

    /// Whether the job is stored under its own subject, where the consumer sees it.
    var isReady: Bool {
        switch self {
        case .waiting, .running, .retrying, .dying: true
        case .absent, .delayed, .dead, .ended: false
        }
    }
}
