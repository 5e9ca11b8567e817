import Foundation
import Hummingbird
import Synchronization
import WiberAdminClient
import WiberAuth
import WiberBase
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberMonitoring
import WiberNIO
import WiberNode
import WiberShardContext

/// The routes that list, create, pause, redrive and delete consumers, through the JetStream API.
struct ConsumerRoutes: Sendable {
    private static let example = #"{"name":"billing","filter_subject":"orders.paid"}"#

    let host: ShardHost
    let api: JetStreamCalls

    private struct Pause: RequestBody {
        static let keys = ["until"]
        let until: String?
    }
    private struct Resume: RequestBody { static let keys: [String] = [] }

    /// The settings of a consumer, which only the API reads in full.
    private struct Settings: RequestBody {
        static let keys = ConsumerConfiguration.fieldNames
        let name: String
    }

    func add(to router: Router<BasicRequestContext>) {
        route(router, .get, "/api/consumers") { request, _ in
            let listing = try Self.listing(request)
            let search = String(request.uri.queryParameters["search"] ?? "")
            let permissions = Caller.current.user?.permissions ?? Permissions()
            let account = Caller.current.account
            let topics = try await host.inspect { $0.reports.consumerCounts(in: account) }
                .filter { permissions.mayPublish(to: "$JS.API.CONSUMER.LIST.\($0.topic)") }
                .filter { search.isEmpty || $0.topic.utf8.firstRange(of: search.utf8) != nil }
                .sorted { $0.topic < $1.topic }
            return .json(try await listing.json(of: topics, api))
        }
        route(router, .get, "/api/topics/:name/consumers") { request, context in
            .json(try await Self.listing(request).json(ofTopic: Self.topic(context), api))
        }
        route(router, .get, "/api/topics/:name/consumers/:consumer") { _, context in
            let (topic, consumer) = try Self.names(context)
            return .json(try await api.call(.info(topic: topic, consumer: consumer)).bytes)
        }
        route(router, .get, "/api/topics/:name/consumers/:consumer/keys") { _, context in
            let (topic, consumer) = try Self.names(context)
            let request = ConsumerRequest(.consumerKeys, topic: topic, consumer: consumer)
            return .json(try await api.call(request).bytes)
        }
        change(router, .post, "/api/topics/:name/consumers") { request, context in
            try Self.creation(try await AdminRoutes.body(of: request), topic: Self.topic(context))
        }
        change(router, .delete, "/api/topics/:name/consumers/:consumer") { _, context in
            let (topic, consumer) = try Self.names(context)
            return ConsumerRequest(.consumerDelete, topic: topic, consumer: consumer)
        }
        change(router, .post, "/api/topics/:name/consumers/:consumer/pause") { request, context in
            let (topic, consumer) = try Self.names(context)
            let end = try Self.pauseEnd(try await AdminRoutes.body(of: request))
            return .pause(topic: topic, consumer: consumer, until: end)
        }
        change(router, .post, "/api/topics/:name/consumers/:consumer/resume") { request, context in
            let (topic, consumer) = try Self.names(context)
            _ = try AdminRoutes.decode(Resume.self, try await AdminRoutes.body(of: request), "{}")
            return .pause(topic: topic, consumer: consumer, until: nil)
        }
        route(router, .post, "/api/topics/:name/consumers/:consumer/redrive") { request, context in
            let (topic, consumer) = try Self.names(context)
            let body = try await AdminRoutes.body(of: request)
            let call = try AdminRoutes.decode(RedriveCall.self, body, RedriveCall.example)
            return .json(try await call.perform(topic: topic, consumer: consumer, api))
        }
    }

    private func route(
        _ router: Router<BasicRequestContext>,
        _ method: HTTPRequest.Method,
        _ path: RouterPath,
        _ answer: @escaping @Sendable (Request, BasicRequestContext) async throws -> Response
    ) {
        router.on(path, method: method) { request, context in
            try await JetStreamFailure.responding { try await answer(request, context) }
        }
    }

    private func change(
        _ router: Router<BasicRequestContext>,
        _ method: HTTPRequest.Method,
        _ path: RouterPath,
        _ read: @escaping @Sendable (Request, BasicRequestContext) async throws -> ConsumerRequest
    ) {
        route(router, method, path) { request, context in
            _ = try await api.call(try await read(request, context))
            return AdminRoutes.response(.done)
        }
    }

    // MARK: Reading requests

    private static func listing(_ request: Request) throws -> ConsumerListing {
        let parameters = request.uri.queryParameters
        return try ConsumerListing(offset: parameters["offset"], limit: parameters["limit"])
    }

    private static func topic(_ context: BasicRequestContext) throws -> String {
        try checked(context.name, "topic")
    }

    static func names(_ context: BasicRequestContext) throws -> (String, String) {
        let part = context.parameters.get("consumer") ?? ""
        return (try topic(context), try checked(part.removingPercentEncoding ?? part, "consumer"))
    }

    private static func checked(_ name: String, _ noun: String) throws -> String {
        guard TopicConfiguration.isValidName(name.utf8) else {
            throw JetStreamFailure(.badRequest, "Invalid \(noun) name: \(ConsumerRequest.nameRule)")
        }
        return name
    }

    private static func pauseEnd(_ body: Data) throws -> Timestamp {
        let example = #"{"until":"15m"}, {"until":"2030-01-31T08:00:00Z"}, or {} until resumed"#
        guard let text = try AdminRoutes.decode(Pause.self, body, example).until else {
            return .endOfLongestPause
        }
        guard let end = ConsumerRequest.pauseEnd(text) else {
            let text = "`until` must be a duration or a future time. Example: \(example)"
            throw JetStreamFailure(.badRequest, text)
        }
        return end
    }

    /// Wraps the settings in a create request, for a durable consumer with explicit acks.
    static func creation(_ body: Data, topic: String) throws -> ConsumerRequest {
        let name = try checked(AdminRoutes.decode(Settings.self, body, example).name, "consumer")
        Caller.current.created.withLock { $0 = name }
        guard let settings = EncodedObject(Array(body)) else {
            throw JetStreamFailure(.badRequest, "Invalid request body. Example: \(example)")
        }
        var json = JSONWriter()
        json.object { json in
            json.field("stream_name", topic)
            json.field("action", "create")
            json.object("config") { json in
                if settings["durable_name"] == nil { json.field("durable_name", name) }
                if settings["ack_policy"] == nil { json.field("ack_policy", "explicit") }
                for (name, value) in settings.fields {
                    json.key(name)
                    json.rawValue(value)
                }
            }
        }
        return ConsumerRequest(.consumerCreate, topic: topic, consumer: name, payload: json.bytes)
    }
}
