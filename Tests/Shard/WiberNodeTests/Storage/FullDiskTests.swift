import TestDisk
import Testing
import WiberBase

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

/// See docs/design/write-ahead-log.md#write-errors.
@Suite("A full disk")
struct FullDiskTests {
    private static let text = String(repeating: "x", count: 900)

    private func harness(nodes: Int) -> NodeHarness {
        let harness = NodeHarness(nodes: nodes)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    /// Fills the disks, and publishes until each of these nodes has noticed.
    private func fillUp(_ harness: NodeHarness, _ nodeIndices: [Int]) {
        for nodeIndex in nodeIndices { harness.machines[nodeIndex].disk.setFull(true) }
        let client = harness.connect(to: nodeIndices[0])
        #expect(
            harness.run(within: .seconds(60)) {
                if client.waiting <= 0 { harness.ask(client, "PUB news \(Self.text)") }
                return nodeIndices.allSatisfy { harness.machines[$0].core?.fullDisk != nil }
            }
        )
        harness.disconnect(client)
    }

    private func metric(_ harness: NodeHarness, _ nodeIndex: Int) -> UInt64? {
        harness.machines[nodeIndex].core?.budget("disk_space", "exhausted")
    }

    @Test func `a single node refuses publishes, serves reads and recovers`() {
        let harness = harness(nodes: 1)
        #expect(metric(harness, 0) == 0)
        fillUp(harness, [0])
        let client = harness.connect(to: 0)
        harness.ask(client, "PUB news no", "PUB other no", "HISTORY news 1 1")
        let replies = harness.answers(client)
        #expect(replies.count == 3)
        for reply in replies.prefix(2) {
            #expect(reply.hasPrefix("ERR DISK_FULL The disk of node n1 is full"))
        }
        #expect(replies.last?.contains("\"first\"") == true)
        #expect(harness.run { metric(harness, 0) == 1 })
        #expect(harness.machines[0].core?.readiness() == nil)
        harness.machines[0].disk.setFull(false)
        #expect(harness.run { harness.machines[0].core?.fullDisk == nil })
        #expect(harness.publish(node: 0, "news", "yes") != nil)
        #expect(harness.publish(node: 0, "other", "yes") == 1)
        #expect(harness.run(within: .seconds(11)) { metric(harness, 0) == 0 })
        #expect(harness.machines[0].core?.readiness() == nil)
        #expect(!harness.messages("news", 0).contains { $0.text == "no" })
        for line in ["budget exhausted", "budget recovered"] {
            #expect(harness.logLines.filter { $0.contains(line) }.count == 1)
        }
    }

