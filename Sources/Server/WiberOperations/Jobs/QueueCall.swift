package import WiberBase
package import WiberClient
import WiberConsumer
package import WiberJetStream
package import WiberManagementAPI
package import WiberNodeClient

/// A request to the JetStream API about a job queue, from a command or an HTTP route.
///
/// Creating one checks its names, so that its subject cannot address anything else.
package struct QueueCall<Reply: Sendable>: Sendable {
    /// The tokens after `$JS.API.`.
    package let subject: String
    /// The request's JSON, which may be empty.
    package let payload: [UInt8]
    /// The fields of the response.
    package let table: FieldTable<Reply>
    private let queue: String
    private let endpoint: Endpoint

    /// `given` is the token after the queue's name, which errors call `noun`; a key is escaped.
    init(
        _ endpoint: Endpoint,
        _ queue: String,
        _ given: String?,
        noun: String = "key",
        payload: [UInt8] = [],
        _ table: FieldTable<Reply>
    ) throws {
        guard TopicConfiguration.isValidName(queue.utf8) else {
            throw ClientError.failed(.badName, "Invalid queue name: \(ConsumerRequest.nameRule)")
        }
        let last: String? = noun == "key" ? try given.map(Self.key(named:)) : given
        if let last { try Self.check(token: last, noun) }
        subject = [endpoint.row.prefix, queue, last].compactMap(\.self).joined(separator: ".")
        self.payload = payload
        self.table = table
        self.queue = queue
        self.endpoint = endpoint
    }

    /// Sends the request, and returns its successful response.
    ///
    /// A read is repeated if an election interrupts it. With a `limit`, it is also repeated after
    /// any other temporary failure, until that time has passed.
    ///
    /// - Throws: ``ClientError`` for a refusal, and otherwise a `WiberError`.
    package func send(
        with client: WiberClient,
        repeatingFor limit: Duration? = nil
    ) async throws -> Reply {
        try await perform(with: client) { patient in
            let response: Payload = try await
                (limit.map { JetStream(client, timeout: $0) } ?? patient)
                .request(subject, Payload(payload), isRepeatable: endpoint.isRepeatedByCommands)
            return try decode(response.bytes)
        }
    }

    /// Reads a successful response.
    package func decode(_ response: [UInt8]) throws(ClientError) -> Reply {
        guard let value = try? table.decode(response) else {
            throw .unexpected(String(decoding: response, as: UTF8.self))
        }
        return value
    }

    private func perform<Value>(
        with client: WiberClient,
        _ request: (JetStream) async throws -> Value
    ) async throws -> Value {
        guard client.server.isWiber else {
            throw ClientError.notWiber(address: "\(client.server.address)")
        }
        if JobRequest.needsRelease05(endpoint, payload) { try client.server.requireVersion05() }
        do {
            return try await endpoint.throughElection { try await request(client.patientJetStream) }
        } catch var error as WiberError {
            if let refusal = APIError(error).map(failure) {
                throw refusal.code == .unknown
                    ? ClientError.unavailable(refusal.error)
                    : ClientError.failed(refusal.code, refusal.error)
            }
            if !endpoint.isAdministrative { error.mayBeStored = false }
            throw error
        }
    }

    /// Describes the server's refusal of this request.
    package func failure(_ error: APIError) -> APIFailure {
        // Other errors with this code have their own reason, such as a full quota.
        let isInterrupted = error == .unavailable || error == .outcomeUnknown
        let text =
            switch error.errorCode {
            case .noTopic: "Queue '\(queue)' does not exist. List the queues with `wiber queue ls`."
            case .noConsumer:
                "Topic \(queue) is not a complete queue. Create it with `wiber queue add`. If it is"
                    + " an inert copy, run `\(shell: "wiber topic activate \(queue)")` first."
            case .unknown where isInterrupted && endpoint == .queuePurge:
                "The purge of queue \(queue) has not ended yet, or was interrupted. Repeat it."
            case .unknown where isInterrupted:
                "No leader answered for queue \(queue)."
                    + (endpoint.isAdministrative ? " The change may still take effect." : "")
                    + " Check the nodes with `wiber cluster status`."
            case _: error.text.prefix(1).uppercased() + String(error.text.dropFirst())
            }
        let isRefused = error.status == 409
        return APIFailure(isRefused ? .badState : error.errorCode, text)
    }

    /// Returns the key that a user means with a text.
    static func key(named text: String) throws -> String {
        guard let key = JobIdentity.key(named: text.utf8) else {
            throw ClientError.failed(.badName, "Invalid key: \(JobIdentity.keyRule)")
        }
        return String(decoding: key, as: UTF8.self)
    }

    static func check(token: String, _ noun: String) throws {
        let hasSeparator = token.utf8.contains {
            $0 <= UInt8(ascii: " ") || $0 == UInt8(ascii: ".")
        }
        guard hasSeparator || ["", "*", ">"].contains(token) else { return }
        throw ClientError.failed(
            .badName,
            "Invalid \(noun): use one token of a subject, without dots, spaces or wildcards."
        )
    }
}

