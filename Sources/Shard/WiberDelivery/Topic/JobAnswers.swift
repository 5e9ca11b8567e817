import WiberBase
import WiberBroker
import WiberConsumer
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Applies the answers of a queue's workers, and tells each its outcome
/// (docs/design/jobs.md#answers-and-leases).
///
/// The consumer decides about the jobs that it has. Any other answer is *late*, and waits here until
/// the index has shown whether its job is dead.
final class JobAnswers: Routine {
    /// An answer, with the receipt that it is for.
    struct Sent {
        let answer: JobAnswer
        let delivery: Delivery
        /// The ID of the worker that has sent a progress report, or 0.
        let worker: UInt64
        let reply: [UInt8]?
        /// Whether the receipt is for another job with the same sequence.
        var isForeign = false
        /// The place of the outcome, if the answer is part of a run.
        var place: (tally: Tally, index: Int)?

        var memoryBytes: Int { 256 + (reply?.count ?? 0) + answer.byteCount }
    }

    /// The outcomes of a run of answers, which gets no reply if one of them is dropped.
    final class Tally {
        private var payload: [UInt8]
        private var missingCount: Int

        init(count: Int) { (payload, missingCount) = (Array(repeating: 0, count: count), count) }

        /// Records an outcome, and returns the reply after the last one.
        fileprivate func record(_ outcome: AnswerOutcome, at index: Int) -> [UInt8]? {
            payload[index] = AnswerRun.byte(for: outcome)
            missingCount -= 1
            return missingCount == 0 ? payload : nil
        }
    }

    /// The search for the dead job of the first late answer.
    private enum Search {
        case idle
        case running
        case found(Sequence?)
        /// The job is done after all, and a later job has had its ID, or has not.
        case checked(Sequence, isOutdated: Bool)
    }

    /// Beyond this size, a late answer is dropped, and its worker must repeat it.
    private static let memoryBytesMax = 16 << 20
    private static let retryPause = Instant.Span.milliseconds(50)

    private unowned let consumer: ConsumerRunner
    private let context: DeliveryContext
    private let groups: GroupTable
    private let slot: GroupSlot
    private var late = RingBuffer<Sent>()
    /// The number of first late answers for which each earlier death is applied.
    private var settledCount = 0
    private var isAwaitingCommit = false
    private var search = Search.idle
    private(set) var memoryBytes = 0

    init(_ consumer: ConsumerRunner) {
        self.consumer = consumer
        context = consumer.context
        groups = context.lower.replicas.groups
        slot = consumer.topic.slot
        super.init()
        owner = consumer.owner
    }

    func apply(_ sent: Sent) {
        context.counters.acknowledgements += 1
        consumer.meter.note(sent.answer.verdict, at: context.shard.now)
        consumer.forgetMissedDeletions()
        let sequence = sent.delivery.sequence
        // The consumer learns of a cancel or a move only when that is applied.
        let isLeaving =
            !groups.withTopic(slot) { $0.isLive(sequence) }
            && sequence < consumer.cursor && !consumer.progress.isFinished(sequence)
        if isLeaving { consumer.dispatcher.requestEntry() }
        // A job's progress is gone once the job is finished.
        let before = sent.answer.hasValue ? consumer.progress.job(sequence) : nil
        guard !sent.isForeign, !isLeaving,
            let step = consumer.dispatcher
                .answer(sent.answer, to: sent.delivery, from: sent.worker, consumer.host)
        else { return postpone(sent) }
        if step.effect == .fail || step.effect == .release {
            consumer.topic.reaper?.jobNotes?.forgetReport(on: sequence)
        }
        if let before { keepValue(of: sent, step.effect, job: before) }
        consumer.topic.reaper?.collect(from: consumer)
        context.scheduler.wake(consumer)
        // Without an entry, a deposed leader would report an outcome from its outdated state.
        if step.effect == .keep, sent.reply != nil { consumer.dispatcher.requestEntry() }
        confirm(step.outcome, of: sent)
    }

