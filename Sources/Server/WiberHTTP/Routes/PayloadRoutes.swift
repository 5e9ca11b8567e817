import Foundation
import Hummingbird
import WiberBase
import WiberClient
import WiberManagementAPI
import WiberNIO
import WiberOperations

/// The routes that return a message's payload or a key's value as a file.
///
/// They never redirect, because a browser has no session on another node.
struct PayloadRoutes: Sendable {
    private let host: ShardHost
    private let calls = CallLimit(4)

    init(host: ShardHost) { self.host = host }

    func add(to router: APIRouter) {
        router.respond(to: API.messages.payload) { call in
            let sequence = try call.sequence()
            return try await host.withTopic(call.name) { json in
                try await calls.respond {
                    guard let payload = try await payload(at: sequence, ofTopic: json) else {
                        throw APIFailure(.noMessage, "The topic has no message \(sequence).")
                    }
                    return .attachment(named: "\(call.name)-\(sequence).bin", payload)
                }
            }
        }
        router.respond(to: API.buckets.value) { call in
            let text = call.query("revision")
            let revision = text.flatMap { UInt64($0) }
            guard text == nil || revision != nil else {
                throw APIFailure(.badNumber, "Invalid `revision`: expected a whole number.")
            }
            return try await calls.respond {
                let entry = try await Caller.current.withClient(of: host) { client in
                    let store = try client.jetStream.keyValueStore(call.name)
                    return try await store.bucket.withRemedies {
                        try await store.require(call["key"], revision: revision)
                    }
                }
                return .attachment(named: call["key"] + ".bin", entry.value.bytes)
            }
        }
    }

    /// Reads as `/history` does, so a user can download every message that it can browse.
    private func payload(at sequence: UInt64, ofTopic json: [UInt8]) async throws -> [UInt8]? {
        let query = try HistoryQuery([("from", "\(sequence)"), ("limit", "1")])
        return try await query.read(topic: json, on: host) { page in
            page.messages.first { $0.sequence == sequence }?.payload
        }
    }
}
