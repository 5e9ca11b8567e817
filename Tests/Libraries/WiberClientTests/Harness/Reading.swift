import Testing
import WiberClient

extension AsyncSequence {
    /// Reads the sequence to its end.
    func all() async throws -> [Element] { try await reduce(into: []) { $0.append($1) } }
}

extension Subscription {
    /// Waits for the next messages, and returns their payloads.
    func texts(_ count: Int) async throws -> [String] {
        try await prefix(count).all().map(\.payload.text)
    }
}

extension AsyncStream<ConnectionEvent> {
    /// Waits for the next loss of the connection, and returns its reason.
    func disconnection() async throws -> WiberError {
        for await case .disconnected(let error) in self { return error }
        throw WiberError(.closed, "The events ended without a disconnection.")
    }

    /// Waits for the next new connection, and returns its server.
    @discardableResult
    func reconnection() async throws -> ServerDetails {
        for await case .reconnected(let server) in self { return server }
        throw WiberError(.closed, "The events ended without a reconnection.")
    }
}

extension WiberClient {
    /// Answers each request on a subject with its own payload, until the task is cancelled.
    func echo(on subject: String) async throws -> Task<Void, any Error> {
        let requests = try await subscribe(subject)
        return Task {
            for try await request in requests {
                try await reply(to: request, request.payload, headers: request.headers)
            }
        }
    }

    /// Asks the server whether a subject has no subscriber.
    func isUnheard(_ subject: String) async -> Bool {
        do {
            _ = try await request(subject, within: .milliseconds(200))
            return false
        } catch {
            return (error as? WiberError)?.code == .noResponders
        }
    }
}

extension JetStream {
    /// Stores messages whose payloads are the given numbers.
    func fill(_ subject: String, with numbers: ClosedRange<Int>) async throws {
        try await withPublisher { publisher in
            for number in numbers { try await publisher.publish(subject, "\(number)") }
        }
    }
}

extension Consumer {
    /// Waits for the next message, which must come.
    func take(sourceLocation: SourceLocation = #_sourceLocation) async throws -> TopicMessage {
        try #require(try await next(within: .seconds(30)), sourceLocation: sourceLocation)
    }
}

extension Topic {
    /// Creates a durable consumer with changed settings.
    func createConsumer(
        named name: String,
        _ change: (inout Consumer.Configuration) -> Void
    ) async throws -> Consumer {
        var configuration = Consumer.Configuration(name: name)
        change(&configuration)
        return try await createConsumer(configuration)
    }
}

extension Payload {
    init(size: Int) { self.init([UInt8](repeating: 120, count: size)) }
}
