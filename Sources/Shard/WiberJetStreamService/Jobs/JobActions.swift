import WiberBase
import WiberBroker
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// The changes to single jobs, which the requests for one ID and for many jobs share.
///
/// Each one needs a status from the present step.
struct JobActions {
    /// The result of an attempt to set the time of a job's next attempt.
    enum Outcome {
        case changed
        /// The job is blocked or running, or is waiting and should not be delayed.
        case unchanged
        /// The job is dead, and an unfinished job has its ID.
        case idInUse
        /// The attempt must be repeated with a new status, once the condition holds.
        case blocked(until: () -> Bool)
        /// The job cannot move for this reason.
        case refused(APIError)
    }

    let task: QueueTask

    /// Logs the cancellation of jobs, and returns how many of the first ones are handled.
    ///
    /// The consumer may still reserve such a job, but that entry follows the removal in the log.
    func remove(_ jobs: [StoredJob], skips: Bool = false) -> Int {
        let ended = jobs.compactMap { job in
            var end = job.cancellation
            end?.summary.attempts = job.status(in: task.progress)?.attempts
            if skips { end?.skip() }
            return end
        }
        invariant(ended.count == jobs.count, "a task cancels a job that it has read for a status")
        return task.broker.jobs.store.remove(ended, task.slot)
    }

    /// Makes a job due at a time, which is now if it is `nil`.
    func schedule(_ job: StoredJob, in state: JobState, at time: Timestamp?) -> Outcome {
        let now = task.shard.clock.estimate
        let due = time.flatMap { $0 > now ? $0 : nil }
        switch state {
        case .retrying: return retry(job, after: (due ?? now).rawValue - now.rawValue)
        case .dead where job.form == nil: return awaitDeadForm(of: job)
        case .waiting where due == nil: return .unchanged
        case .waiting, .delayed, .dead:
            return move(job, to: due.map { .delayed(until: $0) } ?? .ready)
        case .blocked, .running, .canceling, .done, .canceled, .unknown: return .unchanged
        }
    }

    private func retry(_ job: StoredJob, after delay: UInt64) -> Outcome {
        do {
            try task.workers?.intervene(.retry, in: job.sequence, after: delay)
            return .changed
        } catch {
            // The job is about to die.
            let time = task.shard.now + .milliseconds(20)
            return .blocked { [shard = task.shard] in shard.now >= time }
        }
    }

    private func awaitDeadForm(of job: StoredJob) -> Outcome {
        if let text = task.broker.jobs.mover.obstacle(to: .death, task.slot) {
            return .refused(.noSpaceForJob(text))
        }
        return .blocked { StoredJobs(task: task).isRemoved(job.sequence) }
    }

    private func move(_ job: StoredJob, to target: JobMover.Target) -> Outcome {
        let (mover, slot) = (task.broker.jobs.mover, task.slot)
        if let text = mover.obstacle(to: .request, slot) { return .refused(.noSpaceForJob(text)) }
        if case .delayed = target,
            task.shard.ownWrites.isOverRate(.request, in: task.groups[slot].account)
        {
            return .refused(.overRate)
        }
        if let outcome = departure(of: job, verb: "retry") { return outcome }
        var needsID = job.form == .dead
        if Mutant.deadJobRetakesID.isOn { needsID = false }
        if needsID {
            let unfinished = task.broker.jobs.unfinished
            switch unfinished.holder(of: job.identity, slot) {
            case .free: break
            case .job: return .idInUse
            case .unknown: return .blocked { unfinished.holder(of: job.identity, slot) != .unknown }
            }
        }
        switch task.broker.jobs.courier.keep(job.sequence, as: target, slot) {
        case .moved:
            // A reservation of a waiting job then follows the move in the log, so it is never sent.
            if job.form == nil { task.broker.commits.finishChunk(slot) }
            return .changed
        case .gone: return .unchanged
        case .later: return .blocked { mover.prepareMove(job.sequence, slot) }
        }
    }

    /// Returns why a job must stay as it is, if another queue may have its copy.
    private func departure(of job: StoredJob, verb: String) -> Outcome? {
        let (courier, slot) = (task.broker.jobs.courier, task.slot)
        switch courier.recall(job.sequence, slot) {
        case .allowed: return nil
        case .refused(let text): return .refused(.cannot(verb, text))
        case .later:
            let topic = StoredJobs(task: task)
            return .blocked {
                !topic.isLive(job.sequence) || courier.recall(job.sequence, slot) != .later
            }
        }
    }

    /// Returns whether jobs may be canceled in this step, and otherwise fails or runs `retry` later.
    func mayCancel(
        _ jobs: some Collection<StoredJob>,
        orElse retry: @escaping QueueTask.Step
    ) -> Bool {
        guard mayRecordEnds(of: jobs) else { return false }
        let topic = StoredJobs(task: task)
        let moving = jobs.filter { !$0.status.movingTo.isEmpty && topic.isLive($0.sequence) }
        task.broker.jobs.mover.prefetch(moving.map(\.sequence), task.slot)
        switch moving.lazy.compactMap({ departure(of: $0, verb: "cancel") }).first {
        case .refused(let error): task.fail(error)
        case .blocked(let condition): task.wait(until: condition, then: retry)
        case _: return true
        }
        return false
    }

    /// Returns whether the jobs of workflows among these would leave records, and otherwise fails.
    ///
    /// Without its record, the next leader could take a canceled workflow for done.
    func mayRecordEnds(of jobs: some Collection<StoredJob>) -> Bool {
        guard !task.broker.jobs.store.takesRecords(task.slot),
            jobs.contains(where: { !$0.status.workflow.isEmpty })
        else { return true }
        task.fail(.noSpaceForRecord)
        return false
    }

    /// Runs a step once the jobs that were removed or moved are gone from the committed log.
    func awaitRemoval(of sequences: [Sequence], then step: @escaping QueueTask.Step) {
        let topic = StoredJobs(task: task)
        let leaving = sequences.filter { !topic.isLive($0) }
        task.wait(until: { leaving.allSatisfy(topic.isRemoved) }, then: step)
    }
}
