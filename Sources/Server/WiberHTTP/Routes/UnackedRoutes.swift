import Foundation
import Hummingbird
import WiberAdminClient
import WiberJetStream
import WiberShardContext

/// The routes that list, retry and terminate a consumer's unacknowledged messages.
struct UnackedRoutes: Sendable {
    private static let path = "/api/topics/:name/consumers/:consumer/unacked"

    let api: JetStreamCalls

    private struct Retry: RequestBody { static let keys: [String] = [] }
    private struct Termination: RequestBody {
        static let keys = ["reason"]
        let reason: String?
    }

    func add(to router: Router<BasicRequestContext>) {
        router.get(RouterPath(Self.path)) { request, context in
            try await JetStreamFailure.responding { .json(try await page(request, context)) }
        }
        change(router, "retry") { topic, consumer, sequence, body in
            _ = try AdminRoutes.decode(Retry.self, body, "{}")
            return .retry(topic: topic, consumer: consumer, sequence: sequence)
        }
        change(router, "terminate") { topic, consumer, sequence, body in
            let example = #"{} or {"reason":"invalid order"}"#
            let reason = try AdminRoutes.decode(Termination.self, body, example).reason
            return .terminate(topic: topic, consumer: consumer, sequence: sequence, reason: reason)
        }
    }

    private func page(_ request: Request, _ context: BasicRequestContext) async throws -> [UInt8] {
        let (topic, consumer) = try ConsumerRoutes.names(context)
        let parameters = request.uri.queryParameters
        guard let from = UInt64(parameters["from"] ?? "0"),
            let limit = UInt64(parameters["limit"] ?? "100"),
            (1...UnackedQuery.limitMax).contains(limit)
        else {
            let text =
                "Invalid `from` or `limit`: expected whole numbers, and a limit from 1 to"
                + " \(UnackedQuery.limitMax)."
            throw JetStreamFailure(.badRequest, text)
        }
        var query = UnackedQuery()
        (query.from, query.limit, query.wantsSubjects) = (from, limit, true)
        do {
            return try await api.call(.unacked(topic: topic, consumer: consumer, query)).bytes
        } catch let failure as JetStreamFailure where failure.status == .forbidden {
            // A user who is denied some of the topic's subjects may still see the sequences.
            query.wantsSubjects = false
            return try await api.call(.unacked(topic: topic, consumer: consumer, query)).bytes
        }
    }

    private func change(
        _ router: Router<BasicRequestContext>,
        _ action: String,
        _ read: @escaping @Sendable (String, String, UInt64, Data) throws -> ConsumerRequest
    ) {
        router.post(RouterPath("\(Self.path)/:sequence/\(action)")) { request, context in
            try await JetStreamFailure.responding {
                let (topic, consumer) = try ConsumerRoutes.names(context)
                guard let sequence = UInt64(context.parameters.get("sequence") ?? ""), sequence > 0
                else {
                    throw JetStreamFailure(
                        .badRequest,
                        "Invalid sequence: expected a whole number from 1."
                    )
                }
                let body = try await AdminRoutes.body(of: request)
                _ = try await api.call(try read(topic, consumer, sequence, body))
                return AdminRoutes.response(.done)
            }
        }
    }
}
