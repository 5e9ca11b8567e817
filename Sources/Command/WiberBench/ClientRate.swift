package import WiberClient

/// Measures the Swift client, as the end-to-end tests' `client_rate.c` measures the C client.
package enum ClientRate {
    private static let subject = "bench.client"

    /// Publishes `count` messages of `size` bytes, and returns the messages per second.
    ///
    /// With a subscriber, the time ends when it has received the last message.
    package static func measure(
        _ count: Int,
        size: Int,
        _ publisher: WiberClient,
        subscriber: WiberClient?
    ) async throws -> Int {
        let subscription = try await subscriber?.subscribe(
            subject,
            buffer: .init(messages: .max, bytes: .max)
        )
        let start = ContinuousClock.now
        async let reception: Void = receive(count, from: subscription)
        let payload = Payload([UInt8](repeating: 120, count: size))
        for _ in 0..<count { try await publisher.publish(subject, payload) }
        try await publisher.flush()
        try await reception
        return Int(Double(count) / ((.now - start) / .seconds(1)))
    }

    private static func receive(_ count: Int, from subscription: Subscription?) async throws {
        guard let subscription else { return }
        var received = 0
        for try await _ in subscription {
            received += 1
            if received == count { return }
        }
    }
}
