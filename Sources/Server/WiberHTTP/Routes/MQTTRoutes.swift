import Hummingbird
import WiberNIO
import WiberShardContext

/// The routes that list and remove the MQTT sessions of the caller's account.
struct MQTTRoutes: Sendable {
    private static let limitMax = 500

    private let host: ShardHost
    private let calls = CallLimit(16)

    init(host: ShardHost) { self.host = host }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/mqtt/sessions") { request, _ in
            let query = request.parameters
            func value(_ name: String) -> String? { query.first { $0.name == name }?.value }
            guard let start = Int64(value("from") ?? "1"), start >= 0,
                let limit = Int(value("limit") ?? "100"), (1...Self.limitMax).contains(limit)
            else {
                return Response.error(
                    .badRequest,
                    "Invalid `limit` or `from`: expected whole numbers, and a limit from 1 to"
                        + " \(Self.limitMax)."
                )
            }
            let prefix = Array((value("prefix") ?? "").utf8)
            return try await perform(
                .listSessions(prefix: prefix, from: UInt64(max(1, start)), limit: limit)
            )
        }
        router.delete("/api/mqtt/sessions/:id") { _, context in
            // The ID becomes part of a subject, which must not have a wildcard.
            guard let id = context.parameters.get("id"), id.utf8.count == 32,
                id.utf8.allSatisfy("0123456789abcdef".utf8.contains)
            else {
                return Response.error(
                    .badRequest,
                    "Invalid session ID. Use the `id` from GET /api/mqtt/sessions, not the client ID."
                )
            }
            return try await perform(.removeSession(id: id))
        }
    }

    private func perform(_ command: MQTTCommand) async throws -> Response {
        try await calls.respond {
            AdminRoutes.response(try await host.administerForCaller(.mqtt(command)))
        }
    }
}
