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
                try await QueueSetup(client).create(
                    plan.topic.name.text,
                    QueuePlan.settings(in: fields)
                )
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
        add(API.queues.purge, to: router) { call in
            let key = try await call.body().key
            Caller.current.created.withLock { $0 = key }
            return try .purge(key: key, in: call.name)
        }
        router.on(API.queues.pause) { call in
            let end = try await ConsumerRoutes.pauseEnd(call.body())
            return try await reply(to: .pause(call.name, until: end))
        }
        router.on(API.queues.resume) { call in
            _ = try await call.body()
            return try await reply(to: .pause(call.name, until: nil))
        }
        addJobs(to: router)
        addChanges(to: router)
        addSelections(to: router)
        addWorkflows(to: router)
        addWorkflowChanges(to: router)
        for row in API.groups.flatMap(\.rows) {
            guard let endpoint = row.endpoint else { continue }
            router.respond(toRow: row) { try await pass($0, of: row, to: endpoint) }
        }
    }

    private func addJobs(to router: APIRouter) {
        router.respond(to: API.queues.jobs) { call in
            try await respond(to: call) { wantsTasks -> QueueCall<JobPage> in
                var query = try Self.query(call)
                query.wantsTasks = wantsTasks
                return try .jobs(query, key: call.query("key"), in: call.name)
            }
        }
        router.respond(to: API.queues.job) { call in
            let wait: UInt64 = try Self.wait(call)
            return try await respond(to: call) {
                try Self.job(.jobInfo, call, wait: wait, wantsTask: $0)
            }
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
    }

    private func addChanges(to router: APIRouter) {
        add(API.queues.reschedule, to: router) { call in
            let delay = try Delay(checking: await call.body().delay)
            let key = call.query("key")
            Caller.current.created.withLock { $0 = key }
            return try Self.job(.jobReschedule, call, delay: delay)
        }
        add(API.queues.skip, to: router) { call in
            _ = try await call.body()
            let key: String? = call.query("key")
            Caller.current.created.withLock { $0 = key }
            return try Self.job(.jobCancel, call, skips: true)
        }
        let changes = [
            (API.queues.cancel, Endpoint.jobCancel), (API.queues.retry, .jobRetry),
            (API.queues.erase, .jobErase),
        ]
        for (route, endpoint) in changes {
            add(route, to: router) { call in
                _ = try await call.body()
                let key = call.query("key")
                Caller.current.created.withLock { $0 = key }
                return try Self.job(endpoint, call)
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
                Caller.current.created.withLock { $0 = filter.key }
                let state = filter.state.flatMap { JobState(rawValue: $0.rawValue) }
                let jobs = JobSelection(in: call.name, state: state, key: filter.key)
                return try await change(jobs, with: endpoint)
            }
        }
    }

    private func addWorkflows(to router: APIRouter) {
        add(API.workflows.list, to: router) { call in
            var query: JobQuery = JobQuery()
            query.workflows = WorkflowFilter(rawValue: call.query("state") ?? "all")
            guard query.workflows != nil else {
                let text: String = "Invalid `state`: use all, running, stuck, done or canceled."
                throw APIFailure(.badArguments, text)
            }
            query.from = try Self.number("from", call) ?? query.from
            query.limit = try Self.number("limit", call) ?? query.limit
            return try .workflows(query, key: call.query("key"), in: call.name)
        }
        add(API.workflows.info, to: router) { call in
            var request: JobRequest = JobRequest()
            request.workflow = call["workflow"]
            request.wait = try Self.wait(call)
            request.from = try Self.number("from", call) ?? 0
            return try .workflow(request, key: call.query("key"), in: call.name)
        }
        add(API.workflows.results, to: router) { call in
            var request: JobRequest = JobRequest()
            request.workflow = call["workflow"]
            request.step = try Self.number("step", call) ?? 0
            request.from = try Self.number("from", call) ?? 0
            request.limit = try Self.number("limit", call) ?? 0
            return try .results(request, key: call.query("key"), in: call.name)
        }
    }

    private func addWorkflowChanges(to router: APIRouter) {
        let changes: [(Route<EmptyRequest, JobChangeCounts>, Endpoint, skips: Bool)] = [
            (API.workflows.retry, .jobRetry, false), (API.workflows.skip, .jobCancel, true),
            (API.workflows.cancel, .jobCancel, false),
        ]
        for (route, endpoint, skips) in changes {
            router.on(route) { call in
                _ = try await call.body()
                let key: String? = call.query("key")
                Caller.current.created.withLock { $0 = key }
                let jobs: JobSelection = JobSelection(
                    in: call.name,
                    workflow: call["workflow"],
                    key: key,
                    skips: skips
                )
                return try await change(jobs, with: endpoint)
            }
        }
    }

    private func change(
        _ jobs: JobSelection,
        with endpoint: Endpoint
    ) async throws -> JobChangeCounts {
        let total: JobChanges = try await jobs.change(with: endpoint) { try await reply(to: $0) }
        return JobChangeCounts(
            changed: total.changed,
            canceling: total.canceling,
            skipped: total.skipped
        )
    }

    /// Answers a route that only passes a request on.
    private func pass(
        _ call: APICall<NoBody>,
        of row: RouteRow,
        to endpoint: Endpoint
    ) async throws -> Response {
        var body: [UInt8] = []
        if let type = row.request { body = try await call.body(as: type).json }
        let request = try EndpointRequest(
            to: endpoint,
            row,
            body: JSONObject(body) ?? JSONObject(),
            argument: { call[$0] },
            query: call.query
        )
        var reply = try await api.call(request.subject, request.payload, failure: request.failure)
        if !row.keepsType { reply["type"] = nil }
        return .json(reply.bytes)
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
            entry.paused = entry.state?.fields.flag("paused")
        } catch {
            entry.error = "\(error)"
        }
        return entry
    }

    private func document(of name: String, _ links: QueueLinks) async throws -> QueueDocument {
        links.document(of: ByteString(name), info: try await fields(of: .info(of: name)))
    }

    /// Adds a route whose reply is the response to the request that `makeCall` returns.
    private func add<Body, Reply>(
        _ route: Route<Body, Reply>,
        to router: APIRouter,
        _ makeCall: @escaping @Sendable (APICall<Body>) async throws -> QueueCall<Reply>
    ) {
        router.respond(to: route) { .json(try await fields(of: makeCall($0)).bytes) }
    }

    /// Answers a request for statuses; `makeCall` learns whether they get their tasks.
    private func respond<Reply>(
        to call: APICall<NoBody>,
        _ makeCall: (Bool) throws -> QueueCall<Reply>
    ) async throws -> Response {
        try await FrameworkTask.ifPermitted(call.query("task") == "true") {
            Response.json(try await fields(of: makeCall($0)).bytes)
        }
    }

    private func reply<Reply>(to call: QueueCall<Reply>) async throws -> Reply {
        try call.decode(await fields(of: call).bytes)
    }

    /// Returns a response without its `type`; a job's result keeps the bytes that its worker sent.
    private func fields<Reply>(of call: QueueCall<Reply>) async throws -> JSONObject {
        var fields = try await api.call(call.subject, call.payload, failure: call.failure)
        fields["type"] = nil
        return fields
    }

    private static func job<Body>(
        _ endpoint: Endpoint,
        _ call: APICall<Body>,
        delay: Delay? = nil,
        wait: UInt64 = 0,
        wantsTask: Bool = false,
        skips: Bool = false
    ) throws -> QueueCall<JobStatus> {
        try .job(
            endpoint,
            call["id"],
            key: call.query("key"),
            in: call.name,
            created: created(call),
            delay: delay,
            wait: wait,
            wantsTask: wantsTask,
            skips: skips
        )
    }

    /// Returns the query's `wait` in nanoseconds; 0 if it has none.
    private static func wait(_ call: APICall<NoBody>) throws(APIFailure) -> UInt64 {
        guard let wait = DurationText.parse((call.query("wait") ?? "0s").utf8)?.nanoseconds,
            wait <= JobRequest.waitMax
        else {
            throw APIFailure(.badArguments, "Invalid `wait`: use a duration such as 30s, up to 2m.")
        }
        return wait
    }

    private static func number(
        _ name: String,
        _ call: APICall<NoBody>
    ) throws(APIFailure) -> UInt64? {
        guard let text = call.query(name) else { return nil }
        guard let number = UInt64(text) else {
            throw APIFailure(.badNumber, "Invalid `\(name)`: expected a whole number.")
        }
        return number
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
            let text =
                "Invalid `state`: use blocked, delayed, waiting, running, retrying, dead, done or"
                + " canceled."
            throw APIFailure(.badArguments, text)
        }
        query.state = state
        query.from = try number("from", call) ?? query.from
        query.limit = try number("limit", call) ?? query.limit
        return query
    }
}
