import TestDisk
import Testing
import WiberBase

@testable import WiberNode

@Suite("Starting with damaged segments")
struct DamagedStartTests {
    /// Kinds of damage to a segment file.
    enum Damage: String, CaseIterable {
        case header, firstChunk, middle, lastChunk, tables, trailer, page, cutShort, empty, missing

        func apply(_ harness: NodeHarness, _ path: String, _ nodeIndex: Int) throws {
            let disk = harness.machines[nodeIndex].disk
            let size = disk.bytes(path).count
            switch self {
            case .header: harness.flip(path, bit: 30 * 8, on: nodeIndex)
            case .firstChunk: harness.flip(path, bit: 70 * 8, on: nodeIndex)
            case .middle: harness.flip(path, bit: size / 2 * 8 + 3, on: nodeIndex)
            case .lastChunk: harness.flip(path, bit: (size - 1_500) * 8, on: nodeIndex)
            case .tables: harness.flip(path, bit: (size - 140) * 8, on: nodeIndex)
            case .trailer: harness.flip(path, bit: (size - 60) * 8, on: nodeIndex)
            case .page: harness.erase(path, 4_096..<8_192, on: nodeIndex)
            case .cutShort: disk.set(path, Array(disk.bytes(path).prefix(size / 3)))
            case .empty: disk.set(path, [])
            case .missing: try disk.remove(path)
            }
        }
    }

    /// A topic whose log is mostly in segments only.
    private func filledHarness(seed: UInt64 = 1, rounds: Int = 120) -> NodeHarness {
        let harness = NodeHarness(nodes: 3, seed: seed)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        harness.fill("news", rounds: rounds)
        return harness
    }

    private func isSame<Value: Equatable>(_ one: Value, _ other: Value) -> Bool { one == other }

