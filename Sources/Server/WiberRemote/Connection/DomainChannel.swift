import WiberClient
import WiberShardContext

/// Reaches a stream in a JetStream domain through the node's own shard (decision 80).
struct DomainChannel: StreamChannel {
    /// No leaf connection leads to the domain.
    struct NotConnected: Error {}

    let read: RemoteRead
    let relay: RemotePool.Relay

    var mayBeWiber: Bool { true }

    func request(_ endpoint: String, _ payload: [UInt8], patience: Int?) async throws -> [UInt8] {
        guard let response = try await responses(endpoint, [payload], patience).first else {
            throw WiberError(.timeout, "The domain did not answer \(endpoint) in time.")
        }
        return response.payload
    }

    func request(
        _ endpoint: String,
        each payloads: [[UInt8]],
        patience: Int,
        receive: (Int, [UInt8]) -> Bool
    ) async throws -> Bool {
        let responses = try await responses(endpoint, payloads, patience)
        for response in responses where !receive(response.index, response.payload) { return false }
        return responses.count == payloads.count
    }

    private func responses(
        _ endpoint: String,
        _ payloads: [[UInt8]],
        _ patience: Int?
    ) async throws -> [DomainRequest.Response] {
        var request = DomainRequest(endpoint, for: read)
        (request.payloads, request.patience) = (payloads, patience ?? request.patience)
        guard case .message(let list)? = try await relay(request) else { throw NotConnected() }
        return DomainRequest.responses(in: list)
    }
}
