import Testing
import WiberClient

@Suite("Client: publishing to topics")
struct PublishingTests {
    @Test(arguments: ServerKind.allCases)
    func `an ID and conditions decide whether a message is stored`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let topic = try await client.jetStream.makeTopic("orders", replicas: 1)
            func publish(_ options: PublishOptions) async throws -> PublishReceipt {
                try await client.jetStream.publish("orders.eu", options: options)
            }
            let (first, again) = (
                try await publish(.init(id: "a")), try await publish(.init(id: "a"))
            )
            #expect(first.topic == "orders" && first.sequence == 1 && !first.isDuplicate)
            #expect(again.sequence == 1 && again.isDuplicate)
            let wrong: [PublishOptions] = [
                .init(expectedTopic: "other"), .init(expectedLastSequence: 0),
                .init(expectedLastSubjectSequence: 2), .init(expectedLastID: "b"),
            ]
            for options in wrong { await expectError(.conflict) { try await publish(options) } }
            await expectError(.invalidArgument) { try await publish(.init(id: " ")) }
            let right = PublishOptions(
                retries: false,
                expectedTopic: "orders",
                expectedLastSequence: 1,
                expectedLastSubjectSequence: 1,
                expectedLastID: "a"
            )
            #expect(try await publish(right).sequence == 2)
            #expect(try await topic.message(at: 2)?.id == nil)
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a refusal has a code and says that nothing was stored`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let jetStream = client.jetStream
            await expectError(.topicNotFound) { try await jetStream.publish("orders.eu") }
            let topic = try await jetStream.makeTopic("orders", replicas: 1) {
                ($0.maxMessages, $0.discard, $0.maxMessageSize) = (1, .new, 200)
            }
            for size in [201, 2 << 20] {
                await expectError(.tooLarge) {
                    try await jetStream.publish("orders.eu", Payload(size: size))
                }
            }
            for options in [PublishOptions(timeToLive: .seconds(5)), .init(rollup: .all)] {
                await expectError(.refused) {
                    try await jetStream.publish("orders.eu", options: options)
                }
            }
            try await jetStream.publish("orders.eu")
            await expectError(.full) { try await jetStream.publish("orders.eu") }
            try await topic.update { $0.isSealed = true }
            await expectError(.sealed) { try await jetStream.publish("orders.eu") }
            #expect(try await topic.info().messages == 1)
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a rollup and a time to live delete messages`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let topic = try await client.jetStream.makeTopic("orders", replicas: 1) {
                ($0.allowsRollup, $0.allowsMessageTimeToLive) = (true, true)
            }
            try await client.jetStream.fill("orders.eu", with: 1...3)
            let options = PublishOptions(timeToLive: .seconds(1), rollup: .subject)
            try await client.jetStream.publish("orders.eu", options: options)
            try await eventually("An empty topic") { try await topic.info().messages == 0 }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a subscriber's reply is no acknowledgement`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let service = try await client.echo(on: "orders.eu")
            defer { service.cancel() }
            await expectError(.timeout, mayBeStored: true) {
                try await JetStream(client, timeout: .milliseconds(100)).publish("orders.eu", "{}")
            }
            try await client.jetStream.makeTopic("orders", replicas: 1)
            #expect(try await client.jetStream.publish("orders.eu", "{}").sequence == 1)
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a publisher keeps the order, and stops after a failure`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let jetStream = client.jetStream
            let topic = try await jetStream.makeTopic("orders", replicas: 1)
            var receipts: [PendingReceipt] = []
            try await jetStream.withPublisher(window: 50) { publisher in
                for _ in 1...300 { receipts.append(try await publisher.publish("orders.eu")) }
            }
            for (index, receipt) in receipts.enumerated() {
                #expect(try await receipt.value.sequence == UInt64(index + 1))
            }
            await expectError(.conflict) {
                try await jetStream.withPublisher { publisher in
                    let stale = PublishOptions(expectedLastSequence: 1)
                    let receipt = try await publisher.publish("orders.eu", options: stale)
                    await expectError(.conflict) { try await receipt.value }
                    await expectError(.conflict) { try await publisher.publish("orders.eu") }
                }
            }
            for retries in [true, false] {
                await expectError(.topicNotFound) {
                    try await jetStream.withPublisher {
                        try await $0.publish("nowhere", options: .init(retries: retries))
                    }
                }
            }
            #expect(try await topic.info().messages == 300)
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `only a message that was sent may be stored`(kind: ServerKind) async throws {
        try await withServers(kind) { servers in
            let client = try await servers.connect()
            try await client.jetStream.makeTopic("orders", replicas: 1)
            let (hasty, events) = (JetStream(client, timeout: .milliseconds(100)), client.events())
            servers.nodes[0].pause()
            await expectError(.timeout, mayBeStored: true) { try await hasty.publish("orders.eu") }
            await expectError(.timeout, mayBeStored: true) { try await hasty.createTopic("other") }
            await expectError(.timeout) { try await hasty.topics() }
            await expectError(.disconnected, mayBeStored: true) {
                try await client.jetStream.withPublisher { publisher in
                    try await publisher.publish("orders.eu", options: .init(retries: false))
                    servers.nodes[0].kill()
                }
            }
            _ = try await events.disconnection()
            await expectError(.disconnected) { try await hasty.publish("orders.eu") }
            await expectError(.disconnected) {
                try await hasty.withPublisher { try await $0.publish("orders.eu") }
            }
            async let receipt = client.jetStream.publish("orders.eu")
            try await servers.nodes[0].restart()
            #expect(try await receipt.sequence == 1)
        }
    }
}