    /// Keeps the result or the progress report of an answer that has had its effect
    /// (docs/design/jobs.md#results).
    private func keepValue(of sent: Sent, _ effect: JobMachine.Effect, job: JobProgress) {
        let (notes, sequence) = (consumer.topic.reaper?.jobNotes, sent.delivery.sequence)
        if effect == .finish, case .done(let result?) = sent.answer {
            notes?.keep(result: result.stored, of: sequence, releases: job.releases)
        } else if effect == .renew, case .extend(_, let report?) = sent.answer {
            notes?.keep(report: report, on: sequence, delivery: job.attempts + job.releases)
        }
    }

    private func confirm(_ outcome: AnswerOutcome, of sent: Sent) {
        guard let reply = sent.reply else { return }
        let complete: [UInt8]? =
            if let (tally, index) = sent.place {
                tally.record(outcome, at: index)
            } else {
                outcome.payload
            }
        guard let payload = complete else { return }
        let output = context.output[consumer.account]
        if Mutant.ackConfirmedAtOnce.isOn { return output.send(payload: payload, to: reply) }
        consumer.topic.whenCommitted([consumer]) { isCommitted in
            if isCommitted { output.send(payload: payload, to: reply) }
        }
    }

    // MARK: Late answers

    private func postpone(_ sent: Sent) {
        // Only a success can change a dead job.
        guard sent.reply != nil || sent.answer.event == .done else { return }
        guard late.isEmpty || memoryBytes < Self.memoryBytesMax && consumer.topic.hasMemory else {
            return
        }
        // A deposed leader may not know the delivery, and cannot commit this entry.
        consumer.dispatcher.requestEntry()
        late.append(sent)
        memoryBytes += sent.memoryBytes
        consumer.charge()
        context.scheduler.wake(self)
    }

    override func run() {
        awaitCommit()
        while !isCancelled, settledCount > 0, let sent = late.first {
            guard context.scheduler.hasBudget else { return context.scheduler.yield(self) }
            guard let outcome = settle(sent) else { return }
            late.popFirst()
            settledCount -= 1
            search = .idle
            memoryBytes -= sent.memoryBytes
            consumer.charge()
            if outcome == .stale, sent.answer.event == .done {
                // The job may have left the dead in the open chunk, which the reply must follow.
                context.lower.broker.commits.finishChunk(slot)
                consumer.dispatcher.requestEntry()
            }
            confirm(outcome, of: sent)
        }
    }

    private func awaitCommit() {
        guard !isAwaitingCommit, case let count = late.count - settledCount, count > 0 else {
            return
        }
        isAwaitingCommit = true
        consumer.topic.whenCommitted([consumer]) { [self] isCommitted in
            guard !isCancelled else { return }
            isAwaitingCommit = false
            guard isCommitted else { return runLater() }
            settledCount += count
            context.scheduler.wake(self)
        }
    }

    private func runLater() {
        context.scheduler.wake(self, by: context.shard.now + Self.retryPause)
    }

    /// Returns the outcome of a late answer, or `nil` and runs again later.
    private func settle(_ sent: Sent) -> AnswerOutcome? {
        context.scheduler.charge(steps: 64)
        if case .idle = search { findDeadJob(of: sent.delivery) }
        var found: Sequence?
        switch search {
        case .idle, .running: return nil
        case .found(let sequence): found = sequence
        case .checked(let sequence, _): found = sequence
        }
        guard let sequence = found, groups.withTopic(slot, { $0.isLive(sequence) }) else {
            // An earlier copy of the answer may have finished the job.
            guard !sent.isForeign, consumer.progress.isFinished(sent.delivery.sequence) else {
                return .stale
            }
            return consumer.dispatcher.answer(sent.answer, to: sent.delivery, consumer.host)?
                .outcome
                ?? .stale
        }
        guard var cursor = context.cache.cursor(at: sequence, slot, readsAhead: false, for: self)
        else { return nil }
        cursor.move(to: sequence)
        var outcome: AnswerOutcome?
        var end: (job: EndedJob, identity: JobIdentity, died: Timestamp)?
        _ = cursor.withMessage(of: slot, in: groups) { message in
            let verdict = judge(sent, message)
            outcome = verdict.outcome
            guard let job = verdict.end, let identity = reader?.identity(of: message.body) else {
                return
            }
            end = (job, identity, message.time)
        }
        if let (_, identity, died) = end, var job = end?.job {
            guard case .checked(_, let isOutdated) = search else {
                findLaterJob(than: sequence, died: died, identity)
                return nil
            }
            if isOutdated { job.yieldID() }
            if !finish(job, by: sent) {
                outcome = nil
                search = .found(sequence)
            }
        }
        if outcome == nil { runLater() }
        return outcome
    }

