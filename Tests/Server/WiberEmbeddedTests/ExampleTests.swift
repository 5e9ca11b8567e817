import Testing
import WiberClient
import WiberEmbedded

@Test func ordersAreStored() async throws {
    try await withWiberNode { node in
        let orders = try await node.client.jetStream.createTopic("orders")
        try await node.client.jetStream.publish("orders", "2 apples")
        let stored = try await orders.lastMessage(on: "orders")
        #expect(stored?.payload.text == "2 apples")
    }
}
