import TestDisk
import Testing
import WiberBase

@testable import WiberNode

@Suite("A node whose segments are damaged starts, and is repaired before it counts")
struct DamagedStartTests {
    /// What can happen to a file.
    enum Harm: String, CaseIterable {
        case header, firstChunk, middle, lastChunk, tables, trailer, page, cutShort, empty, missing

        func apply(_ harness: NodeHarness, _ path: String, _ place: Int) throws {
            let disk = harness.machines[place].disk
            let size = disk.bytes(path).count
            switch self {
            case .header: harness.flip(path, bit: 30 * 8, on: place)
            case .firstChunk: harness.flip(path, bit: 70 * 8, on: place)
            case .middle: harness.flip(path, bit: size / 2 * 8 + 3, on: place)
            case .lastChunk: harness.flip(path, bit: (size - 1_500) * 8, on: place)
            case .tables: harness.flip(path, bit: (size - 140) * 8, on: place)
            case .trailer: harness.flip(path, bit: (size - 60) * 8, on: place)
            case .page: harness.erase(path, 4_096..<8_192, on: place)
            case .cutShort: disk.set(path, Array(disk.bytes(path).prefix(size / 3)))
            case .empty: disk.set(path, [])
            case .missing: try disk.remove(path)
            }
        }
    }

    /// A topic whose log is mostly in segments only.
    private func filledLab(seed: UInt64 = 1, rounds: Int = 120) -> NodeHarness {
        let harness = NodeHarness(nodes: 3, seed: seed)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        harness.fill("news", rounds: rounds)
        return harness
    }

    private func isSame<Value: Equatable>(_ one: Value, _ other: Value) -> Bool { one == other }

    /// The topic is whole on all nodes, and takes more.
    private func expectIntact(_ harness: NodeHarness, _ log: [NodeHarness.Stored], _ what: String) {
        #expect(harness.machines.compactMap(\.failure) == [], "\(what)")
        let isSettled = harness.run(within: .seconds(60)) { harness.isSettled("news") }
        #expect(isSettled, "\(what)")
        guard isSettled else { return }
        for place in 0..<3 {
            #expect(
                isSame(Array(harness.messages("news", place).prefix(log.count)), log),
                "\(what)"
            )
            #expect(isSame(harness.digests("news", place), harness.digests("news", 0)), "\(what)")
        }
        #expect(harness.publish(node: 1, "news", "more") != nil, "\(what)")
    }

    @Test(arguments: Harm.allCases, [0, 3])
    func `any harm to any file of one node is repaired`(harm: Harm, file: Int) throws {
        let harness = filledLab()
        let log = harness.messages("news", 0)
        let other = harness.segments("news", 0)
        harness.kill(2)
        let paths = harness.segments("news", 2)
        #expect(paths.count > 3)
        let path = paths[min(file, paths.count - 1)]
        try harm.apply(harness, path, 2)
        harness.start(2)
        expectIntact(harness, log, "\(harm) of \(path)")
        // What has a footer is the same file as on another node.
        for path in other.dropLast() where harness.segments("news", 2).contains(path) {
            let own = harness.machines[2].disk.bytes(path)
            #expect(isSame(own, harness.machines[0].disk.bytes(path)), "\(harm) \(path)")
        }
    }

    @Test(arguments: [Harm.firstChunk, .middle, .page, .header])
    func `so it is for the meta group`(harm: Harm) throws {
        let harness = filledLab()
        let log = harness.messages("news", 0)
        harness.kill(1)
        let path = try #require(harness.machines[1].disk.paths.first { $0.hasPrefix("meta/") })
        try harm.apply(harness, path, 1)
        harness.start(1)
        expectIntact(harness, log, "\(harm)")
    }

    @Test(arguments: 1...3)
    func `each replica damaged elsewhere: all recover, with no leader to ask`(seed: UInt64) throws {
        let harness = filledLab(seed: seed)
        let log = harness.messages("news", 0)
        for place in 0..<3 { harness.kill(place) }
        var random = RandomSource(seed: seed)
        let paths = harness.segments("news", 0)
        for path in paths {
            let size = harness.machines[0].disk.bytes(path).count
            for (turn, byte) in stride(from: 70, to: size, by: 1_600).enumerated() {
                let place = (turn + Int(seed)) % 3
                let bit = byte * 8 + Int.random(in: 0..<640, using: &random)
                harness.flip(path, bit: bit, on: place)
            }
        }
        for place in 0..<3 { harness.start(place) }
        expectIntact(harness, log, "seed \(seed)")
    }

    @Test(arguments: 1...4)
    func `killed again and again during its repair, a node gets there`(seed: UInt64) throws {
        let harness = filledLab(seed: seed)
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

    @Test func `a node without peers refuses to start, and says what to do`() throws {
        let harness = NodeHarness(nodes: 1)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        harness.fill("news", rounds: 120)
        harness.kill(0)
        let path = try #require(harness.segments("news", 0).first)
        // Without its trailer all of the file is looked at when the node starts.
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
        let harness = filledLab()
        let log = harness.messages("news", 0)
        for place in 0..<3 { harness.kill(place) }
        try Harm.middle.apply(harness, harness.segments("news", 2)[0], 2)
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
    func `damage, publishing and deaths at once lose nothing`(seed: UInt64) throws {
        let harness = filledLab(seed: seed)
        let ledger = ClientHistory()
        var clients: [LabClient] = []
        var random = RandomSource(seed: seed &* 31)
        for round in 0..<60 {
            clients.removeAll { $0.isClosed }
            if clients.count < 4 { clients.append(harness.connect(to: round % 3)) }
            for client in clients { ledger.publish(harness, client, "news", count: 3) }
            harness.run(for: .milliseconds(UInt64.random(in: 5...40, using: &random)))
            let place = Int.random(in: 0..<3, using: &random)
            let alive = harness.machines.filter { $0.core != nil }.count
            if round % 6 == 3, alive == 3 {
                harness.kill(place)
                let paths = harness.segments("news", place)
                let path = paths[Int.random(in: 0..<paths.count, using: &random)]
                let size = harness.machines[place].disk.bytes(path).count
                harness.flip(path, bit: Int.random(in: 0..<size * 8, using: &random), on: place)
            }
            if round % 6 == 5 { for place in 0..<3 { harness.start(place) } }
        }
        for place in 0..<3 { harness.start(place) }
        #expect(harness.machines.compactMap(\.failure) == [])
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") })
        ledger.check(harness, "news")
        #expect(ledger.acknowledged > 50)
    }
}
