import TestDisk
import Testing
import WiberBase

@testable import WiberLog
@testable import WiberNode
@testable import WiberReplica

@Suite("A node whose write-ahead log is damaged starts, and is whole before it counts")
struct WALRepairTests {
    /// A topic whose log is in the write-ahead log only, and its group.
    private func harness(seed: UInt64 = 1) throws -> (harness: NodeHarness, group: GroupID) {
        var options = NodeHarness.Options()
        options.seed = seed
        options.log.firstWALFileSize = 1 << 20
        let harness = NodeHarness(options)
        for number in 0..<20 {
            #expect(
                harness.run {
                    harness.publish(node: number % 3, "news", "message \(number)") != nil
                }
            )
        }
        #expect(harness.run { harness.isSettled("news") })
        harness.run(for: .milliseconds(200))
        let core = try #require(harness.machines[0].core)
        let slot = try #require(core.slotOfName[Array("news".utf8)])
        return (harness, core.groups[slot].id)
    }

    private func expectIntact(
        _ harness: NodeHarness,
        _ log: [NodeHarness.Stored],
        _ what: String = ""
    ) {
        #expect(harness.machines.compactMap(\.failure) == [], "\(what)")
        let isSettled = harness.run(within: .seconds(60)) {
            harness.isSettled("news")
                && harness.machines.allSatisfy { machine in
                    machine.core?.store.impairedGroups.isEmpty == true
                }
        }
        #expect(isSettled, "\(what)")
        for place in 0..<3 {
            #expect(Array(harness.messages("news", place).prefix(log.count)) == log, "\(what)")
        }
        #expect(harness.publish(node: 1, "news", "more") != nil, "\(what)")
    }

    @Test(arguments: [3, 10, 18] as [UInt64])
    func `a rotten entry is put back as it was`(index: UInt64) throws {
        let (harness, group) = try harness()
        let log = harness.messages("news", 0)
        harness.kill(2)
        #expect(try harness.rot("news", at: LogIndex(index), on: 2, group: group))
        harness.start(2)
        #expect(
            harness.machines[2].core?.store.lostEntries(group, max: 9).map(\.index.rawValue) == [
                index
            ]
        )
        expectIntact(harness, log)
        #expect(harness.counter("groups_repaired", 2) == 1)
    }

    @Test func `a check of the directory names what waits for other replicas, also after a start`()
        throws
    {
        let (harness, group) = try harness()
        harness.kill(2)
        #expect(try harness.rot("news", at: LogIndex(5), on: 2, group: group))
        #expect(try LogCheck.run(harness.machines[2].disk).isSound == false)
        harness.isolate(2)
        harness.start(2)
        harness.run(for: .seconds(1))
        harness.kill(2)
        let report = try LogCheck.run(harness.machines[2].disk)
        #expect(report.findings.map(\.remedy) == [.replicas])
        #expect(report.damages.first?.what == "group \(group) has lost an entry")
    }

    @Test func `only what follows a suspect log is taken in, whatever a node sends`() throws {
        let (harness, group) = try harness()
        let chunks = harness.chunks("news", 0)
        harness.kill(2)
        try Harm.table.apply(harness, 2)
        harness.isolate(2)
        harness.start(2)
        let core = try #require(harness.machines[2].core)
        var taken = [core.store.extend(group, chunks, through: LogIndex(9))]
        let isSuspect = core.store.distrust(group)
        #expect(isSuspect)
        let swapped = [chunks[0], chunks[2], chunks[1]]
        for sent in [Array(chunks.dropFirst()), chunks.reversed(), swapped, chunks] {
            taken.append(core.store.extend(group, sent, through: LogIndex(9)))
        }
        taken.append(
            core.store.extend(group, Array(chunks.dropFirst()), through: LogIndex(9))
        )
        #expect(taken == [0, 0, 0, 1, 0, 8])
        let isFilled = core.store.fill(group, chunks[3])
        let isTrusted = core.store.trust(group)
        #expect(!isFilled)
        #expect(!isTrusted)
    }

    @Test(arguments: 1...6)
    func `replicas that are damaged in different places heal each other`(seed: UInt64) throws {
        let (harness, group) = try harness(seed: seed)
        let log = harness.messages("news", 0)
        for place in 0..<3 { harness.kill(place) }
        for (place, indices) in [[4, 9], [5, 12], [7, 15]].enumerated() {
            for index in indices {
                let entry = LogIndex(UInt64(index))
                #expect(try harness.rot("news", at: entry, on: place, group: group))
            }
        }
        for place in 0..<3 { harness.start(place) }
        expectIntact(harness, log)
    }

    /// What can happen to the log so that nothing says which entries are lost.
    enum Harm: String, CaseIterable {
        case table, header, firstBatch, fileHeader, allFiles

        func apply(_ harness: NodeHarness, _ place: Int) throws {
            let batches = try harness.batches(place)
            let middle = batches[batches.count / 2]
            switch self {
            case .table: harness.flip(middle.path, bit: (middle.offset + 70) * 8, on: place)
            case .header: harness.flip(middle.path, bit: (middle.offset + 20) * 8, on: place)
            case .firstBatch:
                harness.flip(batches[0].path, bit: (batches[0].offset + 9) * 8, on: place)
            case .fileHeader: harness.flip(batches[0].path, bit: 10 * 8, on: place)
            case .allFiles:
                for path in harness.machines[place].disk.paths where path.hasPrefix("wal/") {
                    try harness.machines[place].disk.remove(path)
                }
            }
        }
    }

    @Test(arguments: Harm.allCases, 1...3)
    func `a log that does not know what it lost is fetched anew`(harm: Harm, seed: UInt64) throws {
        let (harness, _) = try harness(seed: seed)
        let log = harness.messages("news", 0)
        harness.kill(2)
        try harm.apply(harness, 2)
        harness.start(2)
        #expect(harness.machines[2].core?.store.impairedGroups.isEmpty == false, "\(harm)")
        expectIntact(harness, log, "\(harm)")
        // What was fetched is on its own disk: it starts without help.
        harness.kill(2)
        harness.isolate(2)
        harness.start(2)
        #expect(harness.machines[2].core?.store.impairedGroups == [], "\(harm)")
    }

    @Test(arguments: 0...4)
    func `that it was whole again does not cover a batch that is damaged later`(
        back: Int
    ) throws {
        let (harness, group) = try harness()
        harness.kill(2)
        try Harm.table.apply(harness, 2)
        harness.start(2)
        expectIntact(harness, harness.messages("news", 0))
        harness.kill(2)
        let log = harness.messages("news", 0)
        let batches = try harness.batches(2)
        let word = try #require(
            batches.firstIndex { batch in
                batch.rows.contains { $0.group == group && $0.kind == .trusted }
            }
        )
        let place = try #require(batches.indices.contains(word - back) ? word - back : nil)
        harness.flip(batches[place].path, bit: (batches[place].offset + 20) * 8, on: 2)
        harness.start(2)
        // What was lost before the group had been given up does not matter.
        let isGivenUp = batches[(place + 1)...].contains { batch in
            batch.rows.contains { $0.group == group && $0.kind == .suspect }
        }
        let isSound = harness.machines[2].core?.store.impairedGroups.contains(group) == false
        #expect(isSound == isGivenUp)
        expectIntact(harness, log, "\(back)")
    }

    @Test(arguments: Harm.allCases)
    func `a suspect replica helps nobody, also after another start`(harm: Harm) throws {
        let (harness, _) = try harness()
        harness.isolate(1)
        #expect(harness.run { harness.publish(node: 0, "news", "on two nodes") != nil })
        #expect(harness.run { harness.messages("news", 2).last?.text == "on two nodes" })
        harness.run(for: .milliseconds(200))
        let log = harness.messages("news", 0)
        harness.kill(0)
        harness.kill(2)
        try harm.apply(harness, 2)
        harness.heal()
        for _ in 0..<2 {
            harness.start(2)
            harness.run(for: .seconds(5))
            #expect(harness.leader("news") == nil, "\(harm)")
            harness.kill(2)
        }
        harness.start(2)
        harness.start(0)
        expectIntact(harness, log, "\(harm)")
    }

    @Test func `a single node with a damaged log is refused, as nobody can help`() throws {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.hasPeerPorts = false
        options.log.hasReplicas = false
        let harness = NodeHarness(options)
        for _ in 0..<8 { #expect(harness.run { harness.publish(node: 0, "news", "text") != nil }) }
        harness.run(for: .milliseconds(200))
        harness.kill(0)
        try Harm.table.apply(harness, 0)
        harness.start(0)
        #expect(harness.machines[0].failure?.contains("is damaged") == true)
    }
}
