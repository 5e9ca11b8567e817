import Hummingbird
import WiberBase
import WiberClient
import WiberManagementAPI
import WiberNIO
import WiberNodeClient

/// Answers requests about settings with an in-process client, which acts as the request's user.
struct ClientCalls: Sendable {
    private let host: ShardHost
    private let calls = CallLimit(16)

    init(host: ShardHost) { self.host = host }

    /// Responds with the document that `body` makes.
    func answer(_ body: (WiberClient) async throws -> some Document) async throws -> Response {
        try await calls.respond { .json(try await Caller.current.withClient(of: host, body).json) }
    }
}
