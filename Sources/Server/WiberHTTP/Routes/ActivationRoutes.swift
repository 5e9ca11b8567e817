import Hummingbird
import WiberBase
import WiberJetStream
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberShardContext

/// The route that activates a parked or a saved topic (docs/design/standby.md#roles-and-epochs).
struct ActivationRoutes: Sendable {
    let host: ShardHost
    let api: JetStreamCalls

    func add(to router: APIRouter) {
        router.respond(to: API.topics.activate) { call in
            _ = try await call.bytes()
            return try await activate(Caller.current.topic(call.name))
        }
    }

    private func activate(_ name: TopicName) async throws -> Response {
        try await host.administer(.confirmState, in: name.account).reply()
        guard let topic = try await host.inspect({ $0.settings(of: name) }) else {
            return .failure(.noTopic(name.name))
        }
        if topic.isInert {
            // The same request would promote a standby.
            guard topic.awaitsActivation, topic.successor == nil else {
                throw APIFailure(.badState, topic.inertText)
            }
            _ = try await api.call(Endpoint.streamPromote.path(name.name), [])
        }
        return .json(TopicActivation(activated: topic.isInert).json)
    }
}
