import Testing
import WiberClient

@Suite("Client: simultaneous edits")
struct ConcurrentEditTests {
    @Test func `no update of a topic or a consumer undoes another one`() async throws {
        try await withClient(.wiber) { client in
            let topic = try await client.jetStream.createTopic("orders")
            let consumer = try await topic.createConsumer("billing")
            let keys = (1...6).map { "key\($0)" }
            try await withThrowingTaskGroup(of: Void.self) { group in
                for key in keys {
                    group.addTask { try await topic.update { $0.metadata[key] = "x" } }
                    group.addTask { try await consumer.update { $0.metadata[key] = "x" } }
                }
                try await group.waitForAll()
            }
            let ofTopic = try await topic.info().configuration.metadata
            let ofConsumer = try await consumer.info().configuration.metadata
            #expect(keys.allSatisfy { ofTopic[$0] == "x" }, "\(ofTopic)")
            #expect(keys.allSatisfy { ofConsumer[$0] == "x" }, "\(ofConsumer)")
        }
    }
}
