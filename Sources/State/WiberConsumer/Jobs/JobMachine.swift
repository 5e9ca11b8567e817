import WiberBase

/// Decides what a worker's answer does to a job, for every protocol
/// (docs/design/jobs.md#answers-and-leases).
///
/// `docs/reference/job-states.md` is generated from this table.
public enum JobMachine {
    /// The state of a job, as far as answers depend on it.
    public enum State: CaseIterable, Sendable {
        /// No delivery of the job is known.
        case waiting
        /// A worker has the job.
        case running
        /// A worker has the job, which gets no further attempt.
        case canceling
        /// The lease has ended, and the job waits for another attempt.
        case timedOut
        /// The worker has reported a failure, and the job waits for another attempt.
        case failed
        /// The job was handed back, and waits for another delivery.
        case released
        /// An operator has taken the job from its worker, and it waits for another attempt.
        case recalled
        /// The job has died after the end of its lease.
        case deadAfterTimeout
        /// The job has died after a failure.
        case deadAfterFailure
        /// The job has expired after it was handed back.
        case deadAfterRelease
        /// The worker has given up on the job.
        case terminated
        /// The job has died without an answer, for example because an operator has terminated it.
        case dead
        /// The job has succeeded.
        case done
        /// The job was canceled, deleted or sent back from the dead, or the queue has forgotten it.
        case gone
    }

    /// An answer without its values, or the deadline.
    public enum Event: CaseIterable, Sendable {
        /// The job has succeeded.
        case done
        /// The attempt has failed.
        case fail
        /// The worker hands the job back.
        case release
        /// The job can never succeed.
        case terminate
        /// The worker is still working.
        case extend
        /// The worker is still working, and gives its lease a length.
        case setLease
        /// The worker gives its lease a length of 0.
        case endLease
        /// The job's deadline passes (docs/design/jobs.md#deadlines).
        case expire
    }

    /// The change that the leader logs.
    public enum Effect: CaseIterable, Sendable {
        /// Nothing changes.
        case keep
        /// The job is done.
        case finish
        /// The job is canceled.
        case cancel
        /// The attempt has failed, so the job is retried or dies.
        case fail
        /// The lease has ended, so the job is retried or dies.
        case timeOut
        /// The job waits again, and the attempt does not count.
        case release
        /// The job is dead.
        case terminate
        /// The lease starts again.
        case renew
        /// The job is dead with the reason `expired`.
        case expire
        /// The job keeps running, and expires once its delivery ends without a success.
        case expireLater
    }

    /// The change, and the outcome that the worker learns once the change is committed.
    public typealias Step = (effect: Effect, outcome: AnswerOutcome)

    private static let stale: Step = (.keep, .stale)
    private static let repeated: Step = (.keep, .applied)

    /// Returns the step for an answer to the job's current delivery, or to an earlier one.
    public static func step(_ state: State, _ event: Event, isCurrent: Bool) -> Step {
        guard event != .done else { return succeed(state) }
        if Mutant.earlierDeliveryCounts.isOn { return current(state, event) }
        return isCurrent ? current(state, event) : stale
    }

    /// Returns the step in a queue that may be a FIFO queue, where the end of a lease is final.
    ///
    /// A late success would start the key's next job while another worker runs this one. A revived
    /// lease would let two workers hold jobs of one key.
    public static func step(_ state: State, _ event: Event, isCurrent: Bool, isFIFO: Bool) -> Step {
        let usual = step(state, event, isCurrent: isCurrent)
        guard isFIFO, usual.effect == .finish || usual.effect == .renew else { return usual }
        if Mutant.sqsLateDeleteAccepted.isOn { return usual }
        return isCurrent && (state == .running || state == .canceling) ? usual : stale
    }

    /// A success counts for any delivery, because the work is done.
    private static func succeed(_ state: State) -> Step {
        switch state {
        case .running, .canceling, .timedOut, .failed, .released, .recalled, .deadAfterTimeout:
            (.finish, .applied)
        case .done: repeated
        case .waiting, .deadAfterFailure, .deadAfterRelease, .terminated, .dead, .gone: stale
        }
    }

    /// A deadline never interrupts a worker.
    private static func expire(_ state: State) -> Step {
        switch state {
        case .waiting, .timedOut, .failed, .released, .recalled: (.expire, .applied)
        case .running: (.expireLater, .applied)
        case .canceling: (.keep, .canceled)
        case .deadAfterTimeout, .deadAfterFailure, .deadAfterRelease, .terminated, .dead, .done,
            .gone:
            stale
        }
    }

    private static func current(_ state: State, _ event: Event) -> Step {
        switch (state, event) {
        case (_, .expire): expire(state)
        case (.running, .fail): (.fail, .applied)
        case (.running, .release): (.release, .applied)
        case (.running, .endLease): (.timeOut, .applied)
        case (.running, .extend), (.running, .setLease), (.timedOut, .setLease): (.renew, .applied)
        case (.running, .terminate), (.timedOut, .terminate), (.failed, .terminate),
            (.released, .terminate):
            (.terminate, .applied)
        case (.canceling, .extend), (.canceling, .setLease): (.keep, .canceled)
        case (.canceling, _): (.cancel, .canceled)
        case (.failed, .fail), (.deadAfterFailure, .fail), (.released, .release),
            (.deadAfterRelease, .release), (.timedOut, .endLease), (.deadAfterTimeout, .endLease),
            (.terminated, .terminate):
            repeated
        case _: stale
        }
    }
}

extension JobAnswer {
    /// The kind of the answer.
    public var event: JobMachine.Event {
        switch self {
        case .done: .done
        case .failed: .fail
        case .release: .release
        case .terminate: .terminate
        case .extend(let lease, _): lease == nil ? .extend : lease == 0 ? .endLease : .setLease
        }
    }
}