    @Test(arguments: 1...6)
    func `leadership moves to a node with disk space, and no publish fails`(seed: UInt64) throws {
        let harness = NodeHarness(nodes: 3, seed: seed)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        #expect(harness.run { harness.isSettled("news") })
        let full = try #require(harness.leader("news"))
        harness.machines[full].disk.setFull(true)
        let client = harness.connect(to: full)
        for _ in 0..<300 {
            harness.ask(client, "PUB news \(Self.text)")
            harness.run(for: .milliseconds(10))
        }
        #expect(harness.answers(client).allSatisfy { Reply($0).sequence != nil })
        #expect(harness.machines[full].core?.fullDisk != nil)
        #expect(harness.leader("news") != full)
        for group in harness.machines[full].core.map({ Array($0.groups) }) ?? [] {
            #expect(!group.isLeader)
        }
        harness.machines[full].disk.setFull(false)
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.messages("news", full).count == 301)
    }

    @Test func `if all disks are full, every node returns the leader's refusal`() throws {
        let harness = harness(nodes: 3)
        fillUp(harness, [0, 1, 2])
        harness.run(for: .seconds(3))
        let leader = try #require(harness.leader("news"))
        for nodeIndex in 0..<3 {
            let replies = harness.ask(node: nodeIndex, "PUB news no")
            #expect(
                replies.first?.hasPrefix("ERR DISK_FULL The disk of node n\(leader + 1)") == true
            )
        }
        #expect(harness.ask(node: leader, "HISTORY news 1 1").first?.contains("\"first\"") == true)
        for nodeIndex in 0..<3 { harness.machines[nodeIndex].disk.setFull(false) }
        #expect(harness.run { harness.machines.allSatisfy { $0.core?.fullDisk == nil } })
        for nodeIndex in 0..<3 { #expect(harness.publish(node: nodeIndex, "news", "yes") != nil) }
        #expect(!harness.messages("news", 0).contains { $0.text == "no" })
    }

    @Test func `a full leader without a successor keeps serving reads`() throws {
        let harness = harness(nodes: 3)
        let leader = try #require(harness.leader("news"))
        harness.kill((leader + 1) % 3)
        #expect(harness.publish(node: leader, "news", "second") == 2)
        fillUp(harness, [leader])
        harness.run(for: .seconds(3))
        #expect(harness.leader("news") == leader)
        #expect(harness.ask(node: leader, "PUB news no").first?.hasPrefix("ERR DISK_FULL") == true)
        #expect(harness.ask(node: leader, "HISTORY news 2 1").first?.contains("second") == true)
    }

    private func setFree(_ harness: NodeHarness, _ nodeIndex: Int, _ free: UInt64) {
        harness.handle(nodeIndex, .diskSpace(free: free, of: 100 << 30))
    }

    @Test func `below the reserve, publishes are refused and purges work`() throws {
        let harness = harness(nodes: 3)
        let reserve: UInt64 = 256 << 20
        for nodeIndex in 0..<3 { setFree(harness, nodeIndex, reserve) }
        let low = try #require(harness.leader("news"))
        #expect(harness.publish(node: low, "news", "second") == 2)
        setFree(harness, low, reserve - 1)
        #expect(harness.run { harness.leader("news").map { $0 != low } ?? false })
        #expect(harness.publish(node: low, "news", "third") == 3)
        #expect(harness.machines[low].core?.readiness() == nil)
        for nodeIndex in 0..<3 { setFree(harness, nodeIndex, reserve - 1) }
        harness.run(for: .seconds(3))
        let leader = try #require(harness.leader("news"))
        for nodeIndex in 0..<3 {
            let reply = harness.ask(node: nodeIndex, "PUB news no").first
            let text = "has less than \(reserve) bytes free (disk_reserve)"
            #expect(reply?.hasPrefix("ERR DISK_FULL Node n\(leader + 1) \(text)") == true)
        }
        #expect(harness.ask(node: leader, "HISTORY news 1 1").first?.contains("\"first\"") == true)
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(3))) == .done)
        // Recovery needs 25% more than the reserve, to prevent flapping.
        for nodeIndex in 0..<3 { setFree(harness, nodeIndex, reserve + reserve / 4 - 1) }
        #expect(harness.machines.allSatisfy { $0.core?.fullDisk != nil })
        for nodeIndex in 0..<3 { setFree(harness, nodeIndex, reserve + reserve / 4) }
        #expect(harness.publish(node: 0, "news", "fourth") == 4)
        #expect(!harness.messages("news", 0).contains { $0.text == "no" })
    }

    @Test(arguments: [1, 3])
    func `purges and deletions work on a completely full disk`(nodes: Int) {
        let harness = harness(nodes: nodes)
        let command = AdminCommand.createTopic(TopicConfiguration(name: "small", replicas: nodes))
        #expect(harness.administer(at: 0, command) == .done)
        fillUp(harness, Array(0..<nodes))
        harness.run(for: .seconds(3))
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(50))) == .done)
        #expect(harness.administer(at: 0, .deleteTopic(name: "news")) == .done)
        harness.run(for: .seconds(90))  // A deleted topic's files stay for a minute.
        for machine in harness.machines {
            #expect(!machine.disk.paths.contains { $0.contains("-news/") })
            machine.disk.setFull(false)
        }
        #expect(harness.run { harness.machines.allSatisfy { $0.core?.fullDisk == nil } })
        #expect(harness.publish(node: 0, "small", "yes") == 1)
    }

    @Test func `a topic that is deleted on a full disk frees its space at once`() {
        let harness = harness(nodes: 1)
        for _ in 0..<20 { #expect(harness.publish(node: 0, "news", Self.text) != nil) }
        let hasFiles = { harness.machines[0].disk.paths.contains { $0.contains("-news/") } }
        #expect(harness.run(until: hasFiles))
        fillUp(harness, [0])
        #expect(harness.administer(at: 0, .deleteTopic(name: "news")) == .done)
        #expect(harness.run(within: .seconds(10)) { !hasFiles() })
    }

    @Test func `a node whose disk hangs acknowledges nothing until it responds again`() {
        let harness = harness(nodes: 1)
        harness.handle(0, .diskFull(.hung, path: "topics/1-news/segment"))
        let reply = harness.ask(node: 0, "PUB news no").first
        #expect(reply?.hasPrefix("ERR DISK_FULL The disk of node n1 is not responding") == true)
        #expect(harness.machines[0].core?.readiness()?.contains("not responding") == true)
        #expect(harness.run { harness.machines[0].core?.budget("disk_response", "exhausted") == 1 })
        harness.handle(0, .diskResponds)
        #expect(harness.publish(node: 0, "news", "second") == 2)
    }

    @Test func `a leader whose disk hangs transfers its leadership`() throws {
        let harness = harness(nodes: 3)
        let hung = try #require(harness.leader("news"))
        harness.handle(hung, .diskFull(.hung, path: "topics/1-news/segment"))
        #expect(harness.run { harness.leader("news").map { $0 != hung } ?? false })
        #expect(harness.publish(node: hung, "news", "second") == 2)
    }

    @Test func `a node with a full disk stops when it is asked to`() {
        let harness = harness(nodes: 1)
        fillUp(harness, [0])
        harness.handle(0, .shutdown)
        #expect(harness.run { harness.machines[0].core == nil })
        #expect(harness.machines[0].failure == nil)
    }
}
