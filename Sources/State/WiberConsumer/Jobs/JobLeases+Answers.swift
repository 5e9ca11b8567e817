public import WiberBase

/// The effects that the ``JobMachine`` chooses.
extension JobLeases {
    /// Applies an answer, or returns `nil` if the job has left the consumer without being done.
    fileprivate static func apply(
        _ answer: JobAnswer,
        to delivery: Delivery,
        from worker: UInt64,
        _ queue: inout Dispatcher,
        _ host: any DispatchHost
    ) -> JobMachine.Step? {
        queue.inactivity.restart(at: host.now)
        let sequence = delivery.sequence
        let isOwn = delivery.time >= queue.tracker.progress.marks.oldestTime
        guard isOwn, let job = queue.tracker.progress.unfinished(sequence) else {
            guard isOwn, queue.tracker.progress.isFinished(sequence),
                queue.tracker.progress.undone?.isDone(sequence) == true
            else { return nil }
            return JobMachine.step(.done, answer.event, isCurrent: false)
        }
        // A standby can have fewer deliveries than its primary has made.
        let isCurrent =
            delivery.count >= job.deliveries && (job.stage != .reserved || job.terms.isRepeat)
        let state = JobMachine.State(job)
        let step = JobMachine.step(
            state,
            answer.event,
            isCurrent: isCurrent,
            isFIFO: host.isFIFOQueue
        )
        queue.jobs?.workers
            .noteAnswer(to: sequence, step.effect, isCurrent: isCurrent, from: worker, at: host.now)
        queue.jobs?.workers.noteEffect(step.effect, of: answer, to: sequence, at: host.now)
        var runTime: UInt64 = 0
        if isCurrent, let jobs = queue.jobs {
            runTime = jobs.runTimes.note(step.effect, on: job, queue, at: host.now)
        }
        if step.effect != .keep, let position = open(sequence, &queue, host) {
            perform(step.effect, answer, delivery, at: position, &queue, host)
            queue.tracker.finished?.note(runTime: runTime, ofLast: sequence)
        }
        return step
    }

    /// Returns the position of an unfinished job, and first opens it if it waits for a retry.
    static func open(
        _ sequence: Sequence,
        _ queue: inout Dispatcher,
        _ host: any DispatchHost
    ) -> Int? {
        guard let retry = queue.tracker.progress.retryTable[sequence] else {
            return queue.tracker.progress.open.position(of: sequence)
        }
        return queue.reopen(retry, host)
    }

    private static func perform(
        _ effect: JobMachine.Effect,
        _ answer: JobAnswer,
        _ delivery: Delivery,
        at position: Int,
        _ queue: inout Dispatcher,
        _ host: any DispatchHost
    ) {
        switch (effect, answer) {
        case (.finish, _):
            queue.lastAck = host.now
            queue.sample(delivery, at: position, host)
            queue.tracker.finish(at: position, as: .acknowledged)
            queue.tracker.raise(to: .now)
        case (.cancel, _): _ = queue.tracker.finishIfCanceling(at: position)
        case (.timeOut, _): queue.redelivery.timeOut(at: position, &queue.tracker, host)
        case (.fail, .failed(let delay, let error)):
            host.report(.naked(delivery))
            queue.tracker.endDelivery(at: position, .failure)
            queue.redelivery.fail(at: position, after: delay, reason: error, &queue.tracker, host)
        case (.release, .release(let delay, let error, _)):
            if !error.isEmpty { queue.tracker.setError(error, at: position, host) }
            release(at: position, after: delay, &queue, host)
        case (.terminate, .terminate(let error)):
            queue.lastAck = host.now
            terminate(delivery.sequence, error, .termination, &queue, host)
        case (.renew, .extend(let lease, _)): renew(at: position, lease, &queue, host)
        case _: break
        }
    }

    private static func renew(
        at position: Int,
        _ lease: UInt64?,
        _ queue: inout Dispatcher,
        _ host: any DispatchHost
    ) {
        queue.tracker.setRecipient(nil, of: queue.tracker.progress.open[position].sequence)
        queue.tracker.update(at: position, lease == nil ? .soon : .now) { job in
            job.terms.lease = lease ?? job.terms.lease
            job.terms.end = .unanswered
            job.terms.isRepeat = false
        }
        queue.redelivery.extendLease(at: position, &queue.tracker, host)
    }

    /// Lets a running job wait again for `delay` nanoseconds, without counting its attempt.
    static func release(
        at position: Int,
        after delay: UInt64,
        _ queue: inout Dispatcher,
        _ host: any DispatchHost
    ) {
        guard !queue.tracker.finishIfCanceling(at: position) else { return }
        queue.tracker.endDelivery(at: position, .release)
        if delay > 0, queue.redelivery.policy.usesRetryTable {
            queue.redelivery.schedule.add(failed: queue.tracker.progress.open[position].sequence)
        }
        queue.redelivery.retry(at: position, after: delay, &queue.tracker, host)
    }

    /// Makes a delivered job dead, for its worker or for an operator.
    static func terminate(
        _ sequence: Sequence,
        _ error: String,
        _ end: DeliveryEnd,
        _ queue: inout Dispatcher,
        _ host: any DispatchHost
    ) {
        guard let position = open(sequence, &queue, host) else { return }
        var delivery = Delivery(last: queue.tracker.progress.open[position])
        delivery.time = queue.tracker.progress.open[position].time
        host.report(.terminated(delivery, reason: error))
        guard !queue.tracker.finishIfCanceling(at: position) else { return }
        queue.tracker.endDelivery(at: position, end)
        queue.tracker.markDead(at: position, .terminated(error))
    }
}

extension Dispatcher {
    /// Applies a worker's answer to a queue's job.
    ///
    /// - Returns: `nil` if the consumer does not have the job, and does not know it as done. The job
    ///   may then be dead.
    public mutating func answer(
        _ answer: JobAnswer,
        to delivery: Delivery,
        from worker: UInt64 = 0,
        _ host: any DispatchHost
    ) -> JobMachine.Step? {
        JobLeases.apply(answer, to: delivery, from: worker, &self, host)
    }

    /// Releases the jobs that have not reached their workers.
    public mutating func takeBack(_ jobs: UndeliveredJobs, _ host: any DispatchHost) {
        switch jobs {
        case .one(let sequence, let position):
            self.jobs?.takeBack(sequence, from: position, &self, host)
        case .allBut(let report): self.jobs?.close(report, &self, host)
        }
    }

    /// Notes that the dead job that was delivered with this sequence is done after all.
    public mutating func noteLateSuccess(of sequence: Sequence) {
        tracker.noteLateSuccess(of: sequence)
    }

    /// Makes the next entry due at once, so that its commit confirms the entries before it.
    public mutating func requestEntry() { tracker.raise(to: .now) }
}
