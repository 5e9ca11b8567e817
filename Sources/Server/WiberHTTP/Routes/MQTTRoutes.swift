import Hummingbird
import WiberBase
import WiberManagementAPI
import WiberNIO
import WiberShardContext

/// The routes that list and remove the MQTT sessions of the caller's account.
struct MQTTRoutes: Sendable {
    private static let limitMax = 500

    private let host: ShardHost
    private let calls = CallLimit(16)

    init(host: ShardHost) { self.host = host }

    func add(to router: APIRouter) {
        router.respond(to: API.cluster.mqttSessions) { call in
            guard let start = Int64(call.query("from") ?? "1"), start >= 0,
                let limit = Int(call.query("limit") ?? "100"), (1...Self.limitMax).contains(limit)
            else {
                throw APIFailure(
                    .badNumber,
                    "Invalid `limit` or `from`: expected whole numbers, and a limit from 1 to"
                        + " \(Self.limitMax)."
                )
            }
            let prefix = Array((call.query("prefix") ?? "").utf8)
            let offline = call.query("offline") ?? "false"
            guard let isOfflineOnly = Bool(offline) else {
                throw APIFailure(.badArguments, "Invalid `offline`: expected true or false.")
            }
            return try await perform(
                .listSessions(
                    prefix: prefix,
                    from: UInt64(max(1, start)),
                    limit: limit,
                    isOfflineOnly: isOfflineOnly
                )
            )
        }
        router.respond(to: API.cluster.removeMQTTSession) { call in
            let id = call["id"]
            // The ID becomes part of a subject, which must not have a wildcard.
            guard id.utf8.count == 32,
                id.utf8.allSatisfy("0123456789abcdef".utf8.contains)
            else {
                throw APIFailure(
                    .badName,
                    "Invalid session ID. Use the `id` from GET /api/mqtt/sessions, not the client ID."
                )
            }
            return try await perform(.removeSession(id: id))
        }
    }

    private func perform(_ command: MQTTCommand) async throws -> Response {
        try await calls.respond {
            let outcome = try await host.administerForCaller(.mqtt(command))
            // A missing session has the status 404 for a removal too.
            do throws(APIFailure) { return try outcome.response() } catch { return .failure(error) }
        }
    }
}
