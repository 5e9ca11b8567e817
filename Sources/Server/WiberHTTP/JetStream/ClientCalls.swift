import Hummingbird
import WiberClient
import WiberNIO

/// Answers requests about settings with an in-process client, which acts as the request's user.
struct ClientCalls: Sendable {
    /// The body of the response to a change.
    static var done: [String: Any] { ["status": "done"] }

    private let host: ShardHost
    private let calls = CallLimit(16)

    init(host: ShardHost) { self.host = host }

    /// Returns the JSON object that `body` makes, or its error.
    func respond(
        isChange: Bool = true,
        _ body: (WiberClient) async throws -> [String: Any]
    ) async -> Response {
        await calls.respond {
            await TopicDataRoutes.attempt(isChange: isChange) {
                try await Caller.current.withClient(of: host, body)
            }
        }
    }
}

extension Router<BasicRequestContext> {
    /// Adds a route that may throw ``JetStreamFailure``, or refuse the request's body.
    func checked(
        _ method: HTTPRequest.Method,
        _ path: String,
        _ answer: @escaping @Sendable (Request, BasicRequestContext) async throws -> Response
    ) {
        on(RouterPath(path), method: method) { request, context in
            try await JetStreamFailure.responding { try await answer(request, context) }
        }
    }
}
