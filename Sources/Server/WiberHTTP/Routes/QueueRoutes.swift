import Hummingbird
import Synchronization
import WiberAuth
import WiberBase
import WiberClient
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberOperations

/// The routes for job queues, which send requests to the JetStream API as the caller.
struct QueueRoutes: Sendable {
    /// The most queues on one page, each of which takes a request.
    private static let pageMax = 256
    /// The time after which a listing asks no further leaders.
    private static let listingTimeMax = Duration.seconds(5)

    private let host: ShardHost
    private let api: JetStreamCalls
    private let clients: ClientCalls
    private let listings = CallLimit(8)

    init(host: ShardHost, api: JetStreamCalls, clients: ClientCalls) {
        self.host = host
        self.api = api
        self.clients = clients
    }

    func add(to router: APIRouter) {
        router.respond(to: API.queues.list) { call in
            try await listings.respond { try await list(call.page().prefix(Self.pageMax)) }
        }
        router.on(API.queues.info) { try await document(of: $0.name, QueueLinks(on: host)) }
        router.respond(to: API.queues.create) { call in
            let fields = try await call.body().fields
            let plan = try Self.plan(fields)
            Caller.current.created.withLock { $0 = plan.topic.name.text }
            return try await clients.answer { client in
                try await QueueSetup(client).add(plan, given: QueuePlan.settings(in: fields))
                return Done()
            }
        }
        router.respond(to: API.queues.delete) { call in
            let name = try ConsumerRoutes.checked(call.name, "queue")
            return try await clients.answer { client in
                try await QueueSetup(client).remove(name)
                return Done()
            }
        }
        router.on(API.queues.purge) { call in
            let key = try await call.body().key
            Caller.current.created.withLock { $0 = key }
            return try await send(.purge(key: key, in: call.name))
        }
        router.on(API.queues.pause) { call in
            let end = try await ConsumerRoutes.pauseEnd(call.body())
            return try await reply(to: .pause(call.name, until: end))
        }
        router.on(API.queues.resume) { call in
            _ = try await call.body()
            return try await reply(to: .pause(call.name, until: nil))
        }
        router.on(API.queues.workers) { call in
            guard let offset = UInt64(call.query("offset") ?? "0") else {
                throw APIFailure(.badNumber, "Invalid `offset`: expected a whole number.")
            }
            return try await send(.workers(of: call.name, offset: offset))
        }
        addJobs(to: router)
        addSelections(to: router)
        addMoves(to: router)
        addKeys(to: router)
        addSchedules(to: router)
    }

    private func addJobs(to router: APIRouter) {
        router.on(API.queues.jobs) { call in
            try await send(.jobs(Self.query(call), key: call.query("key"), in: call.name))
        }
        router.respond(to: API.queues.job) { call in
            guard let wait = DurationText.parse((call.query("wait") ?? "0s").utf8)?.nanoseconds,
                wait <= JobRequest.waitMax
            else {
                throw APIFailure(
                    .badArguments,
                    "Invalid `wait`: use a duration such as 30s, up to 2m."
                )
            }
            return try await status(Self.job(.jobInfo, call, wait: wait))
        }
        router.respond(to: API.queues.message) { call in
            let (id, key, created) = (call["id"], call.query("key"), try Self.created(call))
            return try await clients.answer { client in
                guard
                    let message = try await QueueCall.message(
                        ofJob: id,
                        key: key,
                        in: call.name,
                        created: created,
                        with: client
                    )
                else {
                    throw APIFailure(
                        .notFound,
                        "The queue stores no job with this ID and key. A job's payload is deleted"
                            + " when the job is done or canceled."
                    )
                }
                return message
            }
        }
        router.on(API.queues.reschedule) { call in
            let delay = try Delay(checking: await call.body().delay)
            let key = call.query("key")
            Caller.current.created.withLock { $0 = key }
            return try await send(Self.job(.jobReschedule, call, delay: delay))
        }
        let changes = [
            (API.queues.cancel, Endpoint.jobCancel), (API.queues.retry, .jobRetry),
            (API.queues.erase, .jobErase),
        ]
        for (route, endpoint) in changes {
            router.respond(to: route) { call in
                _ = try await call.body()
                let key = call.query("key")
                Caller.current.created.withLock { $0 = key }
                return try await status(Self.job(endpoint, call))
            }
        }
    }

