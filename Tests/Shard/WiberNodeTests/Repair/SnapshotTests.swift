import TestDisk
import Testing
import WiberBase
import WiberPeerProtocol

@testable import WiberLog
@testable import WiberNode
@testable import WiberRepair
@testable import WiberReplica
@testable import WiberShardContext

@Suite("Snapshots for replicas behind the trimmed log")
struct SnapshotTests {
    /// A topic that keeps fifty messages, in segments of a few chunks.
    private func harness(seed: UInt64 = 1, absence: Instant.Span = .seconds(1)) -> NodeHarness {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        topic.retention.maxMessages = 50
        var options = NodeHarness.Options()
        options.seed = seed
        options.topics = [topic]
        options.log.segmentSize = 4 << 10
        options.limits.replicaAbsence = absence
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    private func group(_ harness: NodeHarness) -> GroupID {
        let core = harness.machines[0].core ?? harness.machines[1].core
        let slot = core?.slotOfName[Array("news".utf8)] ?? 0
        return core?.groups[slot].id ?? .meta
    }

    private func firstIndex(_ harness: NodeHarness, _ nodeIndex: Int) -> LogIndex {
        harness.machines[nodeIndex].core?.store.logs.firstIndex(group(harness)) ?? .zero
    }

    /// Publishes until the running nodes have trimmed their logs past `index`.
    private func trimLogs(_ harness: NodeHarness, past index: LogIndex, rounds: Int = 20) throws {
        let living = try #require((0..<3).first { harness.machines[$0].core != nil })
        for _ in 0..<20 where firstIndex(harness, living) <= index {
            harness.fill("news", rounds: rounds)
            harness.run(for: .seconds(3))
        }
        #expect(firstIndex(harness, living) > index)
    }

    private func expectEqual(_ harness: NodeHarness, _ context: String = "") {
        #expect(harness.machines.compactMap(\.failure) == [], "\(context)")
        let isSettled = harness.run(within: .seconds(60)) { harness.isSettled("news") }
        #expect(isSettled, "\(context)")
        for nodeIndex in 1..<3 where isSettled {
            #expect(
                harness.firstSequence("news", nodeIndex) == harness.firstSequence("news", 0),
                "\(context)"
            )
            #expect(harness.history("news", nodeIndex) == harness.history("news", 0), "\(context)")
        }
        #expect(harness.publish(node: 2, "news", "more") != nil, "\(context)")
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `an absent replica does not block trimming, and gets a snapshot`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        harness.fill("news", rounds: 10)
        harness.kill(2)
        let last = try #require(harness.machines[0].core?.store.logs.lastIndex(group(harness)))
        try trimLogs(harness, past: last)
        harness.start(2)
        expectEqual(harness)
        #expect(harness.counter("snapshots_installed", 2) == 1)
        #expect(firstIndex(harness, 2) > last)
        #expect(harness.segments("news", 2).allSatisfy { $0.contains("-news/1/") })
        // The snapshot is durable.
        harness.cutPower(2)
        harness.start(2)
        expectEqual(harness)
        #expect(harness.counter("snapshots_installed", 2) == 0)
    }

    @Test func `a briefly absent replica gets entries`() throws {
        let harness = harness(absence: .seconds(20))
        harness.fill("news", rounds: 10)
        harness.kill(2)
        harness.fill("news", rounds: 10)
        harness.run(for: .milliseconds(500))
        harness.start(2)
        expectEqual(harness)
        #expect(harness.counter("snapshots_installed", 2) == 0)
    }

    @Test func `a subscription continues after a snapshot`() throws {
        let harness = harness()
        harness.fill("news", rounds: 10)
        let client = harness.connect(to: 2)
        harness.ask(client, "SUB news")
        harness.run(for: .seconds(1))
        let last = try #require(harness.machines[0].core?.store.logs.lastIndex(group(harness)))
        for other in 0..<2 { harness.resetLinks(between: 2, other) }
        harness.run(for: .milliseconds(1))
        harness.isolate(2)
        try trimLogs(harness, past: last)
        harness.heal()
        expectEqual(harness)
        #expect(harness.counter("snapshots_installed", 2) == 1)
        let sequence = try #require(harness.publish(node: 0, "news", "after the snapshot"))
        #expect(harness.run { client.messages.contains { $0.hasPrefix("MSG news \(sequence) ") } })
    }

    @Test func `a rejected snapshot leaves the replica in use`() throws {
        let harness = harness()
        harness.fill("news", rounds: 10)
        for core in harness.machines.compactMap(\.core) {
            for slot in core.groups.indices where !core.groups[slot].isLeader {
                let group = core.groups[slot].id
                var header = ChunkHeader()
                header.group = group
                header.index = LogIndex(1_000)
                header.term = Term(99)
                let snapshot = InstallSnapshot(
                    group: group,
                    term: Term(99),
                    previousTerm: Term(99),
                    first: Chunk.control(header).bytes,
                    configuration: []
                )
                core.repair.snapshots.receive(snapshot, from: NodeID(1))
                let isUsed = core.groups[slot].raft != nil
                #expect(isUsed != core.store.logs.isInstalling(group), "group \(group)")
            }
        }
    }

