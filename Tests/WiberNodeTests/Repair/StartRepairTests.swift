import TestDisk
import Testing
import WiberBase
import WiberTopic

@testable import WiberLog
@testable import WiberNode
@testable import WiberReplica
@testable import WiberShard

@Suite("A log that was trimmed and has lost its start gets it from another replica")
struct StartRepairTests {
    enum Harm: String, CaseIterable {
        case header, firstPage, empty, missing, allMissing

        func apply(_ harness: NodeHarness, _ place: Int) throws {
            let paths = harness.segments("news", place)
            let disk = harness.machines[place].disk
            switch self {
            case .header: harness.flip(paths[0], bit: 44 * 8, on: place)
            case .firstPage: harness.erase(paths[0], 0..<4_096, on: place)
            case .empty: disk.set(paths[0], [])
            case .missing: try disk.remove(paths[0])
            case .allMissing: for path in paths { try disk.remove(path) }
            }
        }
    }

    /// A topic whose oldest segments are gone on all nodes, and of which some are left.
    private func trimmedLab(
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

    private func firstIndex(_ harness: NodeHarness, _ place: Int) -> LogIndex {
        guard let core = harness.machines[place].core,
            let slot = core.slotOfName[Array("news".utf8)]
        else { return .zero }
        return core.store.firstIndex(core.groups[slot].id) ?? .zero
    }

    private func expectIntact(_ harness: NodeHarness, from first: LogIndex, _ what: String) {
        #expect(harness.machines.compactMap(\.failure) == [], "\(what)")
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") }, "\(what)")
        for place in 0..<3 {
            #expect(firstIndex(harness, place) == first, "\(what)")
            #expect(harness.history("news", place) == harness.history("news", 0), "\(what)")
            #expect(harness.counter("snapshots_installed", place) == 0, "\(what)")
            #expect(harness.machines[place].core?.store.impairedGroups == [], "\(what)")
        }
    }

    @Test(arguments: Harm.allCases, [TopicConfiguration.Compression.none, .zstd])
    func `whatever happens to the first file of one node is repaired`(
        harm: Harm,
        compression: TopicConfiguration.Compression
    ) throws {
        let harness = try trimmedLab(compression)
        let first = firstIndex(harness, 2)
        harness.kill(2)
        try harm.apply(harness, 2)
        harness.start(2)
        expectIntact(harness, from: first, "\(harm)")
        harness.cutPower(2)
        harness.start(2)
        expectIntact(harness, from: first, "\(harm), after a power cut")
        // Where all files are lost, nothing says where they ended.
        guard compression == .none, harm != .allMissing else { return }
        let closed = harness.segments("news", 0).dropLast()
        for path in closed where harness.segments("news", 2).contains(path) {
            #expect(harness.machines[2].disk.bytes(path) == harness.machines[0].disk.bytes(path))
        }
        #expect(harness.publish(node: 2, "news", "more") != nil, "\(harm)")
    }

    @Test(arguments: Harm.allCases)
    func `one replica is enough, and the others come back one after the other`(harm: Harm) throws {
        let harness = try trimmedLab()
        let first = firstIndex(harness, 0)
        for place in 0..<3 { harness.kill(place) }
        try harm.apply(harness, 1)
        try harm.apply(harness, 2)
        harness.start(1)
        harness.start(2)
        harness.run(for: .seconds(5))
        #expect(harness.machines.compactMap(\.failure) == [])
        #expect(harness.leader("news") == nil)
        harness.start(0)
        expectIntact(harness, from: first, "\(harm)")
        #expect(harness.publish(node: 1, "news", "more") != nil, "\(harm)")
    }

    /// Not where all files are missing: what was in them is on the node that is down only.
    @Test(arguments: Harm.allCases.dropLast())
    func `whose log begins earlier answers, and sends no snapshot`(harm: Harm) throws {
        let harness = try trimmedLab()
        let early = firstIndex(harness, 1)
        harness.kill(1)
        harness.run(for: .seconds(15))  // Nothing is kept for it any more.
        let isTrimmed = (0..<20).contains { _ in
            harness.fill("news", rounds: 20)
            harness.run(for: .seconds(3))
            return firstIndex(harness, 2) > early
        }
        #expect(isTrimmed)
        harness.kill(0)
        harness.kill(2)
        try harm.apply(harness, 2)
        harness.start(1)
        harness.start(2)
        #expect(harness.run(within: .seconds(60)) { harness.leader("news") != nil }, "\(harm)")
        #expect(harness.counter("snapshots_sent", 1) == 0)
        #expect(harness.counter("snapshots_installed", 2) == 0)
        harness.start(0)
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") }, "\(harm)")
        #expect(harness.machines.compactMap(\.failure) == [], "\(harm)")
        for place in 1..<3 { #expect(harness.history("news", place) == harness.history("news", 0)) }
    }

    @Test func `a closed segment's header is repaired while the node runs`() throws {
        let harness = try trimmedLab()
        let path = harness.segments("news", 2)[1]
        let bytes = harness.machines[2].disk.bytes(path)
        harness.flip(path, bit: 30 * 8, on: 2)
        #expect(harness.run(within: .seconds(60)) { harness.machines[2].disk.bytes(path) == bytes })
    }
}
