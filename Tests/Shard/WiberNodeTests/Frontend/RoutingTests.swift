import Testing
import WiberBase

@testable import WiberFrontend
@testable import WiberNode
@testable import WiberShardContext
@testable import WiberTransport

@Suite("Routing of NATS messages between nodes")
struct RoutingTests {
    private let harness = NodeHarness.news()

    private func client(_ nodeIndex: Int, _ commands: String = "") -> TestClient {
        let client = harness.connect(to: nodeIndex)
        let connect = "CONNECT {\"headers\":true,\"no_responders\":true}\r\n"
        harness.send(client, Array((connect + commands).utf8))
        return client
    }

    private func workers(_ count: Int, at nodeIndex: Int) -> [TestClient] {
        defer { harness.run(for: .milliseconds(100)) }
        return (0..<count).map { _ in client(nodeIndex, "SUB jobs pool 1\r\n") }
    }

    private func publish(_ count: Int, from client: TestClient) {
        harness.send(client, Array(String(repeating: "PUB jobs 1\r\nx\r\n", count: count).utf8))
        harness.run(for: .milliseconds(20))
    }

    /// Publishes 200 messages per worker, and expects each worker to get about that many.
    private func expectEqualShares(_ workers: [TestClient], from nodeIndex: Int) {
        let before = workers.map(\.messages.count)
        publish(200 * workers.count, from: client(nodeIndex))
        let shares = zip(workers, before).map { $0.messages.count - $1 }
        #expect(shares.reduce(0, +) == 200 * workers.count)
        #expect(shares.allSatisfy { (140...260).contains($0) }, "\(shares)")
    }

    /// Reports that the connection from the first node to another is full, or has space again.
    private func setWritable(_ isWritable: Bool, towards nodeIndex: Int) throws {
        let link = try #require(
            harness.machines[0].core?.peers[PeerIndex(offset: nodeIndex)].openLink
        )
        harness.handle(0, .writable(link, isWritable))
    }

    private var stalledCount: Int {
        harness.machines[0].core?.frontend.router.hub.stalled.count ?? -1
    }

    @Test(arguments: 0...2)
    func `every worker gets an equal share, wherever the publisher is`(nodeIndex: Int) {
        expectEqualShares(workers(2, at: 0) + workers(12, at: 1), from: nodeIndex)
    }

    @Test func `shares follow workers that unsubscribe, disconnect and reach their maximum`() {
        let all = workers(1, at: 0) + workers(6, at: 1)
        harness.send(all[3], Array("UNSUB 1\r\n".utf8))
        harness.send(all[4], Array("UNSUB 1 1\r\n".utf8))
        harness.disconnect(all[5])
        harness.disconnect(all[6])
        harness.run(for: .milliseconds(100))
        publish(100, from: client(2))
        #expect(all[4].messages.count == 1)
        expectEqualShares(Array(all[...2]), from: 2)
    }

    @Test func `workers are counted once when nodes reconnect while they subscribe`() {
        var all = workers(1, at: 0)
        harness.resetLinks(between: 1, 2)
        for _ in 0..<5 { all.append(client(1, "SUB jobs pool 1\r\n")) }
        let busy = client(1)
        for number in 0..<1_000 {
            harness.send(busy, Array("SUB other pool \(number)\r\n".utf8))
            harness.run(for: harness.microseconds(50...150))
        }
        harness.run(for: .seconds(1))
        #expect(harness.machines[2].core?.frontend.router.hub.subscriberCount == 1_006)
        expectEqualShares(all, from: 2)
    }

    @Test(arguments: [false, true])
    func `workers on a frozen or dead node get no share`(isKilled: Bool) {
        let healthy = workers(1, at: 0) + workers(3, at: 1)
        _ = workers(8, at: 2)
        if isKilled { harness.kill(2) } else { harness.isolate(2) }
        harness.run(for: .milliseconds(600))
        expectEqualShares(healthy, from: 0)
    }

    @Test func `a frozen node loses its messages and stalls no publisher`() throws {
        let (healthy, frozen) = (client(1, "SUB jobs 1\r\n"), client(2, "SUB jobs 1\r\n"))
        let publisher = client(0)
        harness.run(for: .milliseconds(100))
        harness.isolate(2)
        try setWritable(false, towards: 2)
        publish(1, from: publisher)
        #expect(harness.run(within: .milliseconds(600)) { stalledCount == 0 })
        harness.send(publisher, Array("SUB more 1\r\n".utf8))
        publish(10, from: publisher)
        #expect(stalledCount == 0 && healthy.messages.count == 11)
        #expect(harness.counter("nats_messages_unrouted", 0) == 10)
        #expect(harness.logLines.count { $0.contains("dropping core messages") } == 1)
        harness.heal()
        try setWritable(true, towards: 2)
        #expect(
            harness.run { harness.logLines.contains { $0.contains("again node=n3 dropped=10") } }
        )
        publish(1, from: publisher)
        #expect(frozen.messages.count == 2)
    }

    @Test func `a slow node that sends heartbeats loses nothing`() throws {
        let (slow, publisher) = (client(2, "SUB jobs 1\r\n"), client(0))
        harness.run(for: .milliseconds(100))
        try setWritable(false, towards: 2)
        publish(10, from: publisher)
        harness.run(for: .seconds(2))
        #expect(stalledCount == 1)
        try setWritable(true, towards: 2)
        #expect(stalledCount == 0 && slow.messages.count == 10)
        #expect(harness.counter("nats_messages_unrouted", 0) == 0)
    }

    @Test(arguments: [false, true])
    func `an unknown outcome gets no reply, and a later publish gets 10008`(isLeader: Bool) throws {
        let leader = try #require(harness.leader("news"))
        let nodeIndex = isLeader ? leader : (leader + 1) % 3
        let client = harness.natsClient(nodeIndex)
        #expect(harness.publish(client, "news").contains("\"seq\":1"))
        harness.isolate(nodeIndex)
        harness.begin(client, "news", [])
        harness.run(for: .seconds(12))
        #expect(
            client.messages.count == 1
                && harness.machines[nodeIndex].core?.inspector.owesNATSReplies == false
        )
        #expect(harness.publish(client, "news").contains("\"err_code\":10008"))
    }

    @Test func `a node without a replica does not forward to a frozen leader`() throws {
        var options = NodeHarness.Options()
        options.topics = [TopicConfiguration(name: "alone", replicas: 1)]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("alone") })
        let holder = try #require(harness.replicas("alone").first)
        let client = harness.natsClient((holder + 1) % 3)
        #expect(harness.publish(client, "alone").contains("\"seq\":1"))
        harness.isolate(holder)
        harness.run(for: .seconds(1))
        #expect(harness.publish(client, "alone").contains("\"err_code\":10008"))
    }

    @Test(arguments: [false, true])
    func `a node that restarts without a majority answers 10008`(isWiped: Bool) {
        for nodeIndex in 0..<3 { harness.kill(nodeIndex) }
        if isWiped { harness.wipe(0) }
        harness.start(0)
        let asking = client(0, "SUB inbox 1\r\nPUB news.eu inbox 1\r\nx\r\n")
        #expect(harness.run { asking.replies.contains { $0.contains("\"err_code\":10008") } })
        #expect(!asking.replies.contains { $0.contains("NATS/1.0 503") })
        #expect(harness.ask(node: 0, "PUB news.eu x").first?.hasPrefix("ERR NO_LEADER") == true)
        harness.send(asking, Array("PUB nobody inbox 1\r\nx\r\n".utf8))
        #expect(harness.run { asking.replies.contains { $0.contains("NATS/1.0 503") } })
    }
}