extension QueueCall<JobStatus> {
    /// Asks for or changes one job; only `JOB.RESCHEDULE` takes a delay.
    ///
    /// Only `JOB.INFO` takes a wait, in nanoseconds, and only `JOB.CANCEL` skips.
    package static func job(
        _ endpoint: Endpoint,
        _ id: String,
        key: String?,
        in queue: String,
        created: Timestamp? = nil,
        delay: Delay? = nil,
        wait: UInt64 = 0,
        wantsTask: Bool = false,
        skips: Bool = false
    ) throws -> Self {
        var request = JobRequest()
        request.id = id
        request.created = created
        request.delay = delay?.text ?? ""
        request.wait = wait
        request.wantsTask = wantsTask
        request.skips = skips
        return try Self(
            endpoint,
            queue,
            key,
            payload: JobRequest.table.encode(request),
            JobStatus.table
        )
    }

    /// Returns the message of one job; `nil` if the job has ended or is unknown.
    package static func message(
        ofJob id: String,
        key: String?,
        in queue: String,
        created: Timestamp? = nil,
        with client: WiberClient
    ) async throws -> StoredMessage? {
        try await job(.jobGet, id, key: key, in: queue).perform(with: client) {
            try await $0.queue(queue).job(id, key: key.map(Self.key(named:)))
                .message(created: created?.apiText)
                .map(StoredMessage.init)
        }
    }
}

extension QueueCall<JobChanges> {
    /// Cancels or retries one page of the jobs of one key, or of all keys.
    static func page(
        _ endpoint: Endpoint,
        _ request: JobRequest,
        key: String?,
        in queue: String
    ) throws -> Self {
        try Self(endpoint, queue, key, payload: JobRequest.table.encode(request), JobChanges.table)
    }
}

extension QueueCall<Done> {
    /// Pauses a queue until a time, or resumes it if that is `nil`.
    package static func pause(_ queue: String, until end: Timestamp?) throws -> Self {
        let consumer = JobQueue.consumerName.text
        let payload = ConsumerRequest.pause(topic: queue, consumer: consumer, until: end).payload
        return try Self(.consumerPause, queue, consumer, payload: payload, FieldTable(Done(), []))
    }
}

extension QueueCall<KeyReport> {
    /// Asks for the keys that have the largest backlogs, or settings of their own.
    package static func keys(of queue: String) throws -> Self {
        try Self(.consumerKeys, queue, JobQueue.consumerName.text, KeyReport.table)
    }
}

extension QueueCall<JobPage> {
    /// Asks for a page of the jobs of one key, or of all keys.
    package static func jobs(_ query: JobQuery, key: String?, in queue: String) throws -> Self {
        try Self(.jobList, queue, key, payload: JobQuery.table.encode(query), JobPage.table)
    }
}

extension QueueCall<QueueInfo> {
    /// Asks for the counts of a queue.
    package static func info(of queue: String) throws -> Self {
        try Self(.queueInfo, queue, nil, QueueInfo.table)
    }
}

