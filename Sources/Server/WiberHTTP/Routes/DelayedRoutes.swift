import Hummingbird
import WiberAdminClient
import WiberClient
import WiberNIO

/// The routes that list, cancel and reschedule delayed messages, as in-process clients of the node.
struct DelayedRoutes: Sendable {
    private static let example = #"{"delay":"90s"}, or {"delay":"2030-11-23T08:00:00Z"}"#
    private static let limitMax = 100
    /// How long one operation may wait for a topic, such as one without a leader.
    private static let timeout = Duration.seconds(5)

    private let host: ShardHost
    private let calls = CallLimit(8)

    private struct Reschedule: RequestBody {
        static let keys = ["delay"]
        let delay: String
    }

    init(host: ShardHost) { self.host = host }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/topics/:name/delayed") { request, context in
            let query = request.parameters
            return await withQueue(context) { try await Self.page(of: $0, query) }
        }
        router.delete("/api/topics/:name/delayed/:sequence") { _, context in
            await withQueue(context, isChange: true) { queue in
                let id = try Self.id(in: context)
                try await queue.cancel(id)
                return ["id": id]
            }
        }
        router.post("/api/topics/:name/delayed/:sequence") { request, context in
            try await JetStreamFailure.responding {
                let body = try await AdminRoutes.body(of: request)
                let text = try AdminRoutes.decode(Reschedule.self, body, Self.example).delay
                guard let delay = Delay(parsing: text) else {
                    throw JetStreamFailure(.badRequest, "Invalid delay. \(Delay.rule)")
                }
                return await withQueue(context, isChange: true) { queue in
                    ["id": try await queue.reschedule(try Self.id(in: context), to: delay)]
                }
            }
        }
    }

    private static func page(
        of queue: DelayedMessages,
        _ query: [(name: String, value: String)]
    ) async throws -> [String: Any] {
        func value(_ name: String) -> String? { query.first { $0.name == name }?.value }
        guard let start = UInt64(value("from") ?? "1"), let limit = Int(value("limit") ?? "25"),
            (1...limitMax).contains(limit)
        else {
            throw ClientError.refused(
                "Invalid `limit` or `from`: expected whole numbers, and a limit from 1 to"
                    + " \(limitMax)."
            )
        }
        let found = try await queue.messages(
            from: start,
            limit: limit + 1,
            truncatedTo: DelayedMessage.previewLength
        )
        var fields: [String: Any] = [
            "messages": found.prefix(limit).map(\.fields), "total": try await queue.count(),
        ]
        fields["next"] = found.dropFirst(limit).first?.id
        return fields
    }

    private static func id(in context: BasicRequestContext) throws -> UInt64 {
        guard let id = context.parameters.get("sequence").flatMap({ UInt64($0) }) else {
            throw ClientError.refused("Invalid ID of a delayed message: expected a whole number.")
        }
        return id
    }

    private func withQueue(
        _ context: BasicRequestContext,
        isChange: Bool = false,
        _ body: (DelayedMessages) async throws -> [String: Any]
    ) async -> Response {
        await calls.respond {
            await TopicDataRoutes.attempt(isChange: isChange) {
                try await Caller.current.withClient(of: host) { client in
                    try await JetStream(client, timeout: Self.timeout).topic(context.name).delayed
                        .withRemedies(body)
                }
            }
        }
    }
}
