import WiberBase
import WiberConsumer

/// The facts that the committed state of a queue's consumer has about a ready job.
struct LoggedJob {
    var phase: JobPhase
    /// The number of deliveries, with a reserved one.
    var deliveries: UInt64
    var releases: UInt64 = 0
    /// The lease of the last delivery in nanoseconds, if that is only reserved.
    var reservedLease: UInt64?
    /// The end of the lease or of the delay.
    var deadline = Timestamp.zero
    /// Whether a worker has given up on the job.
    var isTerminated = false
    /// Whether the job outlasts its last lease, until a pull would get it.
    var diesLate = false
}

extension LoggedJob {
    init(_ sequence: Sequence, in progress: ConsumerProgress) {
        let job = progress.job(sequence)
        let last = progress.lastDelivery(of: sequence)
        switch job.phase {
        case .waiting, .finished: phase = .waiting
        case .running, .canceling: phase = .running(attempt: last.count - job.releases)
        case .retrying:
            phase = .retrying(attempt: job.attempts, due: MachineClock.trueTime(of: job.dueAt))
        case .dead: phase = .dying
        }
        deliveries = last.count
        releases = job.releases
        if last.isReserved { reservedLease = last.lease ?? PlannedQueue.ackWait }
        deadline = job.dueAt
        diesLate = job.diesLate
        isTerminated = progress.deadLetter(sequence)?.receipt?.end == .termination
    }
}
