import TestDisk
import Testing
import WiberBase
import WiberTopic

@testable import WiberLog
@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("Repair of the start of a trimmed log")
struct StartRepairTests {
    enum Damage: String, CaseIterable {
        case header, firstPage, empty, missing, allMissing

        func apply(_ harness: NodeHarness, _ nodeIndex: Int) throws {
            let paths = harness.segments("news", nodeIndex)
            let disk = harness.machines[nodeIndex].disk
            switch self {
            case .header: harness.flip(paths[0], bit: 44 * 8, on: nodeIndex)
            case .firstPage: harness.erase(paths[0], 0..<4_096, on: nodeIndex)
            case .empty: disk.set(paths[0], [])
            case .missing: try disk.remove(paths[0])
            case .allMissing: for path in paths { try disk.remove(path) }
            }
        }
    }

    /// A topic whose oldest segments were trimmed on all nodes, with several segments left.
    private func trimmedHarness(
        _ compression: TopicConfiguration.Compression = .none
    ) throws -> NodeHarness {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        topic.retention.maxMessages = 300
        topic.compression = compression
        var options = NodeHarness.Options()
        options.topics = [topic]
        options.log.segmentSize = 8 << 10
        options.limits.scrubDelay = .seconds(1)
        options.limits.scrubInterval = .seconds(2)
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        let isTrimmed = (0..<20).contains { _ in
            harness.fill("news", rounds: 20)
            harness.run(for: .seconds(3))
            return (0..<3).allSatisfy { firstIndex(harness, $0) > LogIndex(20) }
        }
        #expect(isTrimmed)
        harness.run(for: .seconds(10))
        #expect((0..<3).allSatisfy { harness.segments("news", $0).count > 3 })
        return harness
    }

    private func firstIndex(_ harness: NodeHarness, _ nodeIndex: Int) -> LogIndex {
        guard let core = harness.machines[nodeIndex].core,
            let slot = core.slotOfName[Array("news".utf8)]
        else { return .zero }
        return core.store.logs.firstIndex(core.groups[slot].id) ?? .zero
    }

    private func expectIntact(_ harness: NodeHarness, from first: LogIndex, _ context: String) {
        #expect(harness.machines.compactMap(\.failure) == [], "\(context)")
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") }, "\(context)")
        for nodeIndex in 0..<3 {
            #expect(firstIndex(harness, nodeIndex) == first, "\(context)")
            #expect(harness.history("news", nodeIndex) == harness.history("news", 0), "\(context)")
            #expect(harness.counter("snapshots_installed", nodeIndex) == 0, "\(context)")
            #expect(harness.machines[nodeIndex].core?.store.logs.impairedGroups == [], "\(context)")
        }
    }

    @Test(arguments: Damage.allCases, [TopicConfiguration.Compression.none, .zstd])
    func `any damage to one node's first segment is repaired`(
        damage: Damage,
        compression: TopicConfiguration.Compression
    ) throws {
        let harness = try trimmedHarness(compression)
        let first = firstIndex(harness, 2)
        harness.kill(2)
        try damage.apply(harness, 2)
        harness.start(2)
        expectIntact(harness, from: first, "\(damage)")
        harness.cutPower(2)
        harness.start(2)
        expectIntact(harness, from: first, "\(damage), after a power cut")
        // If all files are lost, so are the segment boundaries.
        guard compression == .none, damage != .allMissing else { return }
        let closed = harness.segments("news", 0).dropLast()
        for path in closed where harness.segments("news", 2).contains(path) {
            #expect(harness.machines[2].disk.bytes(path) == harness.machines[0].disk.bytes(path))
        }
        #expect(harness.publish(node: 2, "news", "more") != nil, "\(damage)")
    }

    @Test(arguments: Damage.allCases)
    func `one intact replica repairs the other two`(damage: Damage) throws {
        let harness = try trimmedHarness()
        let first = firstIndex(harness, 0)
        for nodeIndex in 0..<3 { harness.kill(nodeIndex) }
        try damage.apply(harness, 1)
        try damage.apply(harness, 2)
        harness.start(1)
        harness.start(2)
        harness.run(for: .seconds(5))
        #expect(harness.machines.compactMap(\.failure) == [])
        #expect(harness.leader("news") == nil)
        harness.start(0)
        expectIntact(harness, from: first, "\(damage)")
        #expect(harness.publish(node: 1, "news", "more") != nil, "\(damage)")
    }

    /// Skips `allMissing`, where only the stopped node would still have the lost entries.
    @Test(arguments: Damage.allCases.dropLast())
    func `a replica with an older log start repairs without a snapshot`(damage: Damage) throws {
        let harness = try trimmedHarness()
        let early = firstIndex(harness, 1)
        harness.kill(1)
        harness.run(for: .seconds(15))  // The others stop retaining entries for this node.
        let isTrimmed = (0..<20).contains { _ in
            harness.fill("news", rounds: 20)
            harness.run(for: .seconds(3))
            return firstIndex(harness, 2) > early
        }
        #expect(isTrimmed)
        harness.kill(0)
        harness.kill(2)
        try damage.apply(harness, 2)
        harness.start(1)
        harness.start(2)
        #expect(harness.run(within: .seconds(60)) { harness.leader("news") != nil }, "\(damage)")
        #expect(harness.counter("snapshots_sent", 1) == 0)
        #expect(harness.counter("snapshots_installed", 2) == 0)
        harness.start(0)
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") }, "\(damage)")
        #expect(harness.machines.compactMap(\.failure) == [], "\(damage)")
        for nodeIndex in 1..<3 {
            #expect(harness.history("news", nodeIndex) == harness.history("news", 0))
        }
    }

    @Test func `a closed segment's header is repaired while the node runs`() throws {
        let harness = try trimmedHarness()
        let path = harness.segments("news", 2)[1]
        let bytes = harness.machines[2].disk.bytes(path)
        harness.flip(path, bit: 30 * 8, on: 2)
        #expect(harness.run(within: .seconds(60)) { harness.machines[2].disk.bytes(path) == bytes })
    }
}
