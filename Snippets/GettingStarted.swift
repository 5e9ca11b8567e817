// Publishes, subscribes, requests and stores messages, on a node inside this process.

import Foundation
import WiberClient
import WiberEmbedded

struct Order: Codable {
    var id: Int
    var item: String
}

func connect(to servers: String) async throws {
    try await WiberClient.withConnection(servers, options: .init(name: "shop")) { client in
        print("Connected to \(client.server.name)")
    }
}

func subscribe(with client: WiberClient) async throws {
    let prices = try await client.subscribe("prices.>")
    try await client.publish("prices.apples", "0.40", headers: ["Currency": "EUR"])
    for try await message in prices.prefix(1) {
        print(message.subject, message.payload.text)
    }
}

func request(with client: WiberClient) async throws {
    let requests = try await client.subscribe("greet", queue: "greeters")
    let service = Task {
        for try await request in requests {
            try await client.reply(to: request, "Hello, \(request.payload.text)")
        }
    }
    defer { service.cancel() }

    let reply = try await client.request("greet", "Ada")
    print(reply.payload.text)
}

func store(with client: WiberClient) async throws {
    var configuration = Topic.Configuration(name: "orders", subjects: ["orders.>"])
    configuration.maxAge = .seconds(7 * 86_400)
    let orders = try await client.jetStream.createTopic(configuration)

    let order = Order(id: 1, item: "apples")
    let receipt = try await client.jetStream.publish("orders.new", .json(order))
    let stored = try await orders.message(at: receipt.sequence)
    print(try stored?.payload.decode(Order.self).item ?? "deleted")

    try await client.jetStream.withPublisher { publisher in
        for id in 2...100 {
            try await publisher.publish("orders.new", .json(Order(id: id, item: "pears")))
        }
    }
}

func store(_ order: Order, with client: WiberClient) async throws {
    let options = PublishOptions(id: "order-\(order.id)")
    do {
        try await client.jetStream.publish("orders.new", .json(order), options: options)
    } catch let error as WiberError where error.mayBeStored {
        print("The outcome is unknown. Publish again with the same ID: \(error)")
    } catch let error as WiberError {
        print("The order was not stored (\(error.code)): \(error.message)")
    }
}

func watch(_ client: WiberClient) async {
    for await event in client.events() {
        if case .disconnected(let error) = event { print("Reconnecting: \(error)") }
    }
}

func runApplication(in directory: String) async throws {
    let options = EmbeddedNode.Options(
        directory: directory,
        configuration: """
            max_payload: 64KiB
            topics:
              - name: events
                retention: { max_age: 7d }
            """
    )
    try await withWiberNode(options) { node in
        let receipt = try await node.client.jetStream.publish("events", "started")
        print("Start number \(receipt.sequence). Other programs can connect to \(node.url).")
    }
}

try await withWiberNode { node in
    let watching = Task { await watch(node.client) }
    defer { watching.cancel() }
    try await connect(to: node.url)
    try await subscribe(with: node.client)
    try await request(with: node.client)
    try await store(with: node.client)
    try await store(Order(id: 101, item: "plums"), with: node.client)
}

let directory = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
try await runApplication(in: directory.path)
try FileManager.default.removeItem(at: directory)
