package import WiberClient
package import WiberJetStream

/// Reads a stream of any JetStream server without changing it, for `wiber migrate`
/// (docs/design/copies.md#passive-reads).
///
/// It sends only `STREAM.INFO` and `STREAM.MSG.GET`, which the stream's leader answers.
package struct RemoteStream: Sendable {
    /// The most rounds of gets in one read.
    private static let roundsMax = 16
    /// The time to wait for the next response.
    private static let patience = Duration.seconds(8)
    /// Responses beyond this size are dropped, and the next round asks for fewer.
    private static let bufferBytes = 4 * StreamScan.roundBytes

    private let name: String
    private let jetStream: JetStream

    /// Creates a reader of all subjects.
    package init(_ name: String, on jetStream: JetStream) {
        self.name = name
        self.jetStream = jetStream
    }

    /// Returns the state that the stream's leader reports.
    package func state() async throws -> StreamDescription {
        let response = try await request(.streamInfo, [], within: nil)
        return try parse(response, to: .streamInfo, StreamDescription.init(response:))
    }

    /// Returns the first message from a sequence on, if there is one.
    package func message(from start: UInt64) async throws -> RemoteMessage? {
        let query = StreamScan.query(from: start)
        let response = try await request(.messageGet, query, within: Self.patience)
        let message = try parse(response, to: .messageGet, RemoteMessage.init(response:))
        guard message?.sequence ?? start >= start else {
            throw WiberError(.protocolViolation, "The server returned an earlier message.")
        }
        return message
    }

    /// Returns the next messages of those that existed in `state`; `scan` moves only on success.
    ///
    /// - Precondition: The scan has not reached the end of `state`.
    package func read(
        _ scan: inout StreamScan,
        in state: StreamDescription
    ) async throws -> [RemoteMessage] {
        var (ahead, messages, bytes) = (scan, [RemoteMessage](), 0)
        for _ in 0..<Self.roundsMax where ahead.next < state.end && bytes < StreamScan.roundBytes {
            let found = try await runRound(of: &ahead, before: state.end)
            messages += found
            bytes = found.reduce(bytes) { $0 + $1.size }
        }
        guard try await self.state().continues(state) else {
            throw WiberError(.unavailable, "Stream \(name) or its leader has changed.")
        }
        scan = ahead
        return messages
    }

    private func runRound(
        of scan: inout StreamScan,
        before end: UInt64
    ) async throws -> [RemoteMessage] {
        let (client, queries) = (jetStream.client, scan.beginRound(before: end))
        let (inbox, start) = (client.makeInbox(), ContinuousClock.now)
        let subject = try jetStream.subject(for: Endpoint.messageGet.path(name))
        let buffer = Subscription.Buffer(messages: queries.count, bytes: Self.bufferBytes)
        let answers = try await client.subscribe("\(inbox).*", buffer: buffer)
        defer { answers.unsubscribe() }
        for (index, query) in queries.enumerated() {
            try await client.publish(subject, Payload(query), replyTo: "\(inbox).\(index)")
        }
        var unanswered = Set(queries.indices)
        while !unanswered.isEmpty, let answer = try? await answers.next(within: Self.patience),
            let index = Int(answer.subject.dropFirst(inbox.count + 1)), answer.status == nil,
            unanswered.remove(index) != nil
        {
            let response = answer.payload.bytes
            // A later round asks again, and then learns why a later request has failed.
            let message =
                index == 0
                ? try parse(response, to: .messageGet, RemoteMessage.init(response:))
                : try? RemoteMessage(response: response)
            scan.record(message, at: index)
        }
        guard unanswered.count < queries.count else {
            throw WiberError(.timeout, "Stream \(name) did not answer in time.")
        }
        return scan.endRound(isSlow: !unanswered.isEmpty || .now > start + .seconds(1))
    }

    private func request(
        _ endpoint: Endpoint,
        _ payload: [UInt8],
        within timeout: Duration?
    ) async throws -> [UInt8] {
        let subject = try jetStream.subject(for: endpoint.path(name))
        return try await jetStream.client.request(subject, Payload(payload), within: timeout)
            .payload.bytes
    }

    /// Reads a response, and turns its error into that of the client.
    private func parse<Value>(
        _ response: [UInt8],
        to endpoint: Endpoint,
        _ read: ([UInt8]) throws(APIError) -> Value
    ) throws -> Value {
        do {
            return try read(response)
        } catch {
            switch error {
            case .malformedResponse:
                throw WiberError(.protocolViolation, "In \(name), \(error.text).")
            case .oversizedResponse: throw WiberError(.tooLarge, "In \(name), \(error.text).")
            case .unavailable: throw WiberError(.unavailable, "Stream \(name) has no leader.")
            default: throw WiberError(response: response, to: endpoint.path(name))
            }
        }
    }
}
