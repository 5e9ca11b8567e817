import Testing
import WiberBase

@testable import WiberFrontend
@testable import WiberNode
@testable import WiberShardContext

@Suite("Limits on clients")
struct ClientLimitsTests {
    private func harness(nodes: Int = 1, _ change: (inout ClientLimits) -> Void) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.topics = [TopicConfiguration(name: "news", replicas: nodes)]
        change(&options.limits.clients)
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        harness.run(for: .seconds(1))
        return harness
    }

    private func nats(_ harness: NodeHarness, _ text: String = "") -> TestClient {
        let client = harness.connect(to: 0)
        harness.send(client, Array(("CONNECT {\"verbose\":false}\r\n" + text).utf8))
        harness.run(for: .milliseconds(5))
        return client
    }

    private func used(_ harness: NodeHarness) -> Int {
        harness.machines[0].core?.frontend.sessions.clientMemory.used ?? -1
    }

    private func filler(_ count: Int) -> String { String(repeating: "x", count: count) }

    @Test func `stuck subscribers are disconnected, and one that reads gets everything`() {
        let harness = harness { $0.memoryBytes = 200_000 }
        let healthy = nats(harness, "SUB feed 1\r\n")
        let stuck = (0..<4).map { _ in nats(harness, "SUB feed 1\r\n") }
        for client in stuck { harness.handle(0, .writable(client.connection, false)) }
        let publisher = nats(harness)
        for _ in 0..<30 {
            harness.send(publisher, Array("PUB feed 10000\r\n\(filler(10_000))\r\n".utf8))
            harness.run(for: .milliseconds(5))
            #expect(used(harness) <= 200_000)
        }
        #expect(stuck.allSatisfy { $0.isClosed })
        #expect(stuck[0].replies == ["-ERR 'Client Memory Exceeded: unread output'"])
        #expect(healthy.messages.count == 30 && !healthy.isClosed && !publisher.isClosed)
        #expect(used(harness) < 1_000)  // One subscription remains.
    }

    @Test func `stalled partial messages are evicted before an active larger one`() {
        let harness = harness { $0.memoryBytes = 300_000 }
        let stuck = (0..<5).map { _ in nats(harness, "PUB a 30000\r\n" + filler(16_000)) }
        let text = (0..<5).map { _ in harness.connect(to: 0) }
        for client in text { harness.send(client, Array(("PUB news " + filler(25_000)).utf8)) }
        harness.run(for: .seconds(1))
        let healthy = nats(harness, "PUB a 250000\r\n" + filler(240_000))
        harness.send(healthy, Array((filler(10_000) + "\r\nPING\r\n").utf8))
        #expect(harness.run { healthy.replies.contains("PONG") })
        #expect(
            stuck.contains { $0.replies == ["-ERR 'Client Memory Exceeded: incomplete input'"] }
        )
        #expect(text.allSatisfy { $0.isClosed && $0.replies.last?.hasPrefix("ERR LIMIT ") == true })
    }

    @Test func `subscriptions count, and are refunded`() {
        let harness = harness { $0.memoryBytes = 100_000 }
        let modest = nats(harness, "SUB a 1\r\nSUB b.* 2\r\n")
        let greedy = nats(harness, (0..<1_000).map { "SUB s.\($0) \($0)\r\n" }.joined())
        #expect(greedy.replies == ["-ERR 'Client Memory Exceeded: subscriptions'"])
        #expect(!modest.isClosed && used(harness) > 0)
        harness.send(modest, Array("UNSUB 1\r\nUNSUB 2\r\n".utf8))
        #expect(harness.run { used(harness) == 0 })
    }

    @Test func `a payload that many clients wait for counts once`() {
        let harness = harness { $0.memoryBytes = 100_000 }
        let readers = (0..<10).map { _ in nats(harness, "SUB feed 1\r\n") }
        for client in readers { harness.handle(0, .writable(client.connection, false)) }
        _ = nats(harness, "PUB feed 50000\r\n\(filler(50_000))\r\n")
        #expect((50_000..<70_000).contains(used(harness)))
        for client in readers { harness.handle(0, .writable(client.connection, true)) }
        #expect(harness.run { readers.allSatisfy { $0.messages.count == 1 } })
        for client in readers { harness.disconnect(client) }
        #expect(harness.run { used(harness) == 0 })
    }

    @Test func `output that waits in the host counts, and is discarded`() {
        let harness = harness { $0.memoryBytes = 100_000 }
        let client = harness.connect(to: 0)
        harness.handle(0, .backlog(client.connection, WriteBacklog(own: 200_000)))
        #expect(harness.run { client.isClosed })
        #expect(harness.logLines.contains { $0.contains("abort \(client.connection)") })
        #expect(used(harness) == 0)
    }

    @Test func `a publisher pauses for a slower subscriber once half the budget is used`() {
        let harness = harness { $0.memoryBytes = 100_000 }
        let reader = nats(harness, "SUB feed 1\r\n")
        let publisher = nats(harness)
        harness.handle(0, .writable(reader.connection, false))
        harness.handle(0, .backlog(reader.connection, WriteBacklog(own: 60_000)))
        harness.send(publisher, Array("PUB feed 1\r\nx\r\n".utf8))
        harness.run(for: .milliseconds(50))
        let client = harness.machines[0].core?.frontend.router.hub.clients[publisher.connection]
        #expect(client?.isStalled == true)
        #expect(harness.run(within: .seconds(1)) { client?.isStalled == false })
    }

    @Test func `a client with an unanswered publish gets no error that it could mistake`() {
        let harness = harness(nodes: 3) { $0.memoryBytes = 100_000 }
        harness.isolate(0)
        let client = harness.connect(to: 0)
        harness.send(client, Array(("PUB news one\r\nPUB news " + filler(200_000)).utf8))
        #expect(harness.run { client.isClosed })
        #expect(client.replies == [])
    }

    @Test func `text subscribers take turns when one turn's deliveries would be too large`() {
        let harness = harness { $0.memoryBytes = 80_000 }
        let readers = (0..<20).map { _ in harness.connect(to: 0) }
        for reader in readers { harness.ask(reader, "SUB news") }
        harness.run(for: .milliseconds(100))
        for _ in 0..<3 { #expect(harness.publish(node: 0, "news", filler(8_000)) != nil) }
        #expect(harness.run { readers.allSatisfy { $0.messages.count == 3 } })
    }

    @Test func `many large HISTORY replies at once are refused, and no client is disconnected`() {
        let harness = harness(nodes: 3) { $0.memoryBytes = 1 << 20 }
        for _ in 0..<10 { #expect(harness.publish(node: 0, "news", filler(10_000)) != nil) }
        let readers = (0..<30).map { _ in harness.connect(to: 0) }
        for reader in readers { harness.ask(reader, "HISTORY news") }
        #expect(harness.run { readers.allSatisfy { $0.waiting == 0 || $0.isClosed } })
        #expect(!readers.contains { $0.isClosed })
        #expect(readers.contains { $0.replies.first?.hasPrefix("OK ") == true })
        #expect(readers.contains { $0.replies.first?.hasPrefix("ERR OVERLOADED ") == true })
        #expect(used(harness) == 0)
    }

    @Test func `a low max_pending spares a subscriber that reads`() {
        let harness = harness { $0.pendingBytes = 1_024 }
        let reader = nats(harness, "SUB feed 1\r\n")
        _ = nats(harness, String(repeating: "PUB feed 1000\r\n\(filler(1_000))\r\n", count: 10))
        #expect(harness.run { reader.messages.count == 10 })
        harness.handle(0, .writable(reader.connection, false))
        _ = nats(harness, String(repeating: "PUB feed 1000\r\n\(filler(1_000))\r\n", count: 2))
        #expect(harness.run(within: .seconds(1)) { reader.isClosed })
    }

    @Test func `a silent client is closed after three of the configured intervals`() {
        let harness = harness { $0.pingInterval = .milliseconds(500) }
        let client = nats(harness)
        #expect(harness.run(within: .seconds(3)) { client.isClosed })
        #expect(client.replies == ["PING", "PING", "-ERR 'Stale Connection'"])
    }

    @Test func `a burst of new topics stops at max_topics, on every node`() {
        let harness = harness(nodes: 3) { $0.topics = 3 }
        let replies = harness.ask(node: 1, "PUB a x", "PUB b x", "PUB c x", "PUB d x")
        #expect(replies.count { $0 == "OK 1" } == 2, "\(replies)")
        #expect(replies.count { $0.hasPrefix("ERR LIMIT ") } == 2, "\(replies)")
        for nodeIndex in 0..<3 {
            let topic = TopicConfiguration(name: "more", replicas: 1)
            let outcome = harness.administer(at: nodeIndex, .createTopic(topic))
            #expect(outcome.map { "\($0)" }?.contains("max_topics") == true)
        }
    }

    @Test func `a reload applies to connected clients, and tells them the new max_payload`() {
        let harness = harness { _ in }
        let client = harness.connect(to: 0)
        harness.send(client, Array("CONNECT {\"protocol\":1}\r\nPING\r\n".utf8))
        harness.run(for: .milliseconds(100))
        var limits = ClientLimits()
        limits.payloadBytes = 10
        harness.handle(0, .limitsReloaded(limits))
        #expect(harness.run { client.notices.last?.contains("\"max_payload\":10,") == true })
        harness.send(client, Array("PUB a 11\r\n".utf8))
        #expect(harness.run { client.replies.last == "-ERR 'Maximum Payload Violation'" })
    }
}
