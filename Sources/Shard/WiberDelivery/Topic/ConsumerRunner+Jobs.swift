package import WiberBase
import WiberCluster
package import WiberConsumer
import WiberJetStream
import WiberShardContext
import WiberStorage

extension ConsumerRunner {
    /// The number of dead jobs from which a full disk keeps no further long errors.
    private static let deadErrorsMax: Int = 4_096

    /// Makes the running attempt of a job its last one, which holds once the state is committed.
    package func cancel(running sequence: Sequence) {
        dispatcher.cancel(running: sequence, at: context.shard.now)
        context.scheduler.wake(self)
    }

    /// Handles the deadline of a ready job, or returns `false` if the caller must move the job.
    func expire(_ sequence: Sequence) -> Bool {
        forgetMissedDeletions()
        guard OverdueJobs.expire(sequence, &dispatcher, host) else { return false }
        context.scheduler.wake(self)
        return true
    }

    /// The sequence of the oldest job that is waiting, running or retrying, or else the topic's end.
    package var oldestJob: Sequence { host.firstKept(from: .zero) }

    /// The starts and the failed attempts that this leader has seen; `nil` unless this is a queue.
    package var jobCounts: (JobStarts, failures: UInt64)? { JobStarts.counts(of: dispatcher) }

    /// Returns the progress that the present worker of a job has last reported to this leader.
    package func report(on sequence: Sequence) -> [UInt8]? {
        let job = progress.job(sequence)
        return topic.reaper?.jobNotes?.report(on: sequence, delivery: job.attempts + job.releases)
    }

    /// Notes a request from the worker with this encoded identity, and returns its ID, or 0.
    package func noteWorker(_ encoded: UnsafeRawBufferPointer) -> UInt64 {
        QueueWorkers.noteRequest(from: encoded, &dispatcher, host)
    }

    /// Notes that the connection of the worker with this encoded identity has closed.
    package func noteDeparture(of encoded: UnsafeRawBufferPointer) {
        QueueWorkers.noteDeparture(of: encoded, dispatcher, at: context.shard.now)
        charge()
    }

    /// Describes the workers of a queue.
    package func surveyWorkers(listsJobs: Bool = true) -> WorkerSurvey {
        forgetMissedDeletions()
        let survey = QueueWorkers.survey(&dispatcher, host, listsJobs: listsJobs)
        chargePulls()
        charge()
        return survey
    }

    /// Forgets the errors of deleted jobs, which holds once the state is committed.
    package func dropUnusedErrors() {
        forgetMissedDeletions()
        dispatcher.dropUnusedErrors()
        context.scheduler.wake(self)
    }

    /// Replaces a worker's long error with a fixed text if the account has no disk space for it.
    func withinStorageLimit(_ verdict: Acknowledgement) -> Acknowledgement {
        switch verdict {
        case .fail(let delay, let reason): .fail(delay: delay, reason: storable(reason))
        case .terminate(let reason): .terminate(reason: storable(reason))
        case .ack, .nak, .inProgress, .next, .unknown: verdict
        }
    }

    /// Does the same for the answer to a job, and drops a result that the feature level lacks.
    func withinStorageLimit(_ answer: JobAnswer) -> JobAnswer {
        switch answer {
        case .failed(let delay, let error): .failed(delay: delay, error: storable(error))
        case .terminate(let error): .terminate(error: storable(error))
        case .release(let delay, let error, let isPlanned):
            .release(delay: delay, error: storable(error), isPlanned: isPlanned)
        case .done(.bytes?) where context.lower.cluster.meta.level < .release05:
            .done(result: .dropped)
        case .done, .extend: answer
        }
    }

    private func storable(_ error: String) -> String {
        let text = "(dropped: the account is full)"
        guard error.utf8.count > text.utf8.count else { return error }
        // The consumer's state keeps the errors of all jobs that die while the disk is full.
        if isOfQueue, progress.deadCount >= Self.deadErrorsMax,
            context.lower.storage.disk.lacksSpace
        {
            return "(dropped: the disk is full)"
        }
        return context.lower.cluster.quotas.space(topic.slot)?.isFull == true ? text : error
    }

    /// Adds the last errors, which can quote a message and so need the permission to read it.
    func addErrors(to messages: inout [UnackedMessage]) {
        for (index, message) in messages.enumerated() {
            let error = progress.lastError(of: Sequence(message.sequence))?.text ?? ""
            messages[index].lastError = host.isJobQueue ? JobErrorText.summary(of: error) : error
        }
    }
}
