import Hummingbird
import Synchronization
import WiberAuth
import WiberBase
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberMonitoring
import WiberNIO
import WiberNode
import WiberOperations
import WiberShardContext

/// The routes that list, create, pause, redrive and delete consumers, through the JetStream API.
struct ConsumerRoutes: Sendable {
    let host: ShardHost
    let api: JetStreamCalls

    func add(to router: APIRouter) {
        router.on(API.index.consumerSettings) { _ in ConsumerSettingRow.all }
        router.respond(to: API.consumers.listAll) { call in
            let listing = try Self.listing(call)
            let search = call.query("search") ?? ""
            let permissions = Caller.current.user?.permissions ?? Permissions()
            let account = Caller.current.account
            let topics = try await host.scan { $0.consumerCounts(in: account) }
                .filter { permissions.mayPublish(to: Endpoint.consumerList.subject($0.topic)) }
                .filter { search.isEmpty || $0.topic.utf8.firstRange(of: search.utf8) != nil }
                .sorted { $0.topic < $1.topic }
            let page = try await listing.page(of: topics, api)
            return .page(page.json, total: page.total)
        }
        router.respond(to: API.consumers.list) { call in
            let page = try await Self.listing(call).page(
                ofTopic: Self.checked(call.name, "topic"),
                api
            )
            return .page(page.json, total: page.total)
        }
        router.respond(to: API.consumers.info) { call in
            let (topic, consumer) = try call.consumerNames()
            return .json(try await api.call(.info(topic: topic, consumer: consumer)).bytes)
        }
        router.respond(to: API.consumers.keys) { call in
            let (topic, consumer) = try call.consumerNames()
            let request = ConsumerRequest(.consumerKeys, topic: topic, consumer: consumer)
            return .json(try await api.call(request).bytes)
        }
        router.on(API.consumers.create) { call in
            let body = try await call.bytes()
            return try await api.change(
                Self.creation(body, topic: Self.checked(call.name, "topic"))
            )
        }
        router.on(API.consumers.delete) { call in
            let (topic, consumer) = try call.consumerNames()
            return try await api.change(.init(.consumerDelete, topic: topic, consumer: consumer))
        }
        router.on(API.consumers.pause) { call in
            let (topic, consumer) = try call.consumerNames()
            let end = try await Self.pauseEnd(call.body())
            return try await api.change(.pause(topic: topic, consumer: consumer, until: end))
        }
        router.on(API.consumers.resume) { call in
            let (topic, consumer) = try call.consumerNames()
            _ = try await call.body()
            return try await api.change(.pause(topic: topic, consumer: consumer, until: nil))
        }
        router.on(API.consumers.redrive) { call in
            let (topic, consumer) = try call.consumerNames()
            return try await call.body().perform(topic: topic, consumer: consumer, api)
        }
    }

    // MARK: Reading requests

    private static func listing(_ call: APICall<NoBody>) throws -> ConsumerListing {
        try ConsumerListing(offset: call.query("offset"), limit: call.query("limit"))
    }

    static func checked(_ name: String, _ noun: String) throws -> String {
        guard TopicConfiguration.isValidName(name.utf8) else {
            throw APIFailure(.badName, "Invalid \(noun) name: \(ConsumerRequest.nameRule)")
        }
        return name
    }

    static func pauseEnd(_ body: PauseRequest) throws -> Timestamp {
        let example = #"{"until":"15m"}, {"until":"2030-01-31T08:00:00Z"}, or {} until resumed"#
        guard let text = body.until else {
            return .endOfLongestPause
        }
        guard let end = ConsumerRequest.pauseEnd(text) else {
            let text = "`until` must be a duration or a future time. Example: \(example)"
            throw APIFailure(.badTime, text)
        }
        return end
    }

    /// Wraps the settings in a create request, for a durable consumer with explicit acks.
    static func creation(_ body: [UInt8], topic: String) throws -> ConsumerRequest {
        _ = try ConsumerCreation(checking: body)
        guard let settings = JSONObject(body),
            let name = try settings.text("name").map({ try checked($0, "consumer") })
        else {
            throw APIFailure(
                .badArguments,
                "Invalid request body. Example: \(ConsumerCreation.example)"
            )
        }
        Caller.current.created.withLock { $0 = name }
        let others = ["name", "durable_name", "pause_until", "direct", "sourcing"]
        return try ConsumerEdit(settings, passing: others).creation(topic: topic, consumer: name)
    }
}

extension APICall {
    /// The path's topic and consumer, which are safe to put into a subject.
    func consumerNames() throws -> (topic: String, consumer: String) {
        try (
            ConsumerRoutes.checked(name, "topic"),
            ConsumerRoutes.checked(self["consumer"], "consumer")
        )
    }
}
