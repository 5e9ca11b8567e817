import TestDisk
import Testing
import WiberBase

@testable import WiberLog
@testable import WiberNode
@testable import WiberReplica

@Suite("Starting with a damaged write-ahead log")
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
        _ context: String = ""
    ) {
        #expect(harness.machines.compactMap(\.failure) == [], "\(context)")
        let isSettled = harness.run(within: .seconds(60)) {
            harness.isSettled("news")
                && harness.machines.allSatisfy { machine in
                    machine.core?.store.logs.impairedGroups.isEmpty == true
                }
        }
        #expect(isSettled, "\(context)")
        for nodeIndex in 0..<3 {
            #expect(
                Array(harness.messages("news", nodeIndex).prefix(log.count)) == log,
                "\(context)"
            )
        }
        #expect(harness.publish(node: 1, "news", "more") != nil, "\(context)")
    }

    @Test(arguments: [3, 10, 18] as [UInt64])
    func `a corrupt entry is restored exactly`(index: UInt64) throws {
        let (harness, group) = try harness()
        let log = harness.messages("news", 0)
        harness.kill(2)
        #expect(try harness.corruptEntry("news", at: LogIndex(index), on: 2, group: group))
        harness.start(2)
        #expect(
            harness.machines[2].core?.store.logs.lostEntries(group, max: 9).map(\.index.rawValue)
                == [
                    index
                ]
        )
        expectIntact(harness, log)
        #expect(harness.counter("groups_repaired", 2) == 1)
    }

    @Test func `a directory check reports a pending repair after a restart`()
        throws
    {
        let (harness, group) = try harness()
        harness.kill(2)
        #expect(try harness.corruptEntry("news", at: LogIndex(5), on: 2, group: group))
        #expect(try LogCheck.run(harness.machines[2].disk).isSound == false)
        harness.isolate(2)
        harness.start(2)
        harness.run(for: .seconds(1))
        harness.kill(2)
        let report = try LogCheck.run(harness.machines[2].disk)
        #expect(report.findings.map(\.remedy) == [.replicas])
        #expect(report.damages.first?.what == "group \(group) has lost an entry")
    }

    @Test func `a suspect log accepts only entries that extend it in order`() throws {
        let (harness, group) = try harness()
        let chunks = harness.chunks("news", 0)
        harness.kill(2)
        try Damage.table.apply(harness, 2)
        harness.isolate(2)
        harness.start(2)
        let core = try #require(harness.machines[2].core)
        var taken = [core.store.maintenance.extend(group, chunks, through: LogIndex(9))]
        let isSuspect = core.store.maintenance.distrust(group)
        #expect(isSuspect)
        let swapped = [chunks[0], chunks[2], chunks[1]]
        for sent in [Array(chunks.dropFirst()), chunks.reversed(), swapped, chunks] {
            taken.append(core.store.maintenance.extend(group, sent, through: LogIndex(9)))
        }
        taken.append(
            core.store.maintenance.extend(group, Array(chunks.dropFirst()), through: LogIndex(9))
        )
        #expect(taken == [0, 0, 0, 1, 0, 8])
        let isFilled = core.store.maintenance.fill(group, chunks[3])
        let isTrusted = core.store.maintenance.trust(group)
        #expect(!isFilled)
        #expect(!isTrusted)
    }

    @Test(arguments: 1...6)
    func `replicas with different damage repair each other`(seed: UInt64) throws {
        let (harness, group) = try harness(seed: seed)
        let log = harness.messages("news", 0)
        for nodeIndex in 0..<3 { harness.kill(nodeIndex) }
        for (nodeIndex, indices) in [[4, 9], [5, 12], [7, 15]].enumerated() {
            for index in indices {
                let entry = LogIndex(UInt64(index))
                #expect(try harness.corruptEntry("news", at: entry, on: nodeIndex, group: group))
            }
        }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        expectIntact(harness, log)
    }

    /// Kinds of damage after which the node cannot tell which entries it has lost.
    enum Damage: String, CaseIterable {
        case table, header, firstBatch, fileHeader, allFiles

        func apply(_ harness: NodeHarness, _ nodeIndex: Int) throws {
            let batches = try harness.batches(nodeIndex)
            let middle = batches[batches.count / 2]
            switch self {
            case .table: harness.flip(middle.path, bit: (middle.offset + 70) * 8, on: nodeIndex)
            case .header: harness.flip(middle.path, bit: (middle.offset + 20) * 8, on: nodeIndex)
            case .firstBatch:
                harness.flip(batches[0].path, bit: (batches[0].offset + 9) * 8, on: nodeIndex)
            case .fileHeader: harness.flip(batches[0].path, bit: 10 * 8, on: nodeIndex)
            case .allFiles:
                for path in harness.machines[nodeIndex].disk.paths where path.hasPrefix("wal/") {
                    try harness.machines[nodeIndex].disk.remove(path)
                }
            }
        }
    }

    @Test(arguments: Damage.allCases, 1...3)
    func `a log with unknown losses is fetched again`(damage: Damage, seed: UInt64) throws {
        let (harness, _) = try harness(seed: seed)
        let log = harness.messages("news", 0)
        harness.kill(2)
        try damage.apply(harness, 2)
        harness.start(2)
        #expect(harness.machines[2].core?.store.logs.impairedGroups.isEmpty == false, "\(damage)")
        expectIntact(harness, log, "\(damage)")
        // The fetched entries are durable, so the node starts without its peers.
        harness.kill(2)
        harness.isolate(2)
        harness.start(2)
        #expect(harness.machines[2].core?.store.logs.impairedGroups == [], "\(damage)")
    }

    @Test(arguments: 0...4)
    func `an earlier repair does not hide later damage to a batch`(
        back: Int
    ) throws {
        let (harness, group) = try harness()
        harness.kill(2)
        try Damage.table.apply(harness, 2)
        harness.start(2)
        expectIntact(harness, harness.messages("news", 0))
        harness.kill(2)
        let log = harness.messages("news", 0)
        let batches = try harness.batches(2)
        let trusted = try #require(
            batches.firstIndex { batch in
                batch.rows.contains { $0.group == group && $0.kind == .trusted }
            }
        )
        let damaged = try #require(batches.indices.contains(trusted - back) ? trusted - back : nil)
        harness.flip(batches[damaged].path, bit: (batches[damaged].offset + 20) * 8, on: 2)
        harness.start(2)
        // Damage does not matter if it precedes the record that marks the group as suspect.
        let isMarkedSuspect = batches[(damaged + 1)...].contains { batch in
            batch.rows.contains { $0.group == group && $0.kind == .suspect }
        }
        let isSound = harness.machines[2].core?.store.logs.impairedGroups.contains(group) == false
        #expect(isSound == isMarkedSuspect)
        expectIntact(harness, log, "\(back)")
    }

    @Test(arguments: Damage.allCases)
    func `a suspect replica does not vote, even after a restart`(damage: Damage) throws {
        let (harness, _) = try harness()
        harness.isolate(1)
        #expect(harness.run { harness.publish(node: 0, "news", "on two nodes") != nil })
        #expect(harness.run { harness.messages("news", 2).last?.text == "on two nodes" })
        harness.run(for: .milliseconds(200))
        let log = harness.messages("news", 0)
        harness.kill(0)
        harness.kill(2)
        try damage.apply(harness, 2)
        harness.heal()
        for _ in 0..<2 {
            harness.start(2)
            harness.run(for: .seconds(5))
            #expect(harness.leader("news") == nil, "\(damage)")
            harness.kill(2)
        }
        harness.start(2)
        harness.start(0)
        expectIntact(harness, log, "\(damage)")
    }

    @Test func `a single node with a damaged log refuses to start`() throws {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.hasPeerPorts = false
        options.log.hasReplicas = false
        let harness = NodeHarness(options)
        for _ in 0..<8 { #expect(harness.run { harness.publish(node: 0, "news", "text") != nil }) }
        harness.run(for: .milliseconds(200))
        harness.kill(0)
        try Damage.table.apply(harness, 0)
        harness.start(0)
        #expect(harness.machines[0].failure?.contains("is damaged") == true)
    }
}
