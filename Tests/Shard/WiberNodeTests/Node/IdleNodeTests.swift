import Testing
import WiberBase
import WiberLog
import WiberReplica
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

@Suite("An idle node")
struct IdleNodeTests {
    private static let second: UInt64 = 1_000_000_000

    /// A node that fails the test if a topic sleeps while it has work.
    private func node(_ settings: String = "") -> NodeHarness {
        let harness = NodeHarness.single(settings) { $0.hasPeerPorts = false }
        harness.machines[0].core?.inspector.watchSleepingTopics {
            Issue.record("Group \($0) sleeps, but \($1) has work.")
        }
        return harness
    }

    private func topic(_ harness: NodeHarness) throws -> TopicState {
        let core = try #require(harness.machines[0].core)
        return core.groups[try #require(core.slotOfName[Array("S".utf8)])].topic
    }

    @Test func `a node without peers wakes up once a second, and at once for a client`() {
        let harness = node()
        let client = harness.natsClient(0)
        _ = harness.publish(client, "s.a")
        harness.run(for: .seconds(10))
        let before = harness.turns
        harness.run(for: .seconds(20))
        #expect(harness.turns - before <= 21)
        #expect(harness.publish(client, "s.a").contains(#""seq":2"#))
        let busy = harness.turns
        harness.run(for: .seconds(1))
        #expect(harness.turns - busy >= 10)
    }

    @Test(arguments: [1, 3])
    func `idle topics are not visited every second`(nodes: Int) throws {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.topics = (0..<30).map { TopicConfiguration(name: "t\($0)", replicas: nodes) }
        let harness = NodeHarness(options)
        for index in 0..<30 { #expect(harness.publish(node: 0, "t\(index)", "a") == 1) }
        harness.run(for: .seconds(5))
        for core in harness.machines.compactMap(\.core) {
            // The meta group is always due.
            #expect(core.groups.dueCount(by: core.shard.now) == 1)
        }
    }

    @Test(arguments: [(age: UInt64(20), late: UInt64(300)), (200, 1_300)])
    func `a sleeping topic's age limit takes effect on time`(age: UInt64, late: UInt64) throws {
        let harness = node(#""max_age":\#(age * Self.second),"duplicate_window":\#(Self.second)"#)
        _ = harness.publish(harness.natsClient(0), "s.a")
        harness.run(for: .seconds(age - 1))
        #expect(try topic(harness).liveMessages == 1)
        harness.run(for: .milliseconds(1_000 + late))
        #expect(try topic(harness).liveMessages == 0)
    }

    @Test func `a sleeping topic's TTL takes effect on time`() throws {
        let harness = node(#""allow_msg_ttl":true"#)
        _ = harness.publish(harness.natsClient(0), "s.a", "Nats-TTL: 100s")
        harness.run(for: .seconds(90))
        #expect(harness.machines[0].core?.groups.hasActive == false)
        harness.run(for: .seconds(9))
        #expect(try topic(harness).liveMessages == 1)
        harness.run(for: .milliseconds(1_300))
        #expect(try topic(harness).liveMessages == 0)
    }

    @Test func `a read wakes a sleeping topic, so that it can be repeated or time out`() throws {
        var options = NodeHarness.Options()
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        let harness = NodeHarness(options)
        #expect(harness.publish(node: 0, "news", "a") == 1)
        harness.run(for: .seconds(5))
        let leader = try #require(harness.leader("news"))
        let core = try #require(harness.machines[(leader + 1) % 3].core)
        let slot = try #require(core.slotOfName[Array("news".utf8)])
        #expect(!core.groups.isDue(slot))
        core.replicas.readIndex.request(slot) { _ in }
        #expect(core.groups.isDue(slot))
    }

    @Test func `an idle topic notices when a later flush syncs its first closed segment`() throws {
        let harness = NodeHarness.single { options in
            // A full WAL file would sync the segment while the topic is still active.
            (options.log.firstWALFileSize, options.log.walFileSize) = (1 << 20, 1 << 20)
        }
        let core = try #require(harness.machines[0].core)
        let slot = try #require(core.slotOfName[Array("S".utf8)])
        var isSynced: Bool {
            core.store.logs.closedSegment(core.groups[slot].id, after: .zero) != nil
        }
        let client = harness.natsClient(0)
        for _ in 0..<12 {
            _ = harness.publish(client, "s.a", "Padding: " + String(repeating: "x", count: 5_000))
        }
        harness.run(for: .seconds(10))
        try #require(harness.segments("S", 0).count > 1 && !isSynced)
        core.inspector.watchSleepingTopics {
            Issue.record("Group \($0) sleeps, but \($1) has work.")
        }
        core.store.segments.flush(.meta)
        harness.run(for: .seconds(3))
        #expect(isSynced)
    }

    @Test func `a sleeping topic forgets its message IDs when their window ends`() throws {
        let harness = node(#""duplicate_window":\#(15 * Self.second)"#)
        _ = harness.publish(harness.natsClient(0), "s.a", "Nats-Msg-Id: 1")
        harness.run(for: .seconds(14))
        #expect(try topic(harness).ids.count == 1)
        harness.run(for: .seconds(4))
        #expect(try topic(harness).ids.count == 0)
    }
}
