import Foundation
import Hummingbird
import WiberAdminClient
import WiberClient
import WiberNIO

/// The routes that return a message's payload or a key's value as a file.
///
/// They never redirect, because a browser has no session on another node.
struct PayloadRoutes: Sendable {
    private let host: ShardHost
    private let calls = CallLimit(4)

    init(host: ShardHost) { self.host = host }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/topics/:name/messages/:sequence/payload") { _, context in
            guard let sequence = context.parameters.get("sequence").flatMap({ UInt64($0) }) else {
                return Response.error(
                    .badRequest,
                    "Invalid sequence number: expected a whole number."
                )
            }
            return try await host.withTopic(context.name) { json in
                await respond {
                    guard let payload = try await payload(at: sequence, ofTopic: json) else {
                        return .error(.notFound, "The topic has no message \(sequence).")
                    }
                    return .attachment(named: "\(context.name)-\(sequence).bin", payload)
                }
            }
        }
        router.get("/api/kv/:name/:key/value") { request, context in
            let text = request.uri.queryParameters["revision"]
            let revision = text.flatMap { UInt64($0) }
            guard text == nil || revision != nil else {
                return Response.error(.badRequest, "Invalid `revision`: expected a whole number.")
            }
            let part = context.parameters.get("key") ?? ""
            let key = part.removingPercentEncoding ?? part
            return await respond {
                let entry = try await Caller.current.withClient(of: host) { client in
                    let store = try client.jetStream.keyValueStore(context.name)
                    return try await store.bucket.withRemedies {
                        try await store.require(key, revision: revision)
                    }
                }
                return .attachment(named: key + ".bin", entry.value.bytes)
            }
        }
    }

    private func respond(_ body: () async throws -> Response) async -> Response {
        await calls.respond { await Response.reporting(body) }
    }

    /// Reads as `/history` does, so a user can download every message that it can browse.
    private func payload(at sequence: UInt64, ofTopic json: [UInt8]) async throws -> [UInt8]? {
        let query = try HistoryQuery([("from", "\(sequence)"), ("limit", "1")])
        return try await query.read(topic: json, on: host) { page in
            page.messages.first { $0.sequence == sequence }?.payload
        }
    }
}