    /// Expects that the topic is intact on all nodes and accepts a publish.
    private func expectIntact(
        _ harness: NodeHarness,
        _ log: [NodeHarness.Stored],
        _ context: String
    ) {
        #expect(harness.machines.compactMap(\.failure) == [], "\(context)")
        let isSettled = harness.run(within: .seconds(60)) { harness.isSettled("news") }
        #expect(isSettled, "\(context)")
        guard isSettled else { return }
        for nodeIndex in 0..<3 {
            #expect(
                isSame(Array(harness.messages("news", nodeIndex).prefix(log.count)), log),
                "\(context)"
            )
            #expect(
                isSame(harness.digests("news", nodeIndex), harness.digests("news", 0)),
                "\(context)"
            )
        }
        #expect(harness.publish(node: 1, "news", "more") != nil, "\(context)")
    }

    @Test(arguments: Damage.allCases, [0, 3])
    func `any damage to any segment of one node is repaired`(damage: Damage, file: Int) throws {
        let harness = filledHarness()
        let log = harness.messages("news", 0)
        let other = harness.segments("news", 0)
        harness.kill(2)
        let paths = harness.segments("news", 2)
        #expect(paths.count > 3)
        let path = paths[min(file, paths.count - 1)]
        try damage.apply(harness, path, 2)
        harness.start(2)
        expectIntact(harness, log, "\(damage) of \(path)")
        // A closed segment is identical on all nodes.
        for path in other.dropLast() where harness.segments("news", 2).contains(path) {
            let own = harness.machines[2].disk.bytes(path)
            #expect(isSame(own, harness.machines[0].disk.bytes(path)), "\(damage) \(path)")
        }
    }

    @Test(arguments: [Damage.firstChunk, .middle, .page, .header])
    func `damage to the meta group's segment is repaired`(damage: Damage) throws {
        let harness = filledHarness()
        let log = harness.messages("news", 0)
        harness.kill(1)
        let path = try #require(harness.machines[1].disk.paths.first { $0.hasPrefix("meta/") })
        try damage.apply(harness, path, 1)
        harness.start(1)
        expectIntact(harness, log, "\(damage)")
    }

    @Test(arguments: 1...3)
    func `replicas with different damage recover without a leader`(seed: UInt64) throws {
        let harness = filledHarness(seed: seed)
        let log = harness.messages("news", 0)
        for nodeIndex in 0..<3 { harness.kill(nodeIndex) }
        var random = RandomSource(seed: seed)
        let paths = harness.segments("news", 0)
        for path in paths {
            let size = harness.machines[0].disk.bytes(path).count
            for (step, byte) in stride(from: 70, to: size, by: 1_600).enumerated() {
                let nodeIndex = (step + Int(seed)) % 3
                let bit = byte * 8 + Int.random(in: 0..<640, using: &random)
                harness.flip(path, bit: bit, on: nodeIndex)
            }
        }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        expectIntact(harness, log, "seed \(seed)")
    }

    @Test(arguments: 1...4)
    func `a repair completes despite repeated crashes`(seed: UInt64) throws {
        let harness = filledHarness(seed: seed)
        let log = harness.messages("news", 0)
        harness.kill(2)
        for path in harness.segments("news", 2) { harness.erase(path, 2_000..<9_000, on: 2) }
        for round in 0..<12 {
            harness.start(2)
            #expect(harness.machines[2].failure == nil)
            harness.run(for: .milliseconds(UInt64(7 * round)))
            if seed % 2 == 0 { harness.kill(2) } else { harness.cutPower(2) }
            harness.run(for: .milliseconds(50))
        }
        harness.start(2)
        expectIntact(harness, log, "seed \(seed)")
    }

    @Test func `a node without peers refuses to start, and gives advice`() throws {
        let harness = NodeHarness(nodes: 1)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        harness.fill("news", rounds: 120)
        harness.kill(0)
        let path = try #require(harness.segments("news", 0).first)
        // Without a trailer, the node scans the whole file at startup.
        let size = harness.machines[0].disk.bytes(path).count
        harness.erase(path, 100..<1_000, on: 0)
        harness.erase(path, size - 100..<size, on: 0)
        harness.start(0)
        #expect(harness.run { harness.machines[0].failure != nil })
        #expect(harness.machines[0].failure?.contains("wiber data check") == true)
    }

    @Test func `an impaired replica does not vote or acknowledge, and says why it is not ready`()
        throws
    {
        let harness = filledHarness()
        let log = harness.messages("news", 0)
        for nodeIndex in 0..<3 { harness.kill(nodeIndex) }
        try Damage.middle.apply(harness, harness.segments("news", 2)[0], 2)
        harness.start(2)
        harness.start(1)
        harness.isolate(2)
        harness.run(for: .seconds(15))
        #expect(harness.leader("news") == nil, "one vote of three is not enough")
        let reason = try #require(harness.machines[2].core?.readiness())
        #expect(reason.contains("corrupt") || reason.contains("leader"), "\(reason)")
        harness.heal()
        harness.start(0)
        expectIntact(harness, log, "after all are back")
    }

    @Test(arguments: 1...3)
    func `concurrent damage, publishes and crashes lose nothing`(seed: UInt64) throws {
        let harness = filledHarness(seed: seed)
        let clientHistory = ClientHistory()
        var clients: [TestClient] = []
        var random = RandomSource(seed: seed &* 31)
        for round in 0..<60 {
            clients.removeAll { $0.isClosed }
            if clients.count < 4 { clients.append(harness.connect(to: round % 3)) }
            for client in clients { clientHistory.publish(harness, client, "news", count: 3) }
            harness.run(for: .milliseconds(UInt64.random(in: 5...40, using: &random)))
            let nodeIndex = Int.random(in: 0..<3, using: &random)
            let alive = harness.machines.filter { $0.core != nil }.count
            if round % 6 == 3, alive == 3 {
                harness.kill(nodeIndex)
                let paths = harness.segments("news", nodeIndex)
                let path = paths[Int.random(in: 0..<paths.count, using: &random)]
                let size = harness.machines[nodeIndex].disk.bytes(path).count
                harness.flip(path, bit: Int.random(in: 0..<size * 8, using: &random), on: nodeIndex)
            }
            if round % 6 == 5 { for nodeIndex in 0..<3 { harness.start(nodeIndex) } }
        }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        #expect(harness.machines.compactMap(\.failure) == [])
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") })
        clientHistory.check(harness, "news")
        #expect(clientHistory.acknowledged > 50)
    }
}
