import TestDisk
import Testing
import WiberBase

@testable import WiberLog
@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

/// See docs/design/disk-space.md#deleting-on-a-full-disk.
@Suite("Freeing space on a full disk")
struct ReclaimTests {
    private static let publish = "PUB s.a " + String(repeating: "x", count: 900)

    private func store(_ count: Int, _ harness: NodeHarness, at nodeIndex: Int = 0) {
        for _ in 0..<count {
            #expect(harness.ask(node: nodeIndex, Self.publish).first?.hasPrefix("OK") == true)
        }
    }

    /// The size of the files of the stream `S`.
    private func size(_ harness: NodeHarness, _ nodeIndex: Int) -> Int {
        let disk = harness.machines[nodeIndex].disk
        return disk.paths.filter { $0.contains("-S/") }.reduce(0) { $0 + disk.bytes($1).count }
    }

    /// Puts all nodes below their reserve.
    private func runLow(_ harness: NodeHarness) {
        for nodeIndex in harness.machines.indices {
            #expect(size(harness, nodeIndex) > 16 << 10)
            harness.handle(nodeIndex, .diskSpace(free: 20 << 20, of: 100 << 30))
        }
        harness.run(for: .seconds(1))
    }

    private func isFreed(_ harness: NodeHarness) -> Bool {
        for _ in 0..<100 {
            if harness.machines.indices.allSatisfy({ size(harness, $0) < 8 << 10 }) { return true }
            harness.run(for: .milliseconds(100))
        }
        return false
    }

    @Test(arguments: [
        (1, ""), (3, ""), (1, #"{"keep":2}"#), (3, #"{"keep":2}"#), (1, #"{"filter":"s.a"}"#),
    ])
    func `a purge frees the newest segment too`(nodes: Int, request: String) {
        let harness = NodeHarness.stream(nodes: nodes, replicas: nodes)
        harness.store(letters: "b")
        store(25, harness)
        harness.addConsumer()
        runLow(harness)
        #expect(harness.streams("PURGE.S", request).contains("success"))
        let contents = harness.contents()
        #expect(isFreed(harness))

        let end = harness.applied("S", 0)?.rawValue ?? 0
        harness.run(for: .seconds(10))
        #expect(harness.applied("S", 0)?.rawValue ?? .max <= end + 1)
        for nodeIndex in 0..<nodes { harness.restart(nodeIndex) }
        #expect(harness.contents() == contents)
        #expect(harness.consumerAPI("INFO.S.C").number(of: "num_pending") == contents[0])
    }

    @Test(arguments: [#""max_msgs":1"#, #""max_age":2000000000,"duplicate_window":1000000000"#])
    func `a lower limit frees the newest segment too`(limit: String) {
        let harness = NodeHarness.stream()
        store(25, harness)
        runLow(harness)
        #expect(!harness.configure("UPDATE", limit).contains("error"))
        #expect(isFreed(harness))
    }

    @Test func `acknowledgements free the segments of a work queue`() {
        let harness = NodeHarness.stream(#""retention":"workqueue""#)
        harness.addConsumer()
        store(50, harness)
        runLow(harness)
        let worker = Worker(harness, on: 0)
        worker.confirm(worker.take(50))
        #expect(isFreed(harness))
    }

    @Test func `a node refuses publishes before its unflushed messages outgrow the free space`() {
        let harness = NodeHarness.stream()
        harness.handle(0, .diskSpace(free: 2_000, of: 20_000))
        let replies = (0..<5).compactMap { _ in harness.ask(node: 0, Self.publish).first }
        #expect(replies.first == "OK 1")
        #expect(replies.last?.hasPrefix("ERR DISK_FULL The disk of node n1 is full") == true)
        harness.handle(0, .diskSpace(free: 19_000, of: 20_000))
        store(1, harness)
    }

    @Test func `a leader stops admitting when the majority is full, so that a purge commits`()
        throws
    {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        let leader = try #require(harness.leader("S"))
        store(80, harness)
        for follower in 0..<3 where follower != leader {
            harness.machines[follower].disk.setFull(true)
        }
        var reply = "OK"
        for _ in 0..<300 where reply.hasPrefix("OK") {
            reply = harness.ask(node: leader, Self.publish).first ?? ""
        }
        #expect(reply.hasPrefix("ERR DISK_FULL Topic S"), "\(reply)")
        #expect(harness.administer(at: leader, .keep(topic: "S", newest: 0)) == .done)
        for machine in harness.machines { machine.disk.setFull(false) }
        #expect(harness.run { harness.machines.allSatisfy { $0.core?.fullDisk == nil } })
        harness.run(for: .milliseconds(100))
        store(1, harness)
    }

    @Test func `a full follower that cannot receive a purge deletes the purged segments`() throws {
        var options = NodeHarness.Options()
        options.log.memoryBudget = 32 << 10
        let harness = NodeHarness(options)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        harness.stream("S", #""subjects":["s.>"],"num_replicas":3"#)
        let leader = try #require(harness.leader("S"))
        let full = (leader + 1) % 3
        store(140, harness, at: leader)
        harness.machines[full].disk.setFull(true)
        store(240, harness, at: leader)
        let before = size(harness, full)
        #expect(harness.administer(at: leader, .purge(topic: "S", before: Sequence(110))) == .done)
        harness.run(for: .seconds(15))
        #expect(harness.firstSequence("S", full) == 1)
        #expect(size(harness, full) < before - (64 << 10))

        harness.cutPower(full)
        harness.start(full)
        harness.machines[full].disk.setFull(false)
        #expect(harness.run { harness.isSettled("S") && harness.firstSequence("S", full) == 110 })
    }
}