extension QueueCall<WorkerPage> {
    /// Asks for the page of workers after the first `offset`.
    package static func workers(of queue: String, offset: UInt64) throws -> Self {
        var query = WorkerQuery()
        query.offset = offset
        let payload = WorkerQuery.table.encode(query)
        return try Self(.queueWorkers, queue, nil, payload: payload, WorkerPage.table)
    }
}

extension QueueCall<MoveTask> {
    /// Starts a move task, which sends each job back to its source if there is no destination.
    package static func move(
        from queue: String,
        to destination: String?,
        rate: UInt64?,
        id: String?
    ) throws -> Self {
        // The server would take an empty name for all sources, and a rate of 0 for no limit.
        guard destination?.isEmpty != true, (1...MoveRequest.rateMax).contains(rate ?? 1) else {
            throw ClientError.failed(
                .badArguments,
                "Invalid move task: use the name of a queue as the destination, and a rate from 1"
                    + " to \(MoveRequest.rateMax) jobs a second, or omit them."
            )
        }
        var request = MoveRequest()
        request.id = id ?? ""
        request.destination = ByteString(destination ?? "")
        request.rate = rate ?? 0
        let payload = MoveRequest.table.encode(request)
        return try Self(.moveStart, queue, nil, payload: payload, MoveTask.table)
    }

    /// Cancels a move task, or returns it unchanged if it has ended.
    package static func cancelMove(_ id: String, in queue: String) throws -> Self {
        var request = MoveRequest()
        request.id = id
        let payload = MoveRequest.table.encode(request)
        return try Self(.moveCancel, queue, nil, payload: payload, MoveTask.table)
    }
}

extension QueueCall<MoveTasks> {
    /// Asks for the last move tasks of a queue.
    package static func moves(of queue: String) throws -> Self {
        try Self(.moveList, queue, nil, MoveTasks.table)
    }
}

extension QueueCall<QueuePurge> {
    /// Removes the jobs of one key, or of all keys.
    package static func purge(
        key: String?,
        in queue: String,
        _ options: QueuePurgeRequest = QueuePurgeRequest()
    ) throws -> Self {
        let payload = QueuePurgeRequest.table.encode(options)
        return try Self(.queuePurge, queue, key, payload: payload, QueuePurge.table)
    }
}

extension QueueCall<KeyStatus> {
    /// Asks for, pauses, resumes or limits one key; a limit that is `nil` keeps its value.
    package static func key(
        _ endpoint: Endpoint,
        _ key: String,
        in queue: String,
        rate: String? = nil,
        inFlight: String? = nil,
        weight: String? = nil
    ) throws -> Self {
        var request = KeyRequest()
        request.key = try Self.key(named: key)
        request.rate = rate ?? ""
        request.inFlight = inFlight ?? ""
        request.weight = weight ?? ""
        let payload = KeyRequest.table.encode(request)
        return try Self(
            endpoint,
            queue,
            JobQueue.consumerName.text,
            payload: payload,
            KeyStatus.table
        )
    }
}

extension QueueCall<ScheduleInfo> {
    /// Creates, pauses, resumes or deletes a schedule.
    package static func schedule(
        _ endpoint: Endpoint,
        _ name: String,
        in queue: String,
        settings: ScheduleRequest? = nil
    ) throws -> Self {
        let payload = settings.map(ScheduleRequest.table.encode) ?? []
        return try Self(
            endpoint,
            queue,
            name,
            noun: "schedule name",
            payload: payload,
            ScheduleInfo.table
        )
    }
}

extension QueueCall<JobStatus> {
    /// Adds a run of a schedule now.
    package static func run(ofSchedule name: String, in queue: String) throws -> Self {
        try Self(.scheduleRun, queue, name, noun: "schedule name", JobStatus.table)
    }
}

extension QueueCall<SchedulePage> {
    /// Asks for the page of schedules after a position.
    package static func schedules(after position: String, in queue: String) throws -> Self {
        var query = ScheduleQuery()
        query.after = position
        return try Self(
            .scheduleList,
            queue,
            nil,
            payload: ScheduleQuery.table.encode(query),
            SchedulePage.table
        )
    }
}
