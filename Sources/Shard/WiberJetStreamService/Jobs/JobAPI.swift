import WiberBase
import WiberBroker
import WiberJetStream

/// Answers `JOB.*` and `QUEUE.*` on the leaders of a job queue's topics (decision 126).
final class JobAPI {
    private let services: QueueServices
    private let responder: Responder

    init(_ services: QueueServices, _ responder: Responder) {
        self.services = services
        self.responder = responder
    }

    var tasks: QueueTasks { services.tasks }

    /// Starts a request for which a majority has confirmed this node's leadership.
    func begin(_ request: APIRequest, _ payload: [UInt8], _ slot: GroupSlot) throws(APIError) {
        let task = try QueueTask(request, key: request.consumer, slot, services) { [responder] in
            responder.fail(request, $0)
        }
        // A client's request goes to the topic that its subject names, so a node has sent this one.
        guard task.part == .jobs else {
            let wanted = try PartRequest.table.decode(payload)
            return try tasks.admit(task) { [responder] in
                task.perform(wanted) { result in
                    let token = task.services.redriver.token(slot)
                    var reply = result
                    reply.redriveTerm = token.lease
                    reply.redriveAttempt = token.attempt
                    task.end()
                    responder.respond(to: request) { PartReply.table.write(reply, into: &$0) }
                }
            }
        }
        if request.endpoint.isAdministrative {
            if let error = task.refusalOfChanges { throw error }
            task.interruption = .outcomeUnknown
        }
        switch request.endpoint {
        case .jobList: try list(JobQuery.table.decodeOptional(payload), request, task)
        case .queueInfo:
            try tasks.admit(task) { [self] in
                count(task) { self.respond($0, QueueInfo.table, to: request, task) }
            }
        case .queuePurge:
            // A key in the payload must not be ignored, because all keys would then be purged.
            guard payload.isEmpty || payload == Array("{}".utf8) else { throw .payloadNotEmpty }
            let purger = QueuePurger(task) { self.respond($0, QueuePurge.table, to: request, task) }
            try tasks.admit(task, start: purger.start)
        case _: try begin(JobRequest.table.decodeOptional(payload).id, request, task)
        }
    }

    /// Counts the jobs of one key, as the queue's leader, and calls `completion` once.
    func count(
        key: ByteString,
        for request: APIRequest,
        _ slot: GroupSlot,
        completion: @escaping (Result<JobCounts, APIError>) -> Void
    ) {
        do throws(APIError) {
            guard !key.isEmpty else { throw .invalidJobKey }
            let task = try QueueTask(request, key: key, slot, services) { completion(.failure($0)) }
            try tasks.admit(task) { [self] in
                count(task) { info in task.confirm { completion(.success(info.jobs)) } }
            }
        } catch {
            completion(.failure(error))
        }
    }

    private func begin(_ id: String, _ request: APIRequest, _ task: QueueTask) throws(APIError) {
        guard !task.key.isEmpty || task.reader.queue.keyToken == 0 else {
            throw .missingKey(in: task.name)
        }
        guard (1...JobIdentity.idLengthMax).contains(id.utf8.count) else { throw .invalidJobID }
        guard request.endpoint == .jobRetry else {
            let wanted = PartRequest(request.endpoint == .jobCancel ? .cancel : .find, id: id)
            let lookup = JobLookup(wanted, task) {
                self.respond($0.status, JobStatus.table, to: request, task)
            }
            return try tasks.admit(task, start: lookup.start)
        }
        let retry = JobRetry(id: id, task: task) { [self] result in
            switch result {
            case .success(let status): respond(status, JobStatus.table, to: request, task)
            case .failure(let error): task.confirm { self.responder.fail(request, error) }
            }
        }
        try tasks.admit(task, start: retry.start)
    }

    private func list(_ query: JobQuery, _ request: APIRequest, _ task: QueueTask) throws(APIError)
    {
        guard (1...256).contains(query.limit) else { throw .invalidJobQuery }
        let part: JobQueue.Part
        switch query.state {
        case .delayed: part = .delayed
        case .waiting, .running, .retrying, .canceling: part = .jobs
        case .dead: part = .dead
        case .done, .canceled, .unknown: throw .invalidJobQuery
        }
        var wanted = PartRequest(.list)
        wanted.query = query
        try tasks.admit(task) { [wanted] in
            task.ask(part, wanted) { reply in
                var page = JobPage()
                page.jobs = reply.jobs.map(\.status)
                page.next = reply.next
                self.respond(page, JobPage.table, to: request, task)
            }
        }
    }

    private func count(_ task: QueueTask, then next: @escaping (QueueInfo) -> Void) {
        task.ask(.delayed, PartRequest(.count, from: task.copiedEnd)) { delayed in
            task.ask(.jobs, PartRequest(.count)) { own in
                task.ask(.dead, PartRequest(.count)) { dead in
                    var info = own.info
                    info.name = task.name.text
                    info.keyToken = UInt64(task.reader.queue.keyToken)
                    info.schedules = delayed.info.schedules
                    info.jobs.delayed = delayed.info.jobs.delayed
                    info.jobs.waiting += delayed.info.jobs.waiting
                    info.jobs.dead += dead.info.jobs.dead
                    next(info)
                }
            }
        }
    }

    private func respond<Response>(
        _ response: Response,
        _ table: FieldTable<Response>,
        to request: APIRequest,
        _ task: QueueTask
    ) {
        let send = { [responder] in
            responder.respond(to: request) { table.write(response, into: &$0) }
        }
        if Mutant.cancelBeforeCommit.isOn, request.endpoint == .jobCancel {
            task.end()
            return send()
        }
        task.confirm(send)
    }
}
