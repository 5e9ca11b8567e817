import TestDisk
import Testing
import WiberBase

@testable import WiberNode

@Suite("Repair of damage that a read finds")
struct RepairTests {
    /// A topic whose oldest segments are on disk only, and its HISTORY reply.
    private func coldHarness(
        nodes: Int = 3,
        seed: UInt64 = 1
    ) throws -> (harness: NodeHarness, history: String) {
        let harness = NodeHarness(nodes: nodes, seed: seed)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        harness.fill("news")
        for nodeIndex in harness.machines.indices {
            #expect(harness.isCold("news", nodeIndex))
            #expect(harness.segments("news", nodeIndex).count > 2)
        }
        let history = harness.history("news", 0)
        #expect(history.contains("\"count\":901"))
        return (harness, history)
    }

    /// A comparison whose failure does not print 100 kB.
    private func isSame<Value: Equatable>(_ one: Value, _ other: Value) -> Bool { one == other }

    @Test(arguments: 0..<3, [65, 90, 200, 300, 1_000, 20_000])
    func `a flipped bit anywhere in a chunk is repaired and served`(
        nodeIndex: Int,
        byte: Int
    ) throws {
        let (harness, history) = try coldHarness()
        let path = harness.segments("news", nodeIndex)[0]
        let before = harness.machines[nodeIndex].disk.bytes(path)
        for bit in [0, 3, 7] { harness.flip(path, bit: byte * 8 + bit, on: nodeIndex) }
        #expect(isSame(harness.history("news", nodeIndex), history))
        #expect(harness.counter("repairs", nodeIndex) == 1)
        #expect(isSame(harness.machines[nodeIndex].disk.bytes(path), before))
        let kept = harness.machines[nodeIndex].disk.paths.filter { $0.hasPrefix("quarantine/") }
        #expect(kept.count == 1)
        let text = String(
            decoding: harness.machines[nodeIndex].disk.bytes(kept[0]).prefix(80),
            as: UTF8.self
        )
        #expect(text.hasPrefix(path))
        #expect(isSame(harness.history("news", nodeIndex), history))
        #expect(harness.counter("repairs", nodeIndex) == 1, "no second repair is needed")
    }

    @Test func `one read repairs zeroed pages, truncation and damaged tables`() throws {
        let (harness, history) = try coldHarness()
        let paths = harness.segments("news", 1)
        let before = paths.map { harness.machines[1].disk.bytes($0) }
        harness.erase(paths[0], 4_096..<16_384, on: 1)
        harness.machines[1].disk.set(paths[1], Array(before[1].prefix(9_000)))
        // Damage the tables of the first segment, which is certainly closed.
        harness.erase(paths[0], before[0].count - 300..<before[0].count - 128, on: 1)
        #expect(isSame(harness.history("news", 1), history))
        // The second segment's trailer is checked at the next start. Until then, it is cached.
        #expect(isSame(harness.machines[1].disk.bytes(paths[0]), before[0]))
        #expect(isSame(harness.machines[1].disk.bytes(paths[1]), before[1]))
        #expect(harness.counter("repairs_failed", 1) == 0)
    }

    @Test func `replicas with different damage repair each other`() throws {
        let (harness, history) = try coldHarness()
        let path = harness.segments("news", 0)[0]
        let before = harness.machines[0].disk.bytes(path)
        for (step, byte) in stride(from: 100, to: before.count - 1_000, by: 1_500).enumerated() {
            harness.flip(path, bit: byte * 8, on: step % 3)
        }
        let clients = (0..<3).map { harness.connect(to: $0) }
        for client in clients { harness.ask(client, "HISTORY news 1 1000") }
        for client in clients { #expect(isSame(harness.answers(client).joined(), history)) }
        for nodeIndex in 0..<3 {
            #expect(isSame(harness.machines[nodeIndex].disk.bytes(path), before))
            #expect(harness.counter("repairs", nodeIndex) > 3)
        }
    }

    @Test func `reads for a subscription and a lagging follower trigger a repair`() throws {
        let harness = NodeHarness(nodes: 3)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        #expect(harness.run { harness.isSettled("news") })
        let leader = try #require(harness.leader("news"))
        let behind = (leader + 1) % 3
        harness.kill(behind)
        harness.fill("news")
        harness.flip(harness.segments("news", leader)[0], bit: 3_000 * 8, on: leader)
        let reader = harness.connect(to: leader)
        harness.ask(reader, "SUB news 1")
        harness.start(behind)
        #expect(harness.run { reader.messages.count == 901 && harness.isSettled("news") })
        #expect(harness.counter("repairs", leader) == 1)
        for (position, line) in reader.messages.enumerated() {
            #expect(line.hasPrefix("MSG news \(position + 1) "))
        }
        #expect(harness.digests("news", behind) == harness.digests("news", leader))
    }

    @Test func `a read fails if every replica is damaged`() throws {
        let (harness, _) = try coldHarness()
        for nodeIndex in 0..<3 {
            harness.flip(harness.segments("news", nodeIndex)[0], bit: 8 * 500, on: nodeIndex)
        }
        let reply = harness.history("news", 2)
        #expect(reply.hasPrefix("ERR STORAGE"), "\(reply)")
        #expect(harness.counter("repairs_failed", 2) == 1)
        #expect(harness.publish(node: 2, "news", "still") == 902)
    }

    @Test func `a node without peers reports a storage error`() throws {
        let (harness, _) = try coldHarness(nodes: 1)
        harness.flip(harness.segments("news", 0)[0], bit: 8 * 500, on: 0)
        #expect(harness.history("news", 0).hasPrefix("ERR STORAGE"))
    }

    @Test(arguments: 1...6)
    func `repairs continue during publishes and crashes`(seed: UInt64) throws {
        let (harness, _) = try coldHarness(seed: seed)
        let clientHistory = ClientHistory()
        let clients = (0..<3).map { harness.connect(to: $0) }
        let path = harness.segments("news", 0)[0]
        for round in 0..<30 {
            for client in clients where !client.isClosed {
                clientHistory.publish(harness, client, "news", count: 3)
            }
            let nodeIndex = round % 3
            harness.flip(path, bit: (700 + round * 900) * 8, on: nodeIndex)
            if harness.machines[nodeIndex].core != nil {
                let reader = harness.connect(to: nodeIndex)
                harness.ask(reader, "SUB news 1")
            }
            harness.run(for: .milliseconds(20))
            if round == 10 { harness.kill(1) }
            if round == 15 { harness.start(1) }
        }
        #expect(harness.machines[1].failure == nil)
        #expect(harness.run { harness.isSettled("news") })
        for nodeIndex in 0..<3 { #expect(!harness.history("news", nodeIndex).hasPrefix("ERR")) }
        clientHistory.check(harness, "news")
        #expect(clientHistory.acknowledged > 100)
    }
}
