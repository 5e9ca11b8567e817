// Uses dead letters, order by key, event-time order and causal order.

import WiberClient
import WiberEmbedded

func useDeadLetters(of orders: Topic, with client: WiberClient) async throws {
    let failures = try await client.jetStream.createTopic("failures")
    var configuration = Consumer.Configuration(name: "billing")
    configuration.maxDeliveries = 5
    configuration.deadLetterTopic = failures.name
    let billing = try await orders.createConsumer(configuration)

    try await billing.next()?.term(reason: "card expired")
    for try await letter in try await failures.ordered().prefix(1) {
        print(letter.payload.text, "failed:", letter.deadLetter?.reason ?? "too many deliveries")
    }

    let count = try await billing.redrive()
    print("Sent \(count) back to the consumer")
}

func orderByKey(_ orders: Topic) async throws {
    var configuration = Consumer.Configuration(name: "shipping")
    configuration.keyOrder = .subjectToken(2)  // "alice" in orders.alice.paid
    let shipping = try await orders.createConsumer(configuration)
    try await shipping.next()?.ack()
}

func limitEachTenant(_ orders: Topic) async throws {
    var configuration = Consumer.Configuration(name: "reports")
    configuration.keyOrder = .header("Tenant")
    configuration.maxInFlightPerKey = 5
    configuration.ratePerKey = .init(100, per: .seconds(60))
    configuration.rate = .init(500)
    configuration.hasMessagePriorities = true  // Publish with PublishOptions(priority: .high).
    let reports = try await orders.createConsumer(configuration)
    try await reports.next()?.ack()
}

func orderByEventTime(with client: WiberClient) async throws {
    let sensors = try await client.jetStream.createTopic("sensors")
    var configuration = Consumer.Configuration(name: "chart")
    configuration.eventTimeWindow = .milliseconds(250)
    let chart = try await sensors.createConsumer(configuration)

    let now = UnixTime.now
    try await client.jetStream.publish("sensors", "second", options: .init(eventTime: now))
    let earlier = now - .milliseconds(100)
    try await client.jetStream.publish("sensors", "first", options: .init(eventTime: earlier))

    for try await message in chart.messages().prefix(2) {
        print(message.payload.text, message.isLate ? "(late)" : "")
        try await message.ack()
    }
}

func orderCausally(on servers: String) async throws {
    var options = WiberClient.Options()
    options.keepsCausalOrder = true
    let position = try await WiberClient.withConnection(servers, options: options) { shop in
        try await shop.jetStream.publish("orders.bob.new", "1 melon")
        return shop.causalPosition
    }

    // In another program, which has received the position:
    try await WiberClient.withConnection(servers, options: options) { bank in
        bank.advanceCausalPosition(to: position)
        try await bank.jetStream.publish("orders.bob.paid", "2 EUR")
    }
}

try await withWiberNode { node in
    let orders = try await node.client.jetStream.createTopic("orders", subjects: ["orders.>"])
    try await node.client.jetStream.publish("orders.alice.new", "2 apples")
    try await useDeadLetters(of: orders, with: node.client)
    try await orderByKey(orders)
    try await limitEachTenant(orders)
    try await orderByEventTime(with: node.client)
    try await orderCausally(on: node.url)
}
