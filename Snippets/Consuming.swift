// Processes a topic's messages in batches and with a worker, and then replays them.

import WiberClient
import WiberEmbedded

struct Order: Codable {
    var id: Int
}

func charge(_ order: Order) async throws { print("Charged order \(order.id)") }

func createConsumer(of orders: Topic) async throws -> Consumer {
    var configuration = Consumer.Configuration(name: "billing", filters: ["orders.new"])
    configuration.ackWait = .seconds(60)
    configuration.maxDeliveries = 5
    let billing = try await orders.createConsumer(configuration)
    return billing
}

func work(on billing: Consumer) async throws {
    for try await message in billing.messages(maxInFlight: 10) {
        do {
            try await charge(message.payload.decode(Order.self))
            try await message.ack()
        } catch let error as WiberError where error.code == .coding {
            try await message.term(reason: "not an order")
        } catch {
            try await message.nak(after: .seconds(5))
        }
    }
}

func fetch(from billing: Consumer) async throws {
    for message in try await billing.fetch(2, within: .seconds(1)) {
        try await charge(message.payload.decode(Order.self))
        try await message.ack(confirmed: true)
    }
}

func replay(_ orders: Topic) async throws {
    for try await message in try await orders.ordered(from: .all, follows: false) {
        print(message.sequence, message.time, message.payload.text)
    }
}

try await withWiberNode { node in
    let jetStream = node.client.jetStream
    let orders = try await jetStream.createTopic("orders", subjects: ["orders.>"])
    for id in 1...4 { try await jetStream.publish("orders.new", .json(Order(id: id))) }
    let billing = try await createConsumer(of: orders)
    try await fetch(from: billing)

    let worker = Task { try await work(on: billing) }
    while try await billing.info().ackFloor < 4 { try await Task.sleep(for: .milliseconds(10)) }
    worker.cancel()
    try await worker.value
    try await replay(orders)
}
