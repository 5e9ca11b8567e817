import TestDisk
import Testing
import WiberBase

@testable import WiberNode

@Suite("Damage that a read finds is repaired from another replica")
struct RepairTests {
    /// A topic whose oldest segments are on disk only, and what HISTORY says of it.
    private func coldLab(
        nodes: Int = 3,
        seed: UInt64 = 1
    ) throws -> (harness: NodeHarness, history: String) {
        let harness = NodeHarness(nodes: nodes, seed: seed)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        harness.fill("news")
        for place in harness.machines.indices {
            #expect(harness.isCold("news", place))
            #expect(harness.segments("news", place).count > 2)
        }
        let history = harness.history("news", 0)
        #expect(history.contains("\"count\":901"))
        return (harness, history)
    }

    /// A comparison whose failure does not print 100 kB.
    private func isSame<Value: Equatable>(_ one: Value, _ other: Value) -> Bool { one == other }

    @Test(arguments: 0..<3, [65, 90, 200, 300, 1_000, 20_000])
    func `a flipped bit anywhere in a chunk is repaired and served`(place: Int, byte: Int) throws {
        let (harness, history) = try coldLab()
        let path = harness.segments("news", place)[0]
        let before = harness.machines[place].disk.bytes(path)
        for bit in [0, 3, 7] { harness.flip(path, bit: byte * 8 + bit, on: place) }
        #expect(isSame(harness.history("news", place), history))
        #expect(harness.counter("repairs", place) == 1)
        #expect(isSame(harness.machines[place].disk.bytes(path), before))
        let kept = harness.machines[place].disk.paths.filter { $0.hasPrefix("quarantine/") }
        #expect(kept.count == 1)
        let text = String(
            decoding: harness.machines[place].disk.bytes(kept[0]).prefix(80),
            as: UTF8.self
        )
        #expect(text.hasPrefix(path))
        #expect(isSame(harness.history("news", place), history))
        #expect(harness.counter("repairs", place) == 1, "it is damaged no more")
    }

    @Test func `pages of zeros, a lost end and damaged tables are repaired, in one history`() throws
    {
        let (harness, history) = try coldLab()
        let paths = harness.segments("news", 1)
        let before = paths.map { harness.machines[1].disk.bytes($0) }
        harness.erase(paths[0], 4_096..<16_384, on: 1)
        harness.machines[1].disk.set(paths[1], Array(before[1].prefix(9_000)))
        // Of a segment that is closed for sure, whatever the last one is.
        harness.erase(paths[0], before[0].count - 300..<before[0].count - 128, on: 1)
        #expect(isSame(harness.history("news", 1), history))
        // The trailer of the second follows at the next start: memory knows what it says.
        #expect(isSame(harness.machines[1].disk.bytes(paths[0]), before[0]))
        #expect(isSame(harness.machines[1].disk.bytes(paths[1]), before[1]))
        #expect(harness.counter("repairs_failed", 1) == 0)
    }

    @Test func `each replica damaged elsewhere: all are repaired from each other`() throws {
        let (harness, history) = try coldLab()
        let path = harness.segments("news", 0)[0]
        let before = harness.machines[0].disk.bytes(path)
        for (turn, byte) in stride(from: 100, to: before.count - 1_000, by: 1_500).enumerated() {
            harness.flip(path, bit: byte * 8, on: turn % 3)
        }
        let clients = (0..<3).map { harness.connect(to: $0) }
        for client in clients { harness.ask(client, "HISTORY news 1 1000") }
        for client in clients { #expect(isSame(harness.answers(client).joined(), history)) }
        for place in 0..<3 {
            #expect(isSame(harness.machines[place].disk.bytes(path), before))
            #expect(harness.counter("repairs", place) > 3)
        }
    }

    @Test func `a subscription and a follower far behind go over damage, too`() throws {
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
        for (place, line) in reader.messages.enumerated() {
            #expect(line.hasPrefix("MSG news \(place + 1) "))
        }
        #expect(harness.digests("news", behind) == harness.digests("news", leader))
    }

    @Test func `what nobody has fails after a while, and says so`() throws {
        let (harness, _) = try coldLab()
        for place in 0..<3 {
            harness.flip(harness.segments("news", place)[0], bit: 8 * 500, on: place)
        }
        let reply = harness.history("news", 2)
        #expect(reply.hasPrefix("ERR STORAGE"), "\(reply)")
        #expect(harness.counter("repairs_failed", 2) == 1)
        #expect(harness.publish(node: 2, "news", "still") == 902)
    }

    @Test func `a node without peers says that it cannot read its disk`() throws {
        let (harness, _) = try coldLab(nodes: 1)
        harness.flip(harness.segments("news", 0)[0], bit: 8 * 500, on: 0)
        #expect(harness.history("news", 0).hasPrefix("ERR STORAGE"))
    }

    @Test(arguments: 1...6)
    func `repairs go on while publishing goes on and nodes die`(seed: UInt64) throws {
        let (harness, _) = try coldLab(seed: seed)
        let ledger = ClientHistory()
        let clients = (0..<3).map { harness.connect(to: $0) }
        let path = harness.segments("news", 0)[0]
        for round in 0..<30 {
            for client in clients where !client.isClosed {
                ledger.publish(harness, client, "news", count: 3)
            }
            let place = round % 3
            harness.flip(path, bit: (700 + round * 900) * 8, on: place)
            if harness.machines[place].core != nil {
                let reader = harness.connect(to: place)
                harness.ask(reader, "SUB news 1")
            }
            harness.run(for: .milliseconds(20))
            if round == 10 { harness.kill(1) }
            if round == 15 { harness.start(1) }
        }
        #expect(harness.machines[1].failure == nil)
        #expect(harness.run { harness.isSettled("news") })
        for place in 0..<3 { #expect(!harness.history("news", place).hasPrefix("ERR")) }
        ledger.check(harness, "news")
        #expect(ledger.acknowledged > 100)
    }
}
