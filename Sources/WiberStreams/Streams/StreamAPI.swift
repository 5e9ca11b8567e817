import WiberJetStream

/// Answers the account and stream endpoints of the JetStream API.
final class StreamAPI {
    private let responder: Responder

    init(_ lower: StreamsDependencies, _ responder: Responder) {
        self.responder = responder
    }

    /// Performs a request on the node that has the client's connection.
    func perform(_ request: APIRequest) { responder.fail(request, .unsupported("this request")) }

    /// Performs a request as the leader of the topic at `slot`.
    ///
    /// A majority has confirmed the leadership, and all earlier publishes are applied.
    func perform(_ request: APIRequest, asLeaderOf slot: Int) {
        responder.fail(request, .unsupported("this request"))
    }
}
