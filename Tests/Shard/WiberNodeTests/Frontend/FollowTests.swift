import Testing
import WiberBase
import WiberMeta
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

@Suite("Topic subscriptions")
struct FollowTests {
    private func harness(nodes: Int, replicas: Int, seed: UInt64 = 1) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.seed = seed
        options.topics = [TopicConfiguration(name: "news", replicas: replicas)]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    @Test(arguments: 1...8 as ClosedRange<UInt64>)
    func `a proxied subscription does not recreate a deleted topic`(
        seed: UInt64
    ) throws {
        let harness = harness(nodes: 4, replicas: 3, seed: seed)
        let nodeIndex = try #require((0..<4).first { !harness.replicas("news").contains($0) })
        let client = harness.connect(to: nodeIndex)
        harness.ask(client, "SUB news")
        #expect(harness.answers(client) == ["OK subscribed to news"])
        #expect(harness.publish(node: 0, "news", "text") == 1)
        #expect(harness.run { client.messages.count == 1 })
        #expect(harness.administer(at: Int(seed % 4), .deleteTopic(name: "news")) == .done)
        #expect(harness.run { client.notices.contains(#"INFO {"topic_deleted":"news"}"#) })
        harness.run(for: .seconds(3))
        #expect(harness.machines.allSatisfy { $0.core?.meta.group(named: "news") == nil })
    }

    @Test func `a renewed proxied subscription gets each message once, until UNSUB`()
        throws
    {
        let harness = harness(nodes: 4, replicas: 3)
        for number in 1...3 { #expect(harness.publish(node: 0, "news", "\(number)") != nil) }
        let nodeIndex = try #require((0..<4).first { !harness.replicas("news").contains($0) })
        let client = harness.connect(to: nodeIndex)
        harness.ask(client, "SUB news")
        #expect(harness.answers(client).count == 1)
        harness.ask(client, "SUB news 1")
        #expect(harness.answers(client).count == 2)
        #expect(harness.run { client.messages.count == 3 })
        #expect(harness.publish(node: 0, "news", "4") == 4)
        harness.run(for: .seconds(1))
        #expect(client.messages.map { $0.split(separator: " ").last } == ["1", "2", "3", "4"])
        harness.ask(client, "UNSUB news")
        #expect(harness.answers(client).last == "OK")
        #expect(harness.publish(node: 0, "news", "5") == 5)
        harness.run(for: .seconds(1))
        #expect(client.messages.count == 4)
    }

    @Test func `HISTORY returns the newest messages if not all of them fit`() {
        let harness = harness(nodes: 3, replicas: 3)
        let text = String(repeating: "x", count: 1_000_000)
        for number in 1...12 {
            #expect(harness.publish(node: 0, "news", "\(number)\(text)") != nil)
        }
        let reply = harness.ask(node: 1, "HISTORY news").joined()
        #expect(reply.contains(#""sequence":12,"#) && !reply.contains(#""sequence":1,"#))
        let oldest = harness.ask(node: 1, "HISTORY news 1").joined()
        #expect(oldest.contains(#""sequence":1,"#) && !oldest.contains(#""sequence":12,"#))
    }

    @Test func `a subscription continues when its topic moves to the client's node`()
        throws
    {
        let harness = harness(nodes: 4, replicas: 1)
        let before = try #require(harness.replicas("news").first)
        let nodeIndex = (before + 1) % 4
        let client = harness.connect(to: nodeIndex)
        harness.ask(client, "SUB news 1")
        #expect(harness.publish(node: nodeIndex, "news", "a") == 1)
        #expect(harness.run { client.messages.count == 1 })
        let move = AdminCommand.moveTopic(name: "news", nodes: ["n\(nodeIndex + 1)"])
        #expect(harness.administer(at: nodeIndex, move) == .done)
        #expect(harness.run { harness.replicas("news") == [nodeIndex] })
        harness.kill(before)
        #expect(harness.publish(node: nodeIndex, "news", "b") == 2)
        #expect(harness.run { client.messages.count == 2 })
    }

    @Test func `a slow connection gets messages from all three of its topics`() throws {
        var options = NodeHarness.Options()
        options.topics = ["a", "b", "c"].map { TopicConfiguration(name: $0, replicas: 3) }
        let harness = NodeHarness(options)
        #expect(harness.run { ["a", "b", "c"].allSatisfy(harness.isSettled) })
        let text = String(repeating: "x", count: 100_000)
        for topic in ["a", "b", "c"] {
            for number in 0..<60 {
                #expect(harness.publish(node: 0, topic, "\(number)\(text)") != nil)
            }
        }
        #expect(harness.run { ["a", "b", "c"].allSatisfy { harness.isCold($0, 0) } })
        let client = harness.connect(to: 0)
        harness.ask(client, ["SUB a 1", "SUB b 1", "SUB c 1"])
        harness.run(for: .milliseconds(2))
        guard case .node(_, _, let connection)? = client.link?.ends[1] else { return }
        for _ in 0..<5 {
            harness.handle(0, .writable(connection, false))
            harness.run(for: .milliseconds(20))
            harness.handle(0, .writable(connection, true))
            harness.run(for: Instant.Span(nanoseconds: 100_000))
        }
        let topics = Set(client.messages.compactMap { $0.split(separator: " ").dropFirst().first })
        #expect(topics == ["a", "b", "c"])
    }

    @Test func `resubscribing during a disk read misses no message`() {
        let harness = harness(nodes: 3, replicas: 3)
        let text = String(repeating: "x", count: 100)
        for number in 1...200 {
            #expect(harness.publish(node: 0, "news", "\(number) \(text)") != nil)
        }
        #expect(harness.run { harness.isCold("news", 0) })
        var clients: [TestClient] = []
        for round in 0..<40 {
            let client = harness.connect(to: 0)
            clients.append(client)
            harness.ask(client, round.isMultiple(of: 2) ? "SUB news 1" : "SUB news 100")
            harness.run(for: Instant.Span(nanoseconds: UInt64(round) * 100_000))
            harness.ask(
                client,
                round.isMultiple(of: 2) ? ["UNSUB news", "SUB news"] : ["SUB news 50"]
            )
        }
        harness.run(for: .seconds(2))
        #expect(harness.publish(node: 0, "news", "last") == 201)
        #expect(harness.run { clients.allSatisfy { $0.messages.last?.hasSuffix(" last") == true } })
        #expect(clients.allSatisfy { !$0.isClosed })
        for (round, client) in clients.enumerated() where !round.isMultiple(of: 2) {
            let sequences = client.messages.compactMap { $0.split(separator: " ")[2...].first }
            #expect(sequences.suffix(152).compactMap { Int($0) } == Array(50...201), "\(round)")
        }
    }
}
