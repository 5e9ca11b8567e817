import WiberAuth
import WiberBase
import WiberJSON
import WiberManagementAPI
import WiberOperations

/// The routes that change a consumer's settings or its position, as `wiber consumer` does.
struct ConsumerEditRoutes: Sendable {
    let calls: ClientCalls

    func add(to router: APIRouter) {
        router.respond(to: API.consumers.edit) { call in
            let (topic, consumer) = try call.consumerNames()
            let body = try await call.edit()
            let edit = try Self.edit(body.changes)
            return try await calls.answer { client in
                try await ConsumerClient(client).edit(
                    topic: topic,
                    consumer: consumer,
                    edit,
                    expected: body.expected,
                    isConfirmed: call.isConfirmed
                ) {
                    throw APIFailure.needsConfirmation(
                        to: "let interest retention delete the messages that no filter selects"
                    )
                }
                return Done()
            }
        }
        router.respond(to: API.consumers.planReset) { call in
            let (topic, consumer) = try call.consumerNames()
            let sequence = call.query("sequence").map { UInt64($0) ?? 0 }
            let target = try Self.target(sequence, call.query("time"), call.query("position"))
            // A reader can make no change, so it checks a reset that another user will make.
            let isReader = Caller.current.user?.role == .reader
            return try await calls.answer { client in
                try await ConsumerClient(client)
                    .planReset(topic: topic, consumer: consumer, to: target, isByOther: isReader)
                    .document
            }
        }
        router.respond(to: API.consumers.reset) { call in
            let (topic, consumer) = try call.consumerNames()
            let body = try await call.body()
            let target = try Self.target(body.sequence, body.time, body.position)
            return try await calls.answer { client in
                let server = ConsumerClient(client)
                let plan = try await server.planReset(topic: topic, consumer: consumer, to: target)
                try await server.reset(topic: topic, consumer: consumer, plan)
                return plan.document
            }
        }
    }

    static func edit(_ body: [UInt8]) throws -> ConsumerEdit {
        _ = try ConsumerUpdate(checking: body)
        return try ConsumerEdit(
            JSONObject(body) ?? JSONObject(),
            passing: ["name", "durable_name"]
        )
    }

    private static func target(
        _ sequence: UInt64?,
        _ time: String?,
        _ position: String?
    ) throws -> ConsumerReset.Target {
        switch (sequence, time.map(ConsumerReset.time), position) {
        case (let sequence?, .none, nil): return .sequence(sequence)
        case (nil, .some(.some(let time)), nil): return .time(time)
        case (nil, .none, "first"): return .first
        case (nil, .none, "end"): return .end
        case _:
            throw APIFailure(
                .badArguments,
                "Give one of `sequence` (a whole number), `time` (an age such as 1h, or a time"
                    + " such as 2026-11-23T08:00:00Z) and `position` (first or end)."
            )
        }
    }
}
