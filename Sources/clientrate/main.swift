// Measures the Swift client in the way that client_rate.c measures the C client.
//
// Usage: clientrate URL pub|pubsub COUNT. It prints the messages per second.
import Glibc
import WiberClient

let subject = "bench.client"

func publish(_ count: Int, on client: WiberClient) async throws {
    let payload = Payload([UInt8](repeating: 120, count: 128))
    for _ in 0..<count { try await client.publish(subject, payload) }
    try await client.flush()
}

@concurrent func receive(_ count: Int, from subscription: Subscription) async throws {
    var received = 0
    for try await _ in subscription {
        received += 1
        if received == count { return }
    }
}

func measure(url: String, count: Int, subscribes: Bool) async throws -> Duration {
    let (publisher, subscriber) = (
        try await WiberClient.connect(url), try await WiberClient.connect(url)
    )
    guard subscribes else {
        return try await ContinuousClock().measure { try await publish(count, on: publisher) }
    }
    let subscription = try await subscriber.subscribe(
        subject,
        buffer: .init(messages: .max, bytes: .max)
    )
    let start = ContinuousClock.now
    async let reception: Void = receive(count, from: subscription)
    try await publish(count, on: publisher)
    try await reception
    return .now - start
}

let arguments = CommandLine.arguments
guard arguments.count == 4, let count = Int(arguments[3]) else {
    print("Usage: clientrate URL pub|pubsub COUNT")
    exit(64)
}
let time = try await measure(url: arguments[1], count: count, subscribes: arguments[2] == "pubsub")
print(Int(Double(count) / (time / .seconds(1))))
