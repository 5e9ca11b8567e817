import TestDisk
import Testing
import WiberBackup
import WiberBase
import WiberLog

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("Disk use follows the live data")
struct DiskUseTests {
    private static let padding = String(repeating: "x", count: 2_000)
    private static let count = 60

    /// A stream `S` with a window of an hour, and segments that these tests never fill.
    private func stream(
        nodes: Int = 3,
        _ settings: String,
        options change: (inout NodeHarness.Options) -> Void = { _ in }
    ) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.log.segmentSize = 1 << 20
        options.cleanup.reclaimBytesMin = 4 << 10
        options.cleanup.restTime = .milliseconds(500)
        options.limits.replicaAbsence = .seconds(1)
        change(&options)
        let harness = NodeHarness(options)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        let all = #""num_replicas":\#(nodes),"duplicate_window":3600000000000,\#(settings)"#
        #expect(harness.configure("CREATE", all).contains(#""did_create":true"#))
        #expect(harness.run { harness.isSettled("S") })
        return harness
    }

    /// Publishes the messages with the IDs from 1 to ``count``, and returns the replies.
    @discardableResult
    private func publish(
        _ harness: NodeHarness,
        to topic: String = "s.a",
        at node: Int = 0
    ) -> [String] {
        let client = harness.connect(to: node)
        harness.ask(client, (1...Self.count).map { "PUBID \(topic) id\($0) \(Self.padding)" })
        return harness.answers(client)
    }

    private func expectDuplicates(
        _ harness: NodeHarness,
        in topic: String = "s.a",
        at node: Int = 0
    ) {
        let expected = (1...Self.count).map { "OK \($0) duplicate" }
        #expect(publish(harness, to: topic, at: node) == expected)
    }

    private func size(_ harness: NodeHarness, _ node: Int) -> Int {
        harness.segments("S", node).reduce(0) { $0 + harness.machines[node].disk.bytes($1).count }
    }

    /// Waits until the running replicas have less than a tenth of what was published.
    private func awaitFreeing(_ harness: NodeHarness) {
        let running = harness.machines.indices.filter { harness.machines[$0].core != nil }
        #expect(harness.eventually { running.allSatisfy { size(harness, $0) > 50_000 } })
        #expect(harness.eventually { running.allSatisfy { size(harness, $0) < 12_000 } })
    }

    private func cutPower(_ harness: NodeHarness) {
        for node in harness.machines.indices { harness.cutPower(node) }
        for node in harness.machines.indices { harness.start(node) }
        #expect(harness.run { harness.isSettled("S") })
    }

    @Test(arguments: [#""max_msgs":1"#, #""max_msgs_per_subject":1"#])
    func `a topic at rest keeps only digests, which survive a power cut`(limit: String) {
        let harness = stream(limit)
        publish(harness)
        awaitFreeing(harness)
        let end = harness.applied("S", 0)
        harness.run(for: .seconds(10))
        #expect(harness.applied("S", 0)?.rawValue ?? .max <= (end?.rawValue ?? 0) + 1)
        cutPower(harness)
        expectDuplicates(harness)
        #expect(harness.messages(of: "S", at: 1).contains(Self.padding))
    }

    @Test func `an emptied work queue frees its space, and keeps its consumer`() {
        let harness = stream(nodes: 1, #""retention":"workqueue""#)
        harness.addConsumer()
        publish(harness)
        let worker = Worker(harness, on: 0)
        worker.confirm(worker.take(Self.count))
        awaitFreeing(harness)
        cutPower(harness)
        expectDuplicates(harness)
        #expect(harness.consumerAPI("INFO.S.C").number(of: "num_pending") == 0)
    }

    @Test func `a replica that starts from a snapshot learns the relocated digests`() throws {
        let harness = stream(#""max_msgs":1"#)
        let leader = try #require(harness.leader("S"))
        let absent = (leader + 1) % 3
        harness.kill(absent)
        publish(harness, at: leader)
        awaitFreeing(harness)
        harness.start(absent)
        #expect(
            harness.eventually {
                harness.machines[absent].core?.metric("wiber_dedup_ids_on_disk")
                    == UInt64(Self.count)
            }
        )
        harness.kill(leader)
        #expect(harness.run { harness.leader("S").map { $0 != leader } ?? false })
        expectDuplicates(harness, at: absent)
    }

    @Test func `a follower frees dead messages that take little space on its leader`() throws {
        let harness = stream(#""compression":"s2""#) { options in
            options.log.segmentSize = 32 << 10
            options.cleanup.reclaimBytesMin = 256 << 10
            // The follower must have applied the purge before it looks for segments to compress.
            options.limits.compactionPause = .seconds(5)
        }
        let leader = try #require(harness.leader("S"))
        let absent = (leader + 1) % 3
        harness.kill(absent)
        harness.run(for: .seconds(3))
        // The IDs keep the segments after the purge.
        for number in 1...300 {
            let reply = harness.ask(node: leader, "PUBID s.a id\(number) \(Self.padding)")
            #expect(reply.first == "OK \(number)")
        }
        #expect(harness.eventually { size(harness, leader) < 200_000 })
        #expect(harness.streams("PURGE.S", at: leader).contains("success"))

        harness.start(absent)
        #expect(harness.eventually { size(harness, absent) > 500_000 })
        #expect(harness.eventually(within: 60) { size(harness, absent) < 320_000 })
        #expect(harness.ask(node: absent, "PUBID s.a id1 x").first == "OK 1 duplicate")
    }

    /// Purges the stream, and returns the `last_ts` that it had before.
    private func empty(_ harness: NodeHarness, at node: Int) -> Substring? {
        publish(harness, at: node)
        let time = lastTime(harness, at: node)
        #expect(time?.hasPrefix("0001") == false)
        #expect(harness.streams("PURGE.S", at: node).contains("success"))
        let running = harness.machines.indices.filter { harness.machines[$0].core != nil }
        harness.run(for: .seconds(10))
        #expect(harness.eventually { running.allSatisfy { size(harness, $0) < 12_000 } })
        return time
    }

    private func lastTime(_ harness: NodeHarness, at node: Int) -> Substring? {
        let info = harness.streams("INFO.S", at: node)
        return info.firstRange(of: #""last_ts":""#).map {
            info[$0.upperBound...].prefix { $0 != "\"" }
        }
    }

    private func expectLastID(_ harness: NodeHarness, at node: Int) {
        harness.run(for: .seconds(3))
        let client = harness.natsClient(node)
        func publish(after id: Int) -> String {
            harness.publish(client, "s.a", "Nats-Expected-Last-Msg-Id: id\(id)")
        }
        #expect(publish(after: Self.count - 1).number(of: "err_code") == 10_070)
        #expect(publish(after: Self.count).number(of: "seq") == UInt64(Self.count + 1))
        #expect(publish(after: Self.count).number(of: "err_code") == 10_070)
    }

    @Test func `an emptied topic keeps the time and the ID of its last message`() {
        let harness = stream(nodes: 1, #""discard":"old""#)
        let time = empty(harness, at: 0)
        cutPower(harness)
        #expect(harness.eventually { lastTime(harness, at: 0) == time })
        expectLastID(harness, at: 0)
    }

    @Test func `a replica that starts from a snapshot learns the last message`() throws {
        let harness = stream(#""discard":"old""#)
        let leader = try #require(harness.leader("S"))
        let absent = (leader + 1) % 3
        harness.kill(absent)
        harness.run(for: .seconds(3))
        let time = empty(harness, at: leader)
        harness.start(absent)
        func lastMessage(_ node: Int) -> LastMessage? {
            harness.machines[node].core?.groups.first { $0.configuration.name == "S" }?.lastMessage
        }
        #expect(lastMessage(leader)?.digest != nil)
        #expect(harness.eventually { lastMessage(absent) == lastMessage(leader) })
        cutPower(harness)
        #expect(harness.eventually { lastMessage(absent)?.digest != nil })
        #expect(harness.eventually { lastTime(harness, at: absent) == time })
        expectLastID(harness, at: absent)
    }

    @Test func `a backup has the relocated digests`() throws {
        let harness = stream(nodes: 1, #""max_msgs":1"#)
        publish(harness)
        awaitFreeing(harness)
        let blocks = harness.backUp("S", at: 0)
        #expect(harness.streams("DELETE.S").contains("success"))
        let topic = try NodeHarness.topic(blocks).restored(as: "S")
        #expect(harness.administer(at: 0, .createTopic(topic)) == .done)
        for block in blocks.dropFirst() {
            #expect(harness.importBlock(block, to: "S", at: 0) == .done)
        }
        #expect(harness.administer(at: 0, .finishRestore(topic: "S")) == .done)
        expectDuplicates(harness)
    }

    @Test func `a topic that keeps growing is not rewritten while it has space`() {
        let harness = stream(nodes: 1, #""max_msgs":1"#)
        for _ in 0..<40 {
            _ = harness.ask(node: 0, "PUB s.a \(Self.padding)")
            harness.run(for: .milliseconds(100))
        }
        #expect(harness.segments("S", 0).count == 1)
        awaitFreeing(harness)
    }
}