    private func addSelections(to router: APIRouter) {
        let changes = [
            (API.queues.cancelMany, Endpoint.jobCancel), (API.queues.retryMany, .jobRetry),
        ]
        for (route, endpoint) in changes {
            router.on(route) { call in
                let filter = try await call.body()
                // An ignored key would change the jobs of all keys.
                guard call.request.uri.query?.isEmpty != false else {
                    let text =
                        "Put the state and the key in the body. Example: \(JobFilter.example)"
                    throw APIFailure(.badArguments, text)
                }
                guard filter.state != nil || filter.key != nil else {
                    let text = "Give a state, a key or both. Example: \(JobFilter.example)"
                    throw APIFailure(.badArguments, text)
                }
                Caller.current.created.withLock { $0 = filter.key }
                let state = filter.state.flatMap { JobState(rawValue: $0.rawValue) }
                let total = try await JobSelection(in: call.name, state: state, key: filter.key)
                    .change(with: endpoint) { try await reply(to: $0) }
                return JobChangeCounts(
                    changed: total.changed,
                    canceling: total.canceling,
                    skipped: total.skipped
                )
            }
        }
    }

    private func addMoves(to router: APIRouter) {
        router.on(API.queues.moves) { try await send(.moves(of: $0.name)) }
        router.on(API.queues.startMove) { call in
            let new = try await call.body()
            // An ignored destination would send the jobs to their sources.
            guard call.request.uri.query?.isEmpty != false else {
                let text = "Put the task's settings in the body. Example: \(NewMoveTask.example)"
                throw APIFailure(.badArguments, text)
            }
            return try await send(
                .move(from: call.name, to: new.destination, rate: new.rate, id: new.id)
            )
        }
        router.on(API.queues.cancelMove) { call in
            _ = try await call.body()
            return try await send(.cancelMove(call["id"], in: call.name))
        }
    }

    private func addKeys(to router: APIRouter) {
        router.respond(to: API.queues.keys) { .json(try await bytes(of: .keys(of: $0.name))) }
        router.on(API.queues.keyInfo) { try await send(.key(.keyInfo, $0["key"], in: $0.name)) }
        let changes = [
            (API.queues.pauseKey, Endpoint.keyPause), (API.queues.resumeKey, .keyResume),
        ]
        for (route, endpoint) in changes {
            router.on(route) { call in
                _ = try await call.body()
                return try await send(.key(endpoint, call["key"], in: call.name))
            }
        }
        router.on(API.queues.limitKey) { call in
            let new = try await call.body()
            return try await send(
                .key(
                    .keyLimit,
                    call["key"],
                    in: call.name,
                    rate: new.rate,
                    inFlight: new.inFlight,
                    weight: new.weight
                )
            )
        }
    }

    private func addSchedules(to router: APIRouter) {
        router.on(API.schedules.list) { call in
            try await send(.schedules(after: call.query("after") ?? "", in: call.name))
        }
        router.on(API.schedules.set) { call in
            let body = try await call.body()
            var settings = ScheduleRequest()
            settings.cron = body.cron
            settings.subject = body.subject
            settings.zone = body.zone ?? ""
            settings.payload = body.payload ?? ""
            settings.missed = body.missed ?? ""
            settings.overlap = body.overlap ?? ""
            return try await send(
                .schedule(.scheduleCreate, call["schedule"], in: call.name, settings: settings)
            )
        }
        let changes = [
            (API.schedules.pause, Endpoint.schedulePause),
            (API.schedules.resume, .scheduleResume),
        ]
        for (route, endpoint) in changes {
            router.on(route) { call in
                _ = try await call.body()
                return try await send(.schedule(endpoint, call["schedule"], in: call.name))
            }
        }
        router.on(API.schedules.delete) { call in
            try await send(.schedule(.scheduleDelete, call["schedule"], in: call.name))
        }
    }

