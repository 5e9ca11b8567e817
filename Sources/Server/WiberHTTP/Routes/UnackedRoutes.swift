import Hummingbird
import WiberBase
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberOperations

/// The routes that list, retry and terminate a consumer's unacknowledged messages.
struct UnackedRoutes: Sendable {
    let api: JetStreamCalls

    func add(to router: APIRouter) {
        router.respond(to: API.consumers.unacked) { .json(try await page($0)) }
        router.on(API.consumers.retry) { call in
            let (topic, consumer) = try call.consumerNames()
            let sequence = try Self.sequence(call["sequence"])
            _ = try await call.body()
            return try await api.change(
                .retry(topic: topic, consumer: consumer, sequence: sequence)
            )
        }
        router.on(API.consumers.terminate) { call in
            let (topic, consumer) = try call.consumerNames()
            let sequence = try Self.sequence(call["sequence"])
            let reason = try await call.body().reason
            return try await api.change(
                .terminate(topic: topic, consumer: consumer, sequence: sequence, reason: reason)
            )
        }
    }

    private func page(_ call: APICall<NoBody>) async throws -> [UInt8] {
        let (topic, consumer) = try call.consumerNames()
        guard let from = UInt64(call.query("from") ?? "0"),
            let limit = UInt64(call.query("limit") ?? "100"),
            (1...UnackedQuery.limitMax).contains(limit)
        else {
            let text =
                "Invalid `from` or `limit`: expected whole numbers, and a limit from 1 to"
                + " \(UnackedQuery.limitMax)."
            throw APIFailure(.badNumber, text)
        }
        var query = UnackedQuery()
        (query.from, query.limit, query.wantsSubjects) = (from, limit, true)
        do {
            return try await api.call(.unacked(topic: topic, consumer: consumer, query)).bytes
        } catch let failure as APIFailure where failure.code == .forbidden {
            // A user who is denied some of the topic's subjects may still see the sequences.
            query.wantsSubjects = false
            return try await api.call(.unacked(topic: topic, consumer: consumer, query)).bytes
        }
    }

    private static func sequence(_ text: String) throws(APIFailure) -> UInt64 {
        guard let sequence = UInt64(text), sequence > 0 else {
            throw APIFailure(.badNumber, "Invalid sequence: expected a whole number from 1.")
        }
        return sequence
    }
}