    private var reader: JobReader? { groups.withSettings(slot) { JobReader($0) } }

    /// Finds out whether another job has taken the ID since a job has died.
    private func findLaterJob(than sequence: Sequence, died: Timestamp, _ identity: JobIdentity) {
        search = .running
        context.lower.broker.jobs.store.find(identity, slot) { [self] found in
            guard !isCancelled else { return }
            guard let found else {
                search = .idle
                return runLater()
            }
            var isOutdated =
                found.sequences.last != sequence || found.trace?.newestAt ?? .zero > died
            if Mutant.lateSuccessTakesID.isOn { isOutdated = false }
            search = .checked(sequence, isOutdated: isOutdated)
            context.scheduler.wake(self)
        }
    }

    private func findDeadJob(of delivery: Delivery) {
        search = .running
        let alias = DeadReceipt.alias(sequence: delivery.sequence, time: delivery.time)
        context.lower.broker.jobs.store.find(alias, slot) { [self] found in
            guard !isCancelled else { return }
            search = found.map { .found($0.sequences.last) } ?? .idle
            if found == nil { runLater() } else { context.scheduler.wake(self) }
        }
    }

    /// Returns the outcome of an answer to a dead job, and the job's end if it is now done.
    private func judge(_ sent: Sent, _ job: Message) -> (outcome: AnswerOutcome, end: EndedJob?) {
        guard let receipt = DeadReceipt(headers: job.body.headers) else { return (.stale, nil) }
        let step = JobMachine.step(
            JobMachine.State(deadAfter: receipt.end),
            sent.answer.event,
            isCurrent: sent.delivery.count >= receipt.deliveries,
            isFIFO: consumer.host.isFIFOQueue
        )
        if Mutant.lateSuccessIgnored.isOn { return (step.outcome, nil) }
        guard step.effect == .finish else { return (step.outcome, nil) }
        let outcomes = context.lower.broker.jobs.outcomes
        guard let reader,
            var ended = EndedJob(job, outcome: .done, outcomes.rule(for: reader, slot))
        else { return (.stale, nil) }
        ended.summary.attempts = receipt.deliveries - receipt.releases
        if case .done(let result?) = sent.answer {
            ended.add(result: result.stored, releases: receipt.releases, of: job, reader)
        }
        return (.applied, ended)
    }

    /// Logs the end of a dead job, or returns `false` if the log takes no entry now.
    private func finish(_ job: EndedJob, by sent: Sent) -> Bool {
        guard context.lower.broker.jobs.store.remove([job], slot) == 1 else { return false }
        consumer.dispatcher.noteLateSuccess(of: sent.delivery.sequence)
        consumer.dispatcher.requestEntry()
        context.scheduler.wake(consumer)
        return true
    }
}

extension JobAnswer {
    /// Whether the answer has a result or a progress report.
    fileprivate var hasValue: Bool {
        switch self {
        case .done(_?), .extend(_, _?): true
        case .done, .extend, .failed, .release, .terminate: false
        }
    }

    fileprivate var byteCount: Int {
        switch self {
        case .done(let result): result?.length ?? 0
        case .extend(_, let report): report?.count ?? 0
        case .failed(_, let error), .release(_, let error, _), .terminate(let error):
            error.utf8.count
        }
    }

    /// The acknowledgement as which the answer counts in the consumer's activity.
    fileprivate var verdict: Acknowledgement {
        switch self {
        case .done: .ack
        case .failed(let delay, _): .nak(delay: delay ?? 0)
        case .terminate: .terminate(reason: "")
        case .extend: .inProgress
        case .release: .unknown
        }
    }
}
