import Foundation
import Hummingbird
import WiberAdminClient
import WiberConsumer
import WiberJetStream

/// The routes that change a consumer's settings or its position, as `wiber consumer` does.
struct ConsumerEditRoutes: Sendable {
    private static let path = "/api/topics/:name/consumers/:consumer"
    private static let resetPath = "/api/topics/:name/consumers/:consumer/reset"

    let calls: ClientCalls

    private struct Position: RequestBody {
        static let keys = ["sequence", "time", "position"]
        static let example =
            #"{"sequence":1000}, {"time":"1h"}, {"position":"first"} or {"position":"end"}"#

        let sequence: UInt64?
        let time, position: String?

        func target() throws -> ConsumerReset.Target {
            switch (sequence, time.map(ConsumerReset.time), position) {
            case (let sequence?, .none, nil): return .sequence(sequence)
            case (nil, .some(.some(let time)), nil): return .time(time)
            case (nil, .none, "first"): return .first
            case (nil, .none, "end"): return .end
            case _:
                throw JetStreamFailure(
                    .badRequest,
                    "Give one of `sequence` (a whole number), `time` (an age such as 1h, or a time"
                        + " such as 2026-11-23T08:00:00Z) and `position` (first or end)."
                )
            }
        }
    }

    func add(to router: Router<BasicRequestContext>) {
        router.checked(.patch, Self.path) { request, context in
            let (topic, consumer) = try ConsumerRoutes.names(context)
            let edit = try Self.edit(try await AdminRoutes.body(of: request))
            return await calls.respond { client in
                try await ConsumerClient(client).edit(topic: topic, consumer: consumer, edit)
                return ClientCalls.done
            }
        }
        router.checked(.get, Self.resetPath) { request, context in
            let (topic, consumer) = try ConsumerRoutes.names(context)
            let query = request.uri.queryParameters
            let target = try Position(
                sequence: query["sequence"].map { UInt64($0) ?? 0 },
                time: query["time"].map { String($0) },
                position: query["position"].map { String($0) }
            ).target()
            return await calls.respond(isChange: false) { client in
                try await ConsumerClient(client).planReset(
                    topic: topic,
                    consumer: consumer,
                    to: target
                ).fields
            }
        }
        router.checked(.post, Self.resetPath) { request, context in
            let (topic, consumer) = try ConsumerRoutes.names(context)
            let body = try await AdminRoutes.body(of: request)
            let target = try AdminRoutes.decode(Position.self, body, Position.example).target()
            return await calls.respond { client in
                let server = ConsumerClient(client)
                let plan = try await server.planReset(topic: topic, consumer: consumer, to: target)
                try await server.reset(topic: topic, consumer: consumer, plan)
                return plan.fields
            }
        }
    }

    private static func edit(_ body: Data) throws -> ConsumerEdit {
        let example = #"Example: {"ack_wait":60000000000,"max_deliver":null}"#
        guard let object = EncodedObject(Array(body)) else {
            throw JetStreamFailure(.badRequest, "Invalid request body. \(example)")
        }
        // The API would ignore these three.
        let known = Set(ConsumerConfiguration.fieldNames).subtracting([
            "pause_until", "direct", "sourcing",
        ])
        let changes = JSONFields(object)
        if let name = changes.names.first(where: { !known.contains($0) }) {
            throw JetStreamFailure(.badRequest, "Unknown field \"\(name)\". \(example)")
        }
        return ConsumerEdit(changes)
    }
}
