import WiberBase
import WiberConsumer

/// The place of a job in the committed logs of its queue.
enum JobPhase: Equatable {
    /// No topic has stored the job yet.
    case absent
    case delayed
    /// The job is due, and still in the delay queue.
    case due
    case waiting
    /// The attempt is reserved or delivered.
    case running(attempt: UInt64)
    /// The attempt has failed, and the next one is due at a true time in nanoseconds.
    case retrying(attempt: UInt64, due: UInt64)
    /// The job waits for its copy in the dead letters.
    case dying
    case dead
    case ended

    /// Finds the phase of a message that the queue's own topic has.
    init(_ sequence: Sequence, in progress: ConsumerProgress) {
        if progress.deadLetter(sequence) != nil {
            self = .dying
        } else if let timer = progress.timer(of: sequence) {
            let due = max(timer.dueAt.rawValue, MachineClock.epoch) - MachineClock.epoch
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
        case .absent, .delayed, .due, .waiting, .dying, .dead, .ended: 0
        }
    }

    var isRunning: Bool { self == .running(attempt: attempts) }

    /// The topic that has the job, if any.
    var part: JobQueue.Part? {
        switch self {
        case .absent, .ended: nil
        case .delayed, .due: .delayed
        case .waiting, .running, .retrying, .dying: .jobs
        case .dead: .dead
        }
    }
}
