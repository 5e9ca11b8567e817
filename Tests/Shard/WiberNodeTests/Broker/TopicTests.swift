import Testing
import WiberBase
import WiberPeerProtocol

@testable import WiberCluster
@testable import WiberNode
@testable import WiberReplica

@Suite("Topics across failover and restart")
struct TopicTests {
    private func harness(
        _ change: (inout TopicConfiguration) -> Void,
        seed: UInt64 = 1
    ) -> NodeHarness {
        NodeHarness.news(seed: seed, change)
    }

    @Test func `a repeated ID is a duplicate after failover and restart`() throws {
        let harness = harness { $0.dedupKey = .id }
        for nodeIndex in 0..<3 {
            let reply = harness.ask(node: nodeIndex, "PUBID news a hello").first.map { Reply($0) }
            #expect(reply == (nodeIndex == 0 ? .stored(1) : .duplicate(1)))
        }
        let leader = try #require(harness.leader("news"))
        harness.kill(leader)
        #expect(harness.run { harness.leader("news") != nil })
        let reply = harness.ask(node: (leader + 1) % 3, "PUBID news a hello", "PUBID news b hello")
        #expect(reply.map { Reply($0) } == [.duplicate(1), .stored(2)])
        for nodeIndex in 0..<3 { harness.cutPower(nodeIndex) }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        #expect(harness.run { harness.isSettled("news") })
        for nodeIndex in 0..<3 {
            let replies = harness.ask(node: nodeIndex, "PUBID news a x", "PUBID news b y")
            #expect(replies.map { Reply($0) } == [.duplicate(1), .duplicate(2)])
        }
    }

    @Test(arguments: 1...8 as ClosedRange<UInt64>)
    func `a publish during startup gets the topic as configured`(
        seed: UInt64
    ) {
        var options = NodeHarness.Options()
        options.seed = seed
        options.topics = (1...6).map { TopicConfiguration(name: "topic-\($0)", replicas: 3) }
        options.topics[5].dedupKey = .content
        let harness = NodeHarness(options)
        let clients = (0..<3).map { harness.connect(to: $0) }
        for client in clients { harness.ask(client, "PUB topic-6 hello") }
        let replies = clients.flatMap { harness.answers($0) }.map { Reply($0) }
        #expect(replies.count { $0 == .stored(1) } == 1)
        #expect(replies.count { $0 == .duplicate(1) } == 2)
    }

    @Test func `concurrent publishes create hundreds of topics`() {
        let harness = NodeHarness(nodes: 3)
        _ = harness.run(within: .seconds(2)) { false }
        let clients = (0..<3).map { harness.connect(to: $0) }
        for (nodeIndex, client) in clients.enumerated() {
            harness.ask(client, (0..<100).map { "PUB topic-\(nodeIndex)-\($0) hello" })
        }
        let replies = clients.flatMap { harness.answers($0) }.map { Reply($0) }
        #expect(replies.count { $0 == .stored(1) } == 300)
    }

    @Test func `a quiescent topic still reports its replicas`() {
        let harness = harness { _ in }
        let group = harness.machines[0].core?.slotOfName[Array("news".utf8)] ?? 0
        #expect(harness.ask(node: 0, "PUB news hello").first == "OK 1")
        _ = harness.run(within: .seconds(15)) { false }
        for machine in harness.machines {
            #expect(machine.core?.groups.isActive(group) == false)
            let report = machine.core?.cluster.reports.current(group)
            #expect(report?.messages == 1)
            #expect(report?.replicas.allSatisfy { $0.isCurrent } == true)
        }
        #expect(harness.ask(node: 1, "PUB news again").first == "OK 2")
    }

