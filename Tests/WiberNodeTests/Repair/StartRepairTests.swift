import TestDisk
import Testing
import WiberBase
import WiberTopic

@testable import WiberLog
@testable import WiberNode

@Suite("A log that was trimmed and has lost its start gets it from another replica")
struct StartRepairTests {
    enum Harm: String, CaseIterable {
        case header, firstPage, empty, missing, allMissing

        func apply(_ lab: NodeLab, _ place: Int) throws {
            let paths = lab.segments("news", place)
            let disk = lab.machines[place].disk
            switch self {
            case .header: lab.flip(paths[0], bit: 44 * 8, on: place)
            case .firstPage: lab.erase(paths[0], 0..<4_096, on: place)
            case .empty: disk.set(paths[0], [])
            case .missing: try disk.remove(paths[0])
            case .allMissing: for path in paths { try disk.remove(path) }
            }
        }
    }

    /// A topic whose oldest segments are gone on all nodes, and of which some are left.
    private func trimmedLab(
        _ compression: TopicConfiguration.Compression = .none
    ) throws -> NodeLab {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        topic.retention.maxMessages = 300
        topic.compression = compression
        var options = NodeLab.Options()
        options.topics = [topic]
        options.log.segmentSize = 8 << 10
        options.limits.scrubDelay = .seconds(1)
        options.limits.scrubInterval = .seconds(2)
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        let isTrimmed = (0..<20).contains { _ in
            lab.fill("news", rounds: 20)
            lab.run(for: .seconds(3))
            return (0..<3).allSatisfy { firstIndex(lab, $0) > LogIndex(20) }
        }
        #expect(isTrimmed)
        lab.run(for: .seconds(10))
        #expect((0..<3).allSatisfy { lab.segments("news", $0).count > 3 })
        return lab
    }

    private func firstIndex(_ lab: NodeLab, _ place: Int) -> LogIndex {
        guard let core = lab.machines[place].core,
            let slot = core.slotOfName[Array("news".utf8)]
        else { return .zero }
        return core.store.firstIndex(core.groups[slot].id) ?? .zero
    }

    private func expectWhole(_ lab: NodeLab, from first: LogIndex, _ what: String) {
        #expect(lab.machines.compactMap(\.failure) == [], "\(what)")
        #expect(lab.run(within: .seconds(60)) { lab.isSettled("news") }, "\(what)")
        for place in 0..<3 {
            #expect(firstIndex(lab, place) == first, "\(what)")
            #expect(lab.history("news", place) == lab.history("news", 0), "\(what)")
            #expect(lab.counters(place).snapshotsInstalled == 0, "\(what)")
            #expect(lab.machines[place].core?.store.impairedGroups == [], "\(what)")
        }
    }

    @Test(arguments: Harm.allCases, [TopicConfiguration.Compression.none, .zstd])
    func `whatever happens to the first file of one node is repaired`(
        harm: Harm,
        compression: TopicConfiguration.Compression
    ) throws {
        let lab = try trimmedLab(compression)
        let first = firstIndex(lab, 2)
        lab.kill(2)
        try harm.apply(lab, 2)
        lab.start(2)
        expectWhole(lab, from: first, "\(harm)")
        lab.cutPower(2)
        lab.start(2)
        expectWhole(lab, from: first, "\(harm), after a power cut")
        // Where all files are lost, nothing says where they ended.
        guard compression == .none, harm != .allMissing else { return }
        let closed = lab.segments("news", 0).dropLast()
        for path in closed where lab.segments("news", 2).contains(path) {
            #expect(lab.machines[2].disk.bytes(path) == lab.machines[0].disk.bytes(path))
        }
        #expect(lab.publish(node: 2, "news", "more") != nil, "\(harm)")
    }

    @Test(arguments: Harm.allCases)
    func `one replica is enough, and the others come back one after the other`(harm: Harm) throws {
        let lab = try trimmedLab()
        let first = firstIndex(lab, 0)
        for place in 0..<3 { lab.kill(place) }
        try harm.apply(lab, 1)
        try harm.apply(lab, 2)
        lab.start(1)
        lab.start(2)
        lab.run(for: .seconds(5))
        #expect(lab.machines.compactMap(\.failure) == [])
        #expect(lab.leader("news") == nil)
        lab.start(0)
        expectWhole(lab, from: first, "\(harm)")
        #expect(lab.publish(node: 1, "news", "more") != nil, "\(harm)")
    }

    /// Not where all files are missing: what was in them is on the node that is down only.
    @Test(arguments: Harm.allCases.dropLast())
    func `whose log begins earlier answers, and sends no snapshot`(harm: Harm) throws {
        let lab = try trimmedLab()
        let early = firstIndex(lab, 1)
        lab.kill(1)
        lab.run(for: .seconds(15))  // Nothing is kept for it any more.
        let isTrimmed = (0..<20).contains { _ in
            lab.fill("news", rounds: 20)
            lab.run(for: .seconds(3))
            return firstIndex(lab, 2) > early
        }
        #expect(isTrimmed)
        lab.kill(0)
        lab.kill(2)
        try harm.apply(lab, 2)
        lab.start(1)
        lab.start(2)
        #expect(lab.run(within: .seconds(60)) { lab.leader("news") != nil }, "\(harm)")
        #expect(lab.counters(1).snapshotsSent == 0)
        #expect(lab.counters(2).snapshotsInstalled == 0)
        lab.start(0)
        #expect(lab.run(within: .seconds(60)) { lab.isSettled("news") }, "\(harm)")
        #expect(lab.machines.compactMap(\.failure) == [], "\(harm)")
        for place in 1..<3 { #expect(lab.history("news", place) == lab.history("news", 0)) }
    }

    @Test func `a closed segment's header is repaired while the node runs`() throws {
        let lab = try trimmedLab()
        let path = lab.segments("news", 2)[1]
        let bytes = lab.machines[2].disk.bytes(path)
        lab.flip(path, bit: 30 * 8, on: 2)
        #expect(lab.run(within: .seconds(60)) { lab.machines[2].disk.bytes(path) == bytes })
    }
}
