import WiberBase
import WiberClientProtocols
package import WiberConsumer
package import WiberJetStream
import WiberShardContext

extension ConsumerRunner {
    /// Whether the consumer is that of a job queue, which takes answers instead of acknowledgements.
    package var isOfQueue: Bool { host.isJobQueue }

    /// Applies an acknowledgement, and confirms it to `reply` once it is committed.
    package func acknowledge(_ given: Acknowledgement, of delivery: Delivery, reply: [UInt8]?) {
        let verdict = withinStorageLimit(given)
        guard let reuse = host.reuseTime(of: delivery.sequence) else {
            return apply(verdict, of: delivery, isForeign: false, reply: reply)
        }
        verify(delivery, reuse, byteCount: verdict.textLength + (reply?.count ?? 0)) {
            [unowned self] in
            apply(verdict, of: delivery, isForeign: $0, reply: reply)
        }
    }

    /// Applies an acknowledgement, unless it `isForeign`, that is, of another message.
    private func apply(
        _ verdict: Acknowledgement,
        of delivery: Delivery,
        isForeign: Bool,
        reply: [UInt8]?
    ) {
        // A NATS client would take a refusal for a confirmation, but a node's own inbox reads it.
        let inbox = reply.flatMap { $0.withUnsafeBytes(NATSReserved.isReadByNode) ? $0 : nil }
        if let inbox, progress.isStale(verdict, of: delivery) {
            return context.output[topic.account].send(.staleDelivery, to: inbox)
        }
        context.counters.acknowledgements += 1
        meter.note(verdict, at: context.shard.now)
        let isKnown = !isForeign && dispatcher.acknowledge(verdict, of: delivery, host)
        topic.reaper?.collect(from: self)
        context.scheduler.wake(self)
        guard let reply else { return }
        if case .next(let request) = verdict { return pull(request, inbox: reply) }
        if !isKnown, let inbox { context.output[topic.account].send(.staleDelivery, to: inbox) }
        guard isKnown else { return }
        if Mutant.ackConfirmedAtOnce.isOn { return context.output[topic.account].send(to: reply) }
        topic.whenCommitted([self]) { [output = context.output[topic.account]] isCommitted in
            if isCommitted { output.send(to: reply) }
        }
    }

    /// Applies a worker's answer to a job, and sends its outcome to `reply` once that is committed.
    package func answer(
        _ given: JobAnswer,
        to delivery: Delivery,
        from worker: UInt64 = 0,
        reply: [UInt8]?
    ) {
        let answer: JobAnswer = withinStorageLimit(given)
        apply(JobAnswers.Sent(answer: answer, delivery: delivery, worker: worker, reply: reply))
    }

    /// Applies the answers of a run, and sends all outcomes in one reply once they are committed.
    package func answer(_ run: AnswerRun, from worker: UInt64, reply: [UInt8]) {
        let tally: JobAnswers.Tally = JobAnswers.Tally(count: run.entries.count)
        for (index, entry) in run.entries.enumerated() {
            var sent: JobAnswers.Sent = JobAnswers.Sent(
                answer: withinStorageLimit(entry.answer),
                delivery: entry.delivery,
                worker: worker,
                reply: reply
            )
            sent.place = (tally, index)
            apply(sent)
        }
    }

    private func apply(_ given: JobAnswers.Sent) {
        let answers = answers ?? JobAnswers(self)
        self.answers = answers
        guard let reuse = host.reuseTime(of: given.delivery.sequence) else {
            return answers.apply(given)
        }
        var sent: JobAnswers.Sent = given
        verify(sent.delivery, reuse, byteCount: sent.memoryBytes) { isForeign in
            sent.isForeign = isForeign
            answers.apply(sent)
        }
    }

    /// Releases the jobs that a node has not passed on, and confirms that once it is committed.
    package func takeBack(_ jobs: UndeliveredJobs, reply: [UInt8]?) {
        forgetMissedDeletions()
        dispatcher.takeBack(jobs, host)
        // A deposed leader may not know the jobs, and cannot commit this entry.
        dispatcher.requestEntry()
        chargePulls()
        topic.reaper?.collect(from: self)
        context.scheduler.wake(self)
        guard let reply else { return }
        topic.whenCommitted([self]) { [output = context.output[topic.account]] isCommitted in
            if isCommitted { output.send(to: reply) }
        }
    }

    private func verify(
        _ delivery: Delivery,
        _ reuse: Timestamp,
        byteCount: Int,
        settle: @escaping (_ isForeign: Bool) -> Void
    ) {
        if verifier == nil { verifier = AckVerifier(self) }
        verifier?.verify(
            .init(delivery: delivery, reuse: reuse, byteCount: byteCount, settle: settle)
        )
    }
}

extension Acknowledgement {
    fileprivate var textLength: Int {
        switch self {
        case .fail(_, let reason), .terminate(let reason): reason.utf8.count
        case .next(let request): request.group.utf8.count
        case .ack, .nak, .inProgress, .unknown: 0
        }
    }
}
