import Foundation
import WiberClient

let server = ProcessInfo.processInfo.environment["WIBER_SERVER"] ?? "nats://127.0.0.1:9101"
try await WiberClient.withConnection(server) { client in
    let jobs = try await client.jetStream.createTopic("jobs", replicas: 3)
    try await client.jetStream.publish("jobs", "hello")  // Returns once the message is on disk.

    let worker = try await jobs.createConsumer("worker")
    for try await message in worker.messages() {
        print("Job \(message.sequence): \(message.payload.text)")
        try await message.ack()
    }
}
