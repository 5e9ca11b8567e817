import WiberBase
import WiberConsumer
import WiberDelivery
import WiberJetStream

/// Makes the newest stored job with an ID due now, as its queue's leader.
struct JobRetry {
    let id: String
    let task: QueueTask
    /// Receives the job's status after the retry, or the reason for a refusal.
    let completion: (Result<JobStatus, APIError>) -> Void

    func start() {
        lookUp { lookup in
            guard let entry = lookup.newest?.entry else { return finish(unchanged: lookup.status) }
            let sequence = Sequence(entry.sequence)
            switch entry.status.state {
            case .delayed:
                task.ask(.delayed, PartRequest(.release, from: entry.sequence)) { _ in report() }
            case .retrying: hasten(sequence)
            case .dead:
                // An old copy that outlasted the next attempt would make a finished job seem dead.
                guard let old = lookup.deadInOwnTopic else { return redrive(entry.sequence) }
                let topic = PartReader(task: task)
                task.awaitMove(to: .dead, until: { topic.isRemoved(old) }, then: start)
            case .waiting, .running, .canceling, .done, .canceled, .unknown:
                finish(unchanged: entry.status)
            }
        }
    }

    private func hasten(_ sequence: Sequence) {
        // The job may have started again while the dead letters were asked.
        guard task.progress?.job(sequence).phase == .retrying else { return report() }
        do {
            try task.workers?.intervene(.retry, in: sequence)
            report()
        } catch {
            task.later(start)  // The job has just died, or was deleted.
        }
    }

    private func redrive(_ letter: UInt64) {
        var request = RedriveRequest()
        request.topic = task.name
        request.consumer = JobQueue.consumerName
        request.start = letter
        request.end = letter + 1
        let name = JobQueue.Part.dead.topic(of: task.name)
        let subject = Endpoint.streamRedrive.subject(bytes: [name.utf8])
        task.call(.dead, subject, RedriveRequest.table.encode(request), RedriveResponse.table) {
            response in
            guard response.problem.isEmpty else {
                let error = APIError.unavailable
                return task.fail(APIError(error.status, error.code, response.problem))
            }
            report()
        }
    }

    private func finish(unchanged status: JobStatus) {
        switch status.state {
        case .running, .canceling:
            completion(
                .failure(.notRetried("it is \(status.state.rawValue). Wait for its worker."))
            )
        case .done, .canceled:
            let reason = "it is \(status.state.rawValue), and its payload is deleted."
            completion(.failure(.notRetried("\(reason) Publish it with a new ID.")))
        case .delayed, .waiting, .retrying, .dead, .unknown: completion(.success(status))
        }
    }

    private func report() { lookUp { completion(.success($0.status)) } }

    private func lookUp(_ next: @escaping (JobLookup) -> Void) {
        JobLookup(PartRequest(.find, id: id), task, completion: next).start()
    }
}
