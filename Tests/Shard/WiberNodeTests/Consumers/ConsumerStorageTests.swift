import TestDisk
import Testing
import WiberBase
import WiberConsumer

@testable import WiberLog
@testable import WiberNode
@testable import WiberShardContext

@Suite("Consumers survive moves, snapshots and the maintenance of segments")
struct ConsumerStorageTests {
    /// Publishes until a node has deleted `count` segments.
    private func trim(_ harness: NodeHarness, segments count: Int) {
        var seen: Set<String> = []
        for _ in 0..<20 where seen.count - harness.segments("news", 0).count < count {
            harness.fill("news", rounds: 25)
            seen.formUnion(harness.segments("news", 0))
            harness.run(for: .seconds(3))
        }
        #expect(seen.count - harness.segments("news", 0).count >= count)
    }

    @Test func `a topic takes its consumers to other nodes`() throws {
        let fixture = StoredConsumers { $0.topics[0].replicas = 1 }
        let harness = fixture.harness
        harness.fill("news", rounds: 20)
        let old = try #require(harness.leader("news"))
        let others = (0..<3).filter { $0 != old }
        let move = AdminCommand.moveTopic(name: "news", nodes: others.map { "n\($0 + 1)" })
        #expect(harness.administer(at: 0, move) == .done)
        #expect(harness.run { harness.replicas("news") == others && harness.isSettled("news") })
        fixture.expectKept()
        fixture.restart()
        fixture.expectKept()
        #expect(fixture.pullSequences(2) == [11, 12])
    }

    @Test func `a follower that has caught up by a snapshot can lead the consumers`() throws {
        let fixture = StoredConsumers { options in
            options.topics[0].retention.maxMessages = 50
            options.limits.replicaAbsence = .seconds(1)
        }
        let harness = fixture.harness
        fixture.create("gone")
        harness.kill(2)
        #expect(harness.run { harness.leader("news") != nil })
        #expect(fixture.call("CONSUMER.DELETE.news.gone").contains("success"))
        fixture.create("new")
        trim(harness, segments: 3)
        let pulled = fixture.pullSequences(3)
        harness.start(2)
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.counter("snapshots_installed", 2) == 1)
        for restarts in [false, true] {
            if restarts { fixture.restart() }
            #expect(harness.administer(at: 0, .transfer(topic: "news", node: "n3")) == .done)
            let names = fixture.call("CONSUMER.NAMES.news")
            #expect(names.contains(#"["idle","new","work"]"#), "\(names)")
            #expect(fixture.call("CONSUMER.INFO.news.work").contains(#""num_ack_pending":3,"#))
        }
        #expect(fixture.pullSequences(1) == [try #require(pulled.last) + 1])
    }

    @Test(arguments: [false, true])
    func `idle consumers do not keep retention from deleting segments`(isTiered: Bool) throws {
        let fixture = StoredConsumers { options in
            options.topics[0].retention.maxMessages = 50
            guard isTiered else { return }
            options.topics[0].localRetention.maxBytes = 0
            options.archive = .small
        }
        let harness = fixture.harness
        trim(harness, segments: 8)
        #expect(harness.run { (0..<3).allSatisfy { harness.segments("news", $0).count <= 4 } })
        fixture.expectKept(open: [])
        fixture.restart()
        fixture.expectKept(open: [])
        let first = try #require(harness.firstSequence("news", 0))
        #expect(fixture.pullSequences(1) == [first])
    }

    @Test func `compression, compaction and erasure keep the state entries`() throws {
        let fixture = StoredConsumers { options in
            options.topics[0].compression = .zstd
            options.limits.scrubDelay = .seconds(1)
            options.limits.scrubInterval = .seconds(2)
        }
        let harness = fixture.harness
        harness.fill("news", rounds: 20)
        let entries = harness.chunks("news", 0).filter { $0.header.kind == .state }.map(\.bytes)
        #expect(harness.run(within: .seconds(60)) { harness.isRewritten("z.seg") })
        let compressed = harness.segments("news", 0)
        #expect(harness.administer(at: 0, .erase(topic: "news", Sequence(6))) == .done)
        #expect(
            harness.run(within: .seconds(60)) {
                !harness.segments("news", 0).contains(compressed[0])
            }
        )
        fixture.restart()
        fixture.expectKept(open: [4, 8, 9, 10])
        let kept = harness.chunks("news", 0).filter { $0.header.kind == .state }.map(\.bytes)
        #expect(kept.starts(with: entries))
        harness.kill(0)
        #expect(try LogCheck.run(harness.machines[0].disk).isSound)
    }

    @Test func `a damaged state entry is found by a check, and repaired from a replica`() throws {
        let fixture = StoredConsumers { $0.limits.scrubDelay = .seconds(1) }
        let harness = fixture.harness
        harness.fill("news", rounds: 30)
        harness.kill(2)
        var damaged = 0
        for path in harness.segments("news", 2).dropLast() {
            let bytes = harness.machines[2].disk.bytes(path)
            guard let name = bytes.firstRange(of: Array("work".utf8)) else { continue }
            harness.flip(path, bit: name.lowerBound * 8, on: 2)
            damaged += 1
        }
        #expect(damaged > 0)
        #expect(try !LogCheck.run(harness.machines[2].disk).isSound)
        harness.start(2)
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.administer(at: 0, .transfer(topic: "news", node: "n3")) == .done)
        fixture.expectKept()
        #expect(harness.run(within: .seconds(120)) { harness.counter("repairs", 2) == damaged })
        #expect(harness.digests("news", 2) == harness.digests("news", 0))
    }
}

extension NodeHarness {
    /// Whether the oldest segment of `news` has this suffix on all nodes.
    fileprivate func isRewritten(_ suffix: String) -> Bool {
        machines.indices.allSatisfy { segments("news", $0).first?.hasSuffix(suffix) == true }
    }
}