    @Test func `a repeated payload is a duplicate under content deduplication`() throws {
        let harness = harness { $0.dedupKey = .content }
        let replies = harness.ask(node: 1, "PUB news same", "PUB news same", "PUB news other")
        #expect(replies.map { Reply($0) } == [.stored(1), .duplicate(1), .stored(2)])
        harness.kill(try #require(harness.leader("news")))
        #expect(harness.run { harness.leader("news") != nil })
        let living = try #require((0..<3).first { harness.machines[$0].core != nil })
        let later = harness.ask(node: living, "PUB news other", "PUB news same", "PUB news third")
        #expect(later.map { Reply($0) } == [.duplicate(2), .duplicate(1), .stored(3)])
    }

    @Test(arguments: [TopicConfiguration.DedupKey.id, .content])
    func `a restart rebuilds deduplication from large messages in segments`(
        key: TopicConfiguration.DedupKey
    ) {
        let harness = harness { $0.dedupKey = key }
        let lines = (1...60).map { number in
            (number % 10 == 3 ? "PUBID news id-\(number)" : "PUB news") + " \(number)"
                + String(repeating: ".", count: 6_000)
        }
        for line in lines { _ = harness.ask(node: 0, line) }
        for nodeIndex in 0..<3 { harness.cutPower(nodeIndex) }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        #expect(harness.run { harness.isSettled("news") })
        for (number, line) in zip(1..., lines) where key == .content || line.hasPrefix("PUBID") {
            #expect(harness.ask(node: 1, line) == ["OK \(number) duplicate"])
        }
        #expect(harness.ask(node: 2, "PUB news new") == ["OK 61"])
    }

    @Test func `an ID is accepted again after the deduplication window`() {
        let harness = harness {
            $0.dedupKey = .id
            $0.dedupWindow = 5_000_000_000
        }
        #expect(harness.ask(node: 0, "PUBID news a x").map { Reply($0) } == [.stored(1)])
        harness.run(for: .seconds(3))
        #expect(harness.ask(node: 1, "PUBID news a x").map { Reply($0) } == [.duplicate(1)])
        harness.run(for: .seconds(4))
        #expect(harness.ask(node: 2, "PUBID news a x").map { Reply($0) } == [.stored(2)])
    }

    @Test(arguments: [false, true])
    func `max_messages is exact on all replicas`(restarts: Bool) {
        let harness = harness { $0.retention.maxMessages = 10 }
        let client = harness.connect(to: 0)
        harness.ask(client, (1...50).map { "PUB news \($0)" })
        #expect(harness.answers(client).count == 50)
        harness.run(for: .seconds(1))
        if restarts {
            for nodeIndex in 0..<3 { harness.kill(nodeIndex) }
            for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        }
        #expect(harness.run { harness.isSettled("news") })
        for nodeIndex in 0..<3 {
            #expect(harness.firstSequence("news", nodeIndex) == 41)
            #expect(
                harness.ask(node: nodeIndex, "HISTORY news 1").first?.contains("\"41\"") == true
            )
        }
    }

    @Test func `max_bytes gives the same first sequence on all replicas`() throws {
        let harness = harness { $0.retention.maxBytes = 5_000 }
        let text = String(repeating: "z", count: 90)
        let client = harness.connect(to: 1)
        harness.ask(client, (0..<200).map { _ in "PUB news \(text)" })
        #expect(harness.answers(client).count == 200)
        harness.kill(try #require(harness.leader("news")))
        #expect(harness.run { harness.leader("news") != nil })
        let living = try #require((0..<3).first { harness.machines[$0].core != nil })
        #expect(harness.publish(node: living, "news", text) == 201)
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        #expect(harness.run { harness.isSettled("news") })
        harness.run(for: .seconds(5))
        let first = try #require(harness.firstSequence("news", 0))
        #expect((140...180).contains(first))
        for nodeIndex in 1..<3 { #expect(harness.firstSequence("news", nodeIndex) == first) }
    }

    @Test func `max_age expires messages on all replicas without a publish`() throws {
        let harness = harness { $0.retention.maxAge = 3_000_000_000 }
        #expect(harness.publish(node: 0, "news", "old") == 1)
        harness.run(for: .seconds(2))
        #expect(harness.publish(node: 1, "news", "new") == 2)
        harness.run(for: .milliseconds(1_800))
        for nodeIndex in 0..<3 { #expect(harness.firstSequence("news", nodeIndex) == 2) }
        harness.run(for: .seconds(3))
        for nodeIndex in 0..<3 { #expect(harness.firstSequence("news", nodeIndex) == 3) }
        #expect(harness.publish(node: 2, "news", "next") == 3)
    }

    @Test func `a leader whose clock is a year ahead expires no message early`() throws {
        let harness = harness { $0.retention.maxAge = 3_600_000_000_000 }
        #expect(harness.publish(node: 0, "news", "kept") == 1)
        let leader = try #require(harness.leader("news"))
        harness.machines[leader].clockAhead = 31_536_000_000_000_000
        harness.run(for: .seconds(5))
        #expect(harness.publish(node: leader, "news", "next") == 2)
        harness.run(for: .seconds(5))
        for nodeIndex in 0..<3 { #expect(harness.firstSequence("news", nodeIndex) == 1) }
    }
}
