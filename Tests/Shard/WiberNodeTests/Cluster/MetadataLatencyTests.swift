import Testing
import WiberBase
import WiberMeta
import WiberSettings

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

/// A message takes at most 1 ms here, and a disk job 1 ms.
///
/// The shortest retry interval is 50 ms, so a step that waits for a timer exceeds the limits.
@Suite("Metadata commands do not wait for timers")
struct MetadataLatencyTests {
    private func cluster(nodes: Int = 3, seed: UInt64 = 1) -> NodeHarness {
        var options = NodeHarness.Options()
        (options.nodes, options.seed, options.slowestJob) = (nodes, seed, 1)
        options.autoCreateTopics = false
        let harness = NodeHarness(options)
        for node in 0..<nodes { #expect(harness.becomesReady(node)) }
        harness.run(for: .seconds(2))
        return harness
    }

    private func create(_ name: String, replicas: Int = 3) -> AdminCommand {
        .createTopic(TopicConfiguration(name: name, replicas: replicas))
    }

    private func milliseconds(_ harness: NodeHarness, _ body: () -> Void) -> UInt64 {
        let start = harness.now
        body()
        return harness.now.since(start).nanoseconds / 1_000_000
    }

    private func configurations(_ name: String, _ harness: NodeHarness) -> [TopicConfiguration] {
        harness.machines.compactMap(\.core?.meta).compactMap { meta in
            meta.group(named: TopicName(qualified: name)).flatMap(meta.topic)?.configuration
        }
    }

    private func metaLeader(_ harness: NodeHarness) throws -> Int {
        try #require(harness.machines.firstIndex { $0.core?.groups.meta.isLeader == true })
    }

    @Test(arguments: [(1, 1), (3, 3), (3, 1), (5, 3)])
    func `a new topic stores a publish through any node at once`(nodes: Int, replicas: Int) {
        let harness = cluster(nodes: nodes)
        for number in 0..<25 {
            let name = "t\(number)"
            let took = milliseconds(harness) {
                let command = create(name, replicas: replicas)
                #expect(harness.administer(at: number % nodes, command) == .done)
                #expect(configurations(name, harness).count == nodes)
                #expect(harness.publish(node: number / 5 % nodes, name, "a") == 1)
            }
            #expect(took < 20, "topic \(name)")
        }
    }

    @Test func `a read and a purge of a new topic wait only for its election`() {
        let harness = cluster()
        for number in 0..<9 {
            let took = milliseconds(harness) {
                harness.administer(at: 0, create("r\(number)"))
                #expect(harness.history("r\(number)", number / 3).contains("[]"))
                harness.administer(at: 0, create("p\(number)"))
                #expect(
                    harness.administer(at: number / 3, .keep(topic: "p\(number)", newest: 1))
                        == .done
                )
            }
            #expect(took < 35, "topic \(number)")
        }
    }

    @Test func `every node has applied an update or a deletion when it is answered`() {
        let harness = cluster()
        var changes = TopicChanges()
        changes["subjects"] = .list(["other"])
        for node in 0..<3 {
            let took = milliseconds(harness) {
                harness.administer(at: node, create("news"))
                #expect(harness.administer(at: node, .updateTopic(name: "news", changes)) == .done)
                #expect(configurations("news", harness).count { $0.subjects == ["other"] } == 3)
                #expect(harness.administer(at: node, .deleteTopic(name: "news")) == .done)
                #expect(configurations("news", harness).isEmpty)
            }
            #expect(took < 35)
        }
    }

    @Test func `concurrent commands are queued, and validated one after another`() {
        let harness = cluster()
        for node in 0..<3 {
            for number in 0..<10 {
                harness.handle(node, .admin(UInt64(number), create("t\(number)")))
            }
        }
        let outcomes = { harness.machines.flatMap(\.outcomes) }
        #expect(harness.run(within: .milliseconds(50)) { outcomes().count == 30 })
        #expect(outcomes().count { $0 == .done } == 10)
        #expect(outcomes().count { "\($0)".contains("already exists") } == 20)
    }

    @Test func `a node knows the topic when it reports that the topic exists`() throws {
        let harness = cluster()
        let leader = try metaLeader(harness)
        let absent = (leader + 1) % 3
        harness.kill(absent)
        harness.administer(at: leader, create("news"))
        harness.start(absent)
        let outcome = harness.administer(at: absent, create("news"))
        #expect(outcome.debugDescription.contains("already exists"))
        #expect(configurations("news", harness).count == 3)
    }

    @Test func `a slow disk does not delay a command`() throws {
        let harness = cluster()
        let leader = try metaLeader(harness)
        harness.machines[(leader + 1) % 3].isDiskHung = true
        #expect(harness.administer(at: leader, within: .milliseconds(10), create("news")) == .done)
        #expect(configurations("news", harness).count == 3)
    }

    @Test func `a command waits at most a second for a node that misses it`() throws {
        let harness = cluster()
        let leader = try metaLeader(harness)
        harness.cut(leader, (leader + 1) % 3)
        let took = milliseconds(harness) {
            #expect(harness.administer(at: (leader + 2) % 3, create("news")) == .done)
        }
        #expect((800...1_000).contains(took))
    }

    @Test func `neither a command nor the first election waits for a node that is down`() throws {
        let harness = cluster()
        let leader = try metaLeader(harness)
        harness.kill((leader + 1) % 3)
        harness.run(for: .seconds(1))
        for number in 0..<6 {
            let took = milliseconds(harness) {
                #expect(harness.administer(at: leader, create("t\(number)")) == .done)
                #expect(harness.publish(node: leader, "t\(number)", "a") == 1)
            }
            #expect(took < 20)
        }
    }

    @Test func `a replica that is created late learns of its leader at once`() throws {
        let harness = cluster()
        let leader = try metaLeader(harness)
        let slow = (leader + 1) % 3
        for number in 0..<3 {
            harness.cut(leader, slow)
            harness.after(.milliseconds(15)) { $0.heal() }
            harness.administer(at: leader, create("t\(number)"))
            #expect(harness.run(within: .milliseconds(12)) { harness.isSettled("t\(number)") })
        }
    }

    @Test func `a deposed leader returns its queued commands, and the next one takes them`() throws
    {
        let harness = cluster()
        let leader = try metaLeader(harness)
        harness.isolate(leader)
        harness.handle(leader, .admin(1, create("first")))
        harness.handle(leader, .admin(2, create("second")))
        harness.run(for: .seconds(2))
        harness.heal()
        #expect(harness.run { harness.machines[leader].outcomes.count == 2 })
        #expect(harness.machines[leader].outcomes.last == .done)
        #expect(configurations("second", harness).count >= 2)
    }
}
