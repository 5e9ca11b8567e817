import Hummingbird
import WiberBase
import WiberJetStream
import WiberNIO
import WiberNode
import WiberShardContext

/// The route that activates a parked or a saved topic (decision 110).
struct ActivationRoutes: Sendable {
    let host: ShardHost
    let api: JetStreamCalls

    func add(to router: Router<BasicRequestContext>) {
        router.checked(.post, "/api/topics/:name/activate") { request, context in
            _ = try await AdminRoutes.body(of: request)
            return try await activate(Caller.current.topic(context.name))
        }
    }

    private func activate(_ name: TopicName) async throws -> Response {
        let outcome = try await host.administer(.confirmState, in: name.account)
        guard outcome == .done else { return AdminRoutes.response(outcome) }
        guard let topic = try await host.inspect({ $0.settings(of: name) }) else {
            return .error(
                .notFound,
                "Topic '\(name.name)' does not exist. Run `wiber topic ls` to list the topics."
            )
        }
        if topic.isInert {
            // The same request would promote a standby.
            guard topic.awaitsActivation, topic.standby?.successor == nil else {
                return .error(.badRequest, topic.inertText)
            }
            _ = try await api.call("STREAM.PROMOTE.\(name.name)", []) {
                JetStreamFailure(JetStreamCalls.status(of: $0, isChange: true), $0.text)
            }
        }
        return .json(Array(#"{"status":"done","activated":\#(topic.isInert)}"#.utf8))
    }
}
