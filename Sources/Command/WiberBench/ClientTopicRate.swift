import Foundation
package import WiberClient

/// Measures the Swift client on a temporary topic, as `client_rate.c` measures the C client.
package struct ClientTopicRate {
    /// The part of the client that is timed.
    package enum Load: String, CaseIterable, Sendable {
        /// Publishes of which each waits for its acknowledgement.
        case awaited
        /// Publishes through a `Publisher`.
        case pipelined
        /// Reads from a durable consumer, with an ack for each message.
        case pull
        /// Reads through an ordered reader.
        case ordered
    }

    /// The number of unacknowledged publishes, and of the messages that a consumer fetches ahead.
    private static let window: Int = 1_000

    private let jetStream: JetStream
    private let count: Int
    private let payload: Payload
    private let name: String = "bench-client-\(UUID().uuidString.prefix(8))"

    /// Prepares a run with `count` messages of `size` bytes.
    package init(_ jetStream: JetStream, count: Int, size: Int) {
        self.jetStream = jetStream
        self.count = count
        payload = Payload([UInt8](repeating: 120, count: size))
    }

    /// Returns the messages per second, and deletes the topic even if the run fails.
    package func measure(_ load: Load) async throws -> Int {
        let topic: Topic = try await jetStream.createTopic(name, replicas: 1)
        let time: Duration
        do {
            time = try await run(load, on: topic)
        } catch {
            try? await topic.delete()  // The first error says more.
            throw error
        }
        try await topic.delete()
        return Int(Double(count) / (time / .seconds(1)))
    }

    private func run(_ load: Load, on topic: Topic) async throws -> Duration {
        if load == .pull || load == .ordered { try await fill() }
        let start: ContinuousClock.Instant = .now
        switch load {
        case .awaited: for _ in 0..<count { try await jetStream.publish(name, payload) }
        case .pipelined: try await fill()
        case .pull: try await pull(from: topic)
        case .ordered: for try await _ in try await topic.ordered(follows: false) {}
        }
        return .now - start
    }

    private func fill() async throws {
        try await jetStream.withPublisher(window: Self.window) { publisher in
            for _ in 0..<count { try await publisher.publish(name, payload) }
        }
    }

    private func pull(from topic: Topic) async throws {
        var left: Int = count
        for try await message in try await topic.createConsumer("bench").messages(
            maxInFlight: Self.window
        ) {
            left -= 1
            try await message.ack(confirmed: left == 0)
            if left == 0 { return }
        }
        throw CancellationError()
    }
}
