import WiberBase
import WiberBroker
import WiberJSON
import WiberJetStream
import WiberReplica
import WiberShardContext

/// Answers `JOB.*`, `QUEUE.*` and `STREAM.REDRIVE` on the leader of a job queue
/// (docs/design/jobs.md#job-requests).
final class JobAPI {
    let services: QueueServices
    private let responder: Responder
    private let counts = SharedJobCounts()

    init(_ services: QueueServices, _ responder: Responder) {
        self.services = services
        self.responder = responder
    }

    var tasks: QueueTasks { services.tasks }

    func isQueue(_ slot: GroupSlot) -> Bool {
        services.lower.replicas.groups.withSettings(slot) { $0.intended.isJobQueue }
    }

    /// Starts a request for which a majority has confirmed this node's leadership.
    func begin(_ request: APIRequest, _ payload: [UInt8], _ slot: GroupSlot) throws(APIError) {
        let task = try QueueTask(request, key: request.consumer, slot, services) { [responder] in
            responder.fail(request, $0)
        }
        if request.endpoint.isAdministrative {
            if let error = task.refusalOfChanges { throw error }
            task.interruption = .outcomeUnknown
        }
        let start: QueueTask.Step
        switch request.endpoint {
        case .jobList: start = try list(payload, request, task)
        case .queueInfo where task.key.isEmpty:
            let respond = reply(QueueInfo.table, request, task)
            start = { [counts] in counts.count(for: task, completion: respond) }
        case .queueInfo:
            start = JobCounter(task, completion: reply(QueueInfo.table, request, task)).start
        case .queueWorkers:
            let query = try WorkerQuery.table.decodeOptional(payload)
            let respond = reply(WorkerPage.table, request, task)
            start = WorkerListing(query, task, completion: respond).start
        case .queuePurge:
            // A key in the payload must not be ignored, because all keys would then be purged.
            if let name = Self.field(in: payload, outside: ["running", "ids"]) {
                throw .unknownPurgeField(name)
            }
            let options = try QueuePurgeRequest.table.decodeOptional(payload)
            guard task.key.isEmpty || !options.freesIDs else { throw .idsOfOneKey }
            let respond = reply(QueuePurge.table, request, task)
            start = JobPurge(options, task, completion: respond).start
        case .moveList:
            let respond = reply(MoveTasks.table, request, task)
            start = { MoveRequests(task: task).list(then: respond) }
        case .moveStart, .moveCancel: start = try move(payload, request, task)
        case .streamRedrive: start = try redrive(RedriveRequest(payload: payload), request, task)
        case _:
            let wanted = try JobRequest.table.decodeOptional(payload)
            if wanted.isForWorkflow {
                start = try workflow(wanted, payload, request, task)
                break
            }
            // An ignored field, such as a key, would change more jobs than the client has meant.
            let known = ["state", "all", "from", "before"]
            if wanted.isForMany, let name = Self.field(in: payload, outside: known) {
                throw .unknownJobField(name)
            }
            start = try wanted.isForMany ? many(wanted, request, task) : one(wanted, request, task)
        }
        try tasks.admit(task, start: start)
    }