    @Test func `deduplication IDs survive a snapshot`() throws {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        topic.retention.maxMessages = 5
        topic.dedupKey = .id
        topic.dedupWindow = 600_000_000_000
        var options = NodeHarness.Options()
        options.topics = [topic]
        options.log.segmentSize = 4 << 10
        options.limits.replicaAbsence = .seconds(1)
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        harness.fill("news", rounds: 40)
        harness.kill(2)
        harness.fill("news", rounds: 40)
        let reply = harness.ask(node: 0, "PUBID news a hello").first.map { Reply($0) }
        harness.fill("news", rounds: 10)
        harness.run(for: .seconds(5))
        harness.start(2)
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") })
        for _ in 0..<5 where harness.leader("news") != 2 {
            if let leader = harness.leader("news") { harness.isolate(leader) }
            harness.run(for: .seconds(3))
            harness.heal()
            _ = harness.run(within: .seconds(60)) { harness.isSettled("news") }
        }
        guard case .stored(let sequence)? = reply else {
            Issue.record("\(String(describing: reply))")
            return
        }
        #expect(
            harness.ask(node: 2, "PUBID news a hello").map { Reply($0) } == [.duplicate(sequence)]
        )
    }

    /// Kinds of damage to entries that the other replicas trim afterwards.
    enum Damage: CaseIterable {
        case oldestSegment, everySegment, writeAheadLog, both

        func apply(_ harness: NodeHarness) throws {
            let disk = harness.machines[2].disk
            let segments = harness.segments("news", 2)
            switch self {
            case .oldestSegment: harness.erase(segments[0], 100..<1_000, on: 2)
            case .everySegment: for path in segments { try disk.remove(path) }
            case .writeAheadLog, .both:
                for path in disk.paths where path.hasPrefix("wal/") { try disk.remove(path) }
                if self == .both { for path in segments { harness.erase(path, 70..<900, on: 2) } }
            }
        }
    }

    @Test(arguments: Damage.allCases, 1...3 as ClosedRange<UInt64>)
    func `damage to entries that the others have trimmed is skipped`(
        damage: Damage,
        seed: UInt64
    ) throws {
        let harness = harness(seed: seed)
        harness.fill("news", rounds: 10)
        let last = try #require(harness.machines[0].core?.store.logs.lastIndex(group(harness)))
        harness.run(for: .seconds(1))
        harness.kill(2)
        #expect(harness.segments("news", 2).isEmpty == false)
        try damage.apply(harness)
        try trimLogs(harness, past: last)
        for _ in 0..<UInt64(seed) {
            harness.start(2)
            harness.run(for: .milliseconds(700))
            harness.cutPower(2)
        }
        harness.start(2)
        expectEqual(harness, "\(damage)")
        #expect(harness.machines[2].core?.store.logs.impairedGroups == [], "\(damage)")
        #expect(firstIndex(harness, 2) > last, "\(damage)")
    }

    @Test func `retained segments are kept when older ones are damaged`() throws {
        var checked = 0
        for seed in 1...30 as ClosedRange<UInt64> where checked < 3 {
            if try checkRetainedSegments(seed: seed) { checked += 1 }
        }
        #expect(checked == 3)
    }

    /// Returns `false` if the seed's segment boundaries leave the replica no segment to keep.
    private func checkRetainedSegments(seed: UInt64) throws -> Bool {
        let harness = harness(seed: seed)
        harness.fill("news", rounds: 11)
        harness.run(for: .seconds(1))
        harness.kill(2)
        let paths = harness.segments("news", 2)
        guard paths.count > 1 else { return false }
        // Without a trailer, the node scans the whole file at startup.
        let size = harness.machines[2].disk.bytes(paths[0]).count
        harness.erase(paths[0], 100..<1_000, on: 2)
        harness.erase(paths[0], size - 100..<size, on: 2)
        let starts = paths.map { path in
            SegmentName(path.split(separator: "/").last ?? "")?.baseIndex ?? .zero
        }
        try trimLogs(harness, past: max(starts[0], firstIndex(harness, 0)), rounds: 2)
        let first = firstIndex(harness, 0)
        let kept = zip(paths, starts).filter { $0.1 >= first }.map(\.0)
        guard !kept.isEmpty else { return false }
        harness.start(2)
        expectEqual(harness)
        #expect(firstIndex(harness, 2) == first)
        #expect(harness.counter("snapshots_installed", 2) == 1)
        #expect(kept.allSatisfy { harness.segments("news", 2).contains($0) })
        harness.cutPower(2)
        harness.start(2)
        expectEqual(harness)
        return true
    }
}