    private func list(_ range: Range<Int>) async throws -> Response {
        let permissions = Caller.current.user?.permissions ?? Permissions()
        let account = Caller.current.account
        let names = try await host.scan { $0.queueNames(in: account) }
            .filter { permissions.mayPublish(to: Endpoint.queueInfo.subject($0)) }.sorted()
        let links = try await QueueLinks(on: host)
        let deadline = ContinuousClock.now + Self.listingTimeMax
        var entries = await withTaskGroup(of: QueueEntry.self) { group in
            var entries: [QueueEntry] = []
            for (index, name) in names[range.clamped(to: names.indices)].enumerated() {
                if index >= JetStreamCalls.requestsMax, let done = await group.next() {
                    entries.append(done)
                }
                group.addTask { await entry(of: name.text, links, before: deadline) }
            }
            for await done in group { entries.append(done) }
            return entries
        }
        entries.sort { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) }
        return .page(QueueList(queues: entries, total: names.count).json, total: names.count)
    }

    private func entry(
        of name: String,
        _ links: QueueLinks,
        before deadline: ContinuousClock.Instant
    ) async -> QueueEntry {
        var entry = QueueEntry(name: name)
        do {
            guard .now < deadline else {
                throw APIFailure(.unknown, "The list took too long, so this queue was not asked.")
            }
            entry.state = try await document(of: name, links)
            let topic = TopicName(name, in: Caller.current.account)
            if let json = try await host.inspect({ $0.topicJSON(topic) }) {
                let report = JSONObject(json)
                entry.bytes = report?.number("bytes")
                entry.diskBytes = report?.object("disk")?.number("total_bytes")
            }
            entry.paused = entry.state?.paused
        } catch {
            entry.error = "\(error)"
        }
        return entry
    }

    private func document(of name: String, _ links: QueueLinks) async throws -> QueueDocument {
        var document: QueueDocument = try await send(.info(of: name))
        links.add(to: &document, of: ByteString(name))
        return document
    }

    private func send<Wire, Reply: Document>(_ call: QueueCall<Wire>) async throws -> Reply {
        try Reply(json: await bytes(of: call))
    }

    /// Responds with a job's status, whose result keeps the bytes that its worker has sent.
    private func status(_ call: QueueCall<JobStatus>) async throws -> Response {
        .json(JobStatus.table.encode(try await reply(to: call)))
    }

    private func reply<Reply>(to call: QueueCall<Reply>) async throws -> Reply {
        try call.decode(await bytes(of: call))
    }

    private func bytes<Wire>(of call: QueueCall<Wire>) async throws -> [UInt8] {
        try await api.call(call.subject, call.payload, failure: call.failure).bytes
    }

    private static func job<Body>(
        _ endpoint: Endpoint,
        _ call: APICall<Body>,
        delay: Delay? = nil,
        wait: UInt64 = 0
    ) throws -> QueueCall<JobStatus> {
        try .job(
            endpoint,
            call["id"],
            key: call.query("key"),
            in: call.name,
            created: created(call),
            delay: delay,
            wait: wait
        )
    }

    private static func created<Body>(_ call: APICall<Body>) throws(APIFailure) -> Timestamp? {
        guard let text = call.query("created") else { return nil }
        guard let time = Timestamp(rfc3339: text) else {
            throw APIFailure(.badArguments, "Invalid `created`: copy it from the job's status.")
        }
        return time
    }

    private static func plan(_ body: JSONObject) throws(APIFailure) -> QueuePlan {
        do {
            return try QueuePlan(body.text("name") ?? "", QueuePlan.settings(in: body))
        } catch {
            throw APIFailure(.badArguments, error.text)
        }
    }

    private static func query(_ call: APICall<NoBody>) throws(APIFailure) -> JobQuery {
        var query = JobQuery()
        guard let state = JobState(rawValue: call.query("state") ?? query.state.rawValue) else {
            let text = "Invalid `state`: use delayed, waiting, running, retrying or dead."
            throw APIFailure(.badArguments, text)
        }
        guard let from = UInt64(call.query("from") ?? "0"),
            let limit = UInt64(call.query("limit") ?? "\(query.limit)")
        else { throw APIFailure(.badNumber, "Invalid `from` or `limit`: expected whole numbers.") }
        query.state = state
        query.from = from
        query.limit = limit
        return query
    }
}