    private func list(
        _ payload: [UInt8],
        _ request: APIRequest,
        _ task: QueueTask
    ) throws(APIError) -> QueueTask.Step {
        let query = try JobQuery.table.decodeOptional(payload)
        guard (1...256).contains(query.limit), query.state != .unknown else {
            throw .invalidJobQuery
        }
        if let filter = query.workflows {
            if let error = task.refusalOfWorkflows { throw error }
            let respond = reply(WorkflowPage.table, request, task)
            return WorkflowListing(query, filter, task, completion: respond).start
        }
        let respond = reply(JobPage.table, request, task)
        if query.state.isFinished { return HistoryListing(query, task, completion: respond).start }
        if FrameworkTask.isWanted(by: request.endpoint, payload) {
            task.frameworks = FrameworkTaskReader(task.shard.work)
        }
        return JobListing(query, task, completion: respond).start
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
            let counter = JobCounter(task) { info in
                task.confirm { completion(.success(info.jobs)) }
            }
            try tasks.admit(task, start: counter.start)
        } catch {
            completion(.failure(error))
        }
    }

    // MARK: One job

    private func one(
        _ wanted: JobRequest,
        _ request: APIRequest,
        _ task: QueueTask
    ) throws(APIError) -> QueueTask.Step {
        guard !task.key.isEmpty || task.reader.queue.keyToken == 0 else {
            throw .missingKey(in: task.name)
        }
        guard (1...JobIdentity.idLengthMax).contains(wanted.id.utf8.count) else {
            throw .invalidJobID
        }
        guard wanted.delay.isEmpty || request.endpoint == .jobReschedule else { throw .unusedDelay }
        if wanted.skips, request.endpoint != .jobCancel { throw .invalidWorkflowRequest }
        if wanted.created != nil, request.endpoint == .jobErase { throw .unusedCreationTime }
        guard wanted.wait == 0 || request.endpoint == .jobInfo, wanted.wait <= JobRequest.waitMax
        else { throw .invalidJobWait }
        if wanted.wait > 0 { task.allowWait(of: Instant.Span(nanoseconds: wanted.wait)) }
        let respond = reply(JobStatus.table, request, task)
        let isInfo: Bool = request.endpoint == .jobInfo
        if isInfo, wanted.wantsTask { task.frameworks = FrameworkTaskReader(task.shard.work) }
        let job = SingleJobRequest(wanted, task, onlyReads: isInfo) { [responder] result in
            switch result {
            case .success(let status): respond(status)
            case .failure(let error): task.confirm { responder.fail(request, error) }
            }
        }
        switch request.endpoint {
        case .jobCancel: return wanted.skips ? job.skip : job.cancel
        case .jobErase: return job.erase
        case .jobRetry: return { job.schedule(at: nil) }
        case .jobReschedule:
            guard let time = task.broker.jobs.mover.dueTime(after: wanted.delay) else {
                throw .invalidJobDelay
            }
            return { job.schedule(at: time) }
        case .jobGet: return { [self] in job.get { self.respond(with: $0, to: request) } }
        case _: return job.describe
        }
    }

    private func respond(with message: Message, to request: APIRequest) -> Bool {
        guard responder.mayRespond(to: request, length: message.length) else { return false }
        responder.respond(to: request, length: message.length) {
            StreamResponse.write(message, ownSubject: [], into: &$0)
        }
        return true
    }

    // MARK: Workflows

    private func workflow(
        _ wanted: JobRequest,
        _ payload: [UInt8],
        _ request: APIRequest,
        _ task: QueueTask
    ) throws(APIError) -> QueueTask.Step {
        guard !task.key.isEmpty || task.reader.queue.keyToken == 0 else {
            throw .missingKey(in: task.name)
        }
        guard WorkflowPlace.isValid(name: wanted.workflow.utf8) else { throw .invalidWorkflowName }
        if let error = task.refusalOfWorkflows { throw error }
        // A misspelled `skip` would cancel the workflow.
        func allow(_ fields: String...) throws(APIError) {
            guard let name = Self.field(in: payload, outside: ["workflow"] + fields) else { return }
            throw .unknownWorkflowField(name, among: fields)
        }
        let workflow = WorkflowRequest(wanted, task)
        let respond = reply(JobChanges.table, request, task)
        switch request.endpoint {
        case .jobInfo where wanted.wantsResults:
            try allow("results", "step", "from", "limit")
            guard wanted.limit <= 256 else { throw .invalidResultLimit }
            let respond = reply(JobPage.table, request, task)
            return { workflow.listResults(then: respond) }
        case .jobInfo:
            try allow("wait", "from", "results")
            guard wanted.wait <= JobRequest.waitMax else { throw .invalidJobWait }
            if wanted.wait > 0 { task.allowWait(of: Instant.Span(nanoseconds: wanted.wait)) }
            let respond = reply(WorkflowStatus.table, request, task)
            return { workflow.describe(then: respond) }
        case .jobRetry:
            try allow("from", "before")
            return { workflow.retry(then: respond) }
        case .jobCancel:
            try allow("skip", "from", "before")
            return { wanted.skips ? workflow.skip(then: respond) : workflow.cancel(then: respond) }
        case _: throw .invalidWorkflowRequest
        }
    }

    // MARK: Many jobs

    private func many(
        _ wanted: JobRequest,
        _ request: APIRequest,
        _ task: QueueTask
    ) throws(APIError) -> QueueTask.Step {
        let cancels = request.endpoint == .jobCancel
        guard cancels || request.endpoint == .jobRetry,
            wanted.state == nil || !wanted.isForAll
        else { throw .invalidJobSelection }
        let all: [JobState] = cancels ? JobState.stored : [.retrying, .dead]
        var order = JobBatch.Order(
            states: wanted.state?.selected ?? all,
            start: wanted.from,
            before: wanted.before
        )
        let allowed = cancels ? all : all + [.delayed]
        guard !order.states.isEmpty, order.states.allSatisfy(allowed.contains) else {
            throw .invalidJobState(among: allowed)
        }
        order.cancels = cancels
        order.followsMoves = cancels && wanted.isForAll
        return JobBatch(order, task, completion: reply(JobChanges.table, request, task)).start
    }

    /// Returns the first field of a valid payload that is not among the `known` ones.
    private static func field(in payload: [UInt8], outside known: [String]) -> String? {
        try? payload.withUnsafeBytes { bytes in
            var json = JSONReader(bytes)
            var hasField = try json.openObject()
            while hasField {
                let name = try json.name()
                guard known.contains("\(name)") else { return "\(name)" }
                try json.skip()
                hasField = try json.nextField()
            }
            return nil
        }
    }

    /// Starts or cancels a move task.
    private func move(
        _ payload: [UInt8],
        _ request: APIRequest,
        _ task: QueueTask
    ) throws(APIError) -> QueueTask.Step {
        let wanted = try MoveRequest.table.decodeOptional(payload)
        // A misspelled destination would send the jobs to their sources.
        guard Self.field(in: payload, outside: ["id", "destination", "rate"]) == nil,
            wanted.id.utf8.count <= MoveRequest.idLengthMax, wanted.rate <= MoveRequest.rateMax,
            wanted.destination.isEmpty || TopicConfiguration.isValidName(wanted.destination.utf8)
        else { throw .invalidMoveRequest }
        let respond = reply(MoveTask.table, request, task)
        let requests = MoveRequests(task: task)
        guard request.endpoint == .moveCancel else {
            let author = try MoveTask.Author.table.decodeOptional(request.rules ?? [])
            return { requests.start(wanted, by: author, then: respond) }
        }
        return { requests.cancel(wanted, then: respond) }
    }

    /// Sends dead jobs back for a client that treats the queue as a dead-letter topic.
    private func redrive(
        _ query: RedriveRequest,
        _ request: APIRequest,
        _ task: QueueTask
    ) throws(APIError) -> QueueTask.Step {
        guard query.topic == task.name, query.consumer == JobQueue.consumerName else {
            throw .badJobRequest("Queue \(task.name) has only the dead jobs of its own consumer.")
        }
        var order = JobBatch.Order(states: [.dead], start: query.start, before: query.end)
        if query.limit > 0 { order.limit = query.limit }
        order.selects = { Array($0.status.subject.utf8).withUnsafeBytes(query.selects) }
        let respond = reply(RedriveResponse.table, request, task)
        let batch = JobBatch(order, task) { changes in
            var response = RedriveResponse()
            response.redriven = changes.changed
            response.skipped = changes.skipped
            response.next = changes.next
            response.end = changes.before
            respond(response)
        }
        return batch.start
    }

    /// Returns a function that ends a task with a response, once the leadership is confirmed.
    private func reply<Response>(
        _ table: FieldTable<Response>,
        _ request: APIRequest,
        _ task: QueueTask
    ) -> (Response) -> Void {
        { [responder] response in
            let send = { responder.respond(to: request) { table.write(response, into: &$0) } }
            if Mutant.cancelBeforeCommit.isOn, request.endpoint == .jobCancel {
                task.end()
                return send()
            }
            task.confirm(send)
        }
    }
}
