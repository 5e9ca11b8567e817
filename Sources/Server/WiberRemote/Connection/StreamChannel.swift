import WiberClient

/// A way to send requests about one stream to the JetStream API that has it.
protocol StreamChannel: Sendable {
    /// Whether the server is Wiber, or is not known.
    var mayBeWiber: Bool { get }

    /// Sends a request to an endpoint such as `STREAM.INFO`, and returns the response.
    ///
    /// `patience` is the time limit in seconds, or `nil` for the usual one.
    func request(_ endpoint: String, _ payload: [UInt8], patience: Int?) async throws -> [UInt8]

    /// Sends several requests at once, and passes on each response with the index of its payload.
    ///
    /// - Returns: `false` if a response is missing, or if `receive` has returned `false`.
    func request(
        _ endpoint: String,
        each payloads: [[UInt8]],
        patience: Int,
        receive: (Int, [UInt8]) -> Bool
    ) async throws -> Bool
}

/// Reaches a stream through a client connection.
struct ClientChannel: StreamChannel {
    /// Responses beyond this size are dropped, and the next read asks for fewer.
    private static let bufferBytes = 4 << 20

    let stream: String
    let jetStream: JetStream

    var mayBeWiber: Bool { jetStream.client.server.isWiber }

    func request(_ endpoint: String, _ payload: [UInt8], patience: Int?) async throws -> [UInt8] {
        try await jetStream.client.request(
            jetStream.subject(for: "\(endpoint).\(stream)"),
            Payload(payload),
            within: patience.map { .seconds($0) }
        ).payload.bytes
    }

    func request(
        _ endpoint: String,
        each payloads: [[UInt8]],
        patience: Int,
        receive: (Int, [UInt8]) -> Bool
    ) async throws -> Bool {
        let (client, inbox) = (jetStream.client, jetStream.client.makeInbox())
        let subject = try jetStream.subject(for: "\(endpoint).\(stream)")
        let buffer = Subscription.Buffer(messages: payloads.count, bytes: Self.bufferBytes)
        let answers = try await client.subscribe("\(inbox).*", buffer: buffer)
        defer { answers.unsubscribe() }
        for (index, payload) in payloads.enumerated() {
            try await client.publish(subject, Payload(payload), replyTo: "\(inbox).\(index)")
        }
        for _ in payloads {
            guard let answer = try? await answers.next(within: .seconds(patience)),
                let index = Int(answer.subject.dropFirst(inbox.count + 1)),
                payloads.indices.contains(index), receive(index, answer.payload.bytes)
            else { return false }
        }
        return true
    }
}
