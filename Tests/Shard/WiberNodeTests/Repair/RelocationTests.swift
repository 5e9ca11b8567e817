import TestDisk
import Testing
import WiberBase
import WiberTopic

@testable import WiberLog
@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("Relocation of old messages")
struct RelocationTests {
    private static let padding = String(repeating: "x", count: 80)

    /// A topic that keeps the newest message of each subject, and starts with a cold one.
    private func bucket(nodes: Int = 3) -> NodeHarness {
        var topic = TopicConfiguration(name: "news", replicas: nodes)
        topic.retention.maxPerSubject = 1
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.topics = [topic]
        options.log.segmentSize = 8 << 10
        options.log.relocationGainMin = 1
        options.limits.replicaAbsence = .seconds(1)
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.publish(node: 0, "news.cold", "the-first-message") == 1)
        return harness
    }

    /// Updates five hot subjects, `batch` at a time, and adds a cold subject now and then.
    private func update(_ harness: NodeHarness, count: Int, batch: Int = 20) {
        let client = harness.connect(to: harness.machines.firstIndex { $0.core != nil } ?? 0)
        for start in stride(from: 0, to: count, by: batch) {
            let lines = (start..<start + batch).map { number in
                let subject = number % 150 == 75 ? "cold-\(number)" : "\(number % 5)"
                return "PUB news.\(subject) \(number)-\(Self.padding)"
            }
            harness.ask(client, lines)
            _ = harness.answers(client)
        }
        harness.disconnect(client)
    }

    /// Waits until no running node has the original of the first message.
    private func awaitRelocation(_ harness: NodeHarness) {
        let isDone = harness.run {
            harness.replicas("news").allSatisfy { nodeIndex in
                let names = harness.segments("news", nodeIndex).compactMap(SegmentName.init(path:))
                return names.allSatisfy { $0.baseSequence > Sequence(1) }
            }
        }
        #expect(isDone)
    }

    private func restart(_ harness: NodeHarness) {
        for nodeIndex in harness.machines.indices { harness.cutPower(nodeIndex) }
        for nodeIndex in harness.machines.indices { harness.start(nodeIndex) }
        #expect(harness.run { harness.isSettled("news") })
    }

    private func segmentBytes(_ harness: NodeHarness, of topic: String = "news") -> Int {
        harness.segments(topic, 0).reduce(0) { $0 + harness.machines[0].disk.bytes($1).count }
    }

    @Test(arguments: [1, 100])
    func `the bytes on disk do not grow with the number of updates`(batch: Int) {
        let harness = bucket(nodes: 1)
        for _ in 0..<4 {
            update(harness, count: batch == 1 ? 400 : 1_000, batch: batch)
            // Compaction alone would leave 48,000 bytes of each round, or 24,000 in batches.
            #expect(harness.run { segmentBytes(harness) < 40_000 }, "\(segmentBytes(harness))")
        }
        let before = harness.messages(of: "news", at: 0)
        #expect(before.contains("the-first-message"))
        restart(harness)
        #expect(harness.messages(of: "news", at: 0) == before)
    }

    @Test func `relocated messages keep their sequences and times, for every kind of read`() throws
    {
        let harness = bucket()
        let first = harness.message(.at(Sequence(1)), at: 0)
        update(harness, count: 100)
        let cold = harness.message(.last(subject: "news.cold-75"), at: 0)
        let second = try #require(
            harness.chunks("news", 0).filter { $0.header.count > 0 }.dropFirst().first
        )
        let time = second.header.baseTime
        for _ in 0..<9 { update(harness, count: 60) }
        let (sequences, statistics) = (
            harness.sequences(0), harness.topicStatistics(of: "news", at: 0)
        )
        awaitRelocation(harness)
        restart(harness)
        for nodeIndex in 0..<3 {
            #expect(harness.message(.at(Sequence(1)), at: nodeIndex) == first)
            #expect(harness.message(.since(.zero), at: nodeIndex) == first)
            #expect(harness.message(.since(time), at: nodeIndex) == cold)
            #expect(harness.message(.last(subject: "news.cold-75"), at: nodeIndex) == cold)
            #expect(harness.message(.at(Sequence(2)), at: nodeIndex).hasPrefix("NO_MESSAGE"))
            #expect(harness.sequences(nodeIndex) == sequences)
            #expect(harness.topicStatistics(of: "news", at: nodeIndex) == statistics)
        }
        #expect(harness.publish(node: 1, "news.cold", "replaced") != nil)
        #expect(harness.run { harness.firstSequence("news", 1) == 77 })
    }

    @Test
    func `a node that returns gets the old messages after its snapshot, and can salvage them`()
        throws
    {
        let harness = bucket()
        let leader = try #require(harness.leader("news"))
        let away = (leader + 1) % 3
        harness.kill(away)
        update(harness, count: 600)
        awaitRelocation(harness)
        let expected = harness.messages(of: "news", at: leader)
        harness.start(away)
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.counter("snapshots_installed", away) > 0)
        #expect(harness.messages(of: "news", at: away) == expected)
        try harness.recover(away)
        harness.start(away)
        #expect(harness.becomesReady(away))
        #expect(harness.messages(of: "news", at: away) == expected)
    }

    @Test func `a replica serves no read between its snapshot and the relocation`() throws {
        let harness = bucket()
        let leader = try #require(harness.leader("news"))
        let away = (leader + 1) % 3
        harness.kill(away)
        update(harness, count: 600)
        awaitRelocation(harness)
        harness.start(away)
        let core = try #require(harness.machines[away].core)
        #expect(harness.run { core.slotOfName[Array("news".utf8)] != nil })
        let slot = try #require(core.slotOfName[Array("news".utf8)])
        let isInstalled = { harness.counter("snapshots_installed", away) > 0 }
        #expect(harness.run { isInstalled() && core.groups[slot].raft != nil })
        #expect(!core.groups[slot].canRead(at: .zero))
        guard case .end = core.groups.locate(of: Sequence(1), slot) else {
            Issue.record("the first message counts as deleted")
            return
        }
        #expect(harness.run { core.groups[slot].canRead(at: .zero) })
        #expect(harness.message(.since(.zero), at: away).contains("the-first-message"))
    }

    @Test func `a backup keeps the messages that are deleted while it runs`() throws {
        let harness = bucket(nodes: 1)
        update(harness, count: 600)
        awaitRelocation(harness)
        let expected = harness.messages(of: "news", at: 0)
        let (session, first) = try #require(harness.beginBackup("news", at: 0))
        let relocated = harness.counter("relocated_bytes", 0)
        update(harness, count: 600)
        #expect(harness.run { harness.counter("relocated_bytes", 0) > relocated })
        harness.run(for: .seconds(3))
        try harness.restore([first] + harness.readBackup(session, at: 0), as: "copy", at: 0)
        let sequences = { (text: String) in text.split(separator: "{").map { $0.prefix(20) } }
        #expect(sequences(harness.messages(of: "copy", at: 0)) == sequences(expected))
    }

    @Test func `an erasure reaches the relocated copies of a message`() {
        let harness = bucket(nodes: 1)
        #expect(harness.publish(node: 0, "news.secret", "a-cold-secret") == 2)
        update(harness, count: 600)
        awaitRelocation(harness)
        let disk = harness.machines[0].disk
        let isOnDisk = { disk.paths.contains { disk.bytes($0).contains("a-cold-secret".utf8) } }
        #expect(isOnDisk())
        #expect(harness.administer(at: 0, .erase(topic: "news", Sequence(2))) == .done)
        #expect(harness.run(within: .seconds(30)) { harness.counter("erasures", 0) > 0 })
        #expect(!isOnDisk())
        restart(harness)
        #expect(harness.message(.at(Sequence(1)), at: 0).contains("the-first-message"))
    }

    @Test func `a damaged relocation is repaired from another replica`() throws {
        let harness = bucket()
        update(harness, count: 600)
        awaitRelocation(harness)
        let expected = harness.messages(of: "news", at: 0)
        #expect(harness.run { harness.isSettled("news") })
        harness.fill("other")  // This moves the relocation out of the write-ahead log.
        harness.kill(1)
        var damaged = 0
        for path in harness.segments("news", 1) {
            let bytes = harness.machines[1].disk.bytes(path)
            for range in bytes.ranges(of: "the-first-message".utf8) {
                harness.flip(path, bit: range.lowerBound * 8, on: 1)
                damaged += 1
            }
        }
        #expect(damaged > 0)
        harness.start(1)
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.messages(of: "news", at: 1) == expected)
    }

    @Test func `message IDs keep their segments for the deduplication window`() {
        let harness = bucket(nodes: 1)
        let client = harness.natsClient(0)
        #expect(harness.publish(client, "news.0", "Nats-Msg-Id: a").contains(#""seq":2"#))
        update(harness, count: 600)
        harness.run(for: .seconds(5))
        restart(harness)
        let again = harness.publish(harness.natsClient(0), "news.0", "Nats-Msg-Id: a")
        #expect(again.contains(#""duplicate":true"#), "\(again)")
    }

    @Test func `a work queue with a stuck message stays small`() {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.log.segmentSize = 8 << 10
        options.log.relocationGainMin = 1
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        #expect(harness.configure("CREATE", #""retention":"workqueue""#).contains("did_create"))
        harness.store(letters: "a")
        harness.addConsumer(more: #""ack_wait":3600000000000"#)
        let worker = Worker(harness, on: 0)
        let stuck = worker.take(1)
        for _ in 0..<150 {
            harness.store(letters: "bb")
            worker.confirm(worker.take(2))
        }
        // The history takes more than 60,000 bytes without its bodies.
        #expect(harness.run { segmentBytes(harness, of: "S") < 36_000 })
        #expect(harness.counter("relocated_bytes", 0) > 0)
        harness.restart()
        #expect(harness.contents() == [1, 1, 301])
        let next = Worker(harness, on: 0)
        next.confirm(stuck, "-NAK")
        next.confirm(next.take(1))
        #expect(next.sequences == [1] && harness.contents() == [0, 302, 301])
    }

    @Test func `a topic without deletions is never relocated`() {
        let stored = StoredConsumers { $0.log.relocationGainMin = 1 }
        stored.harness.fill("news", rounds: 30)
        stored.harness.run(for: .seconds(2))
        #expect((0..<3).allSatisfy { stored.harness.counter("relocated_bytes", $0) == 0 })
    }

    @Test func `consumers keep their state, and deliver relocated messages`() {
        let stored = StoredConsumers { $0.log.relocationGainMin = 1 }
        let harness = stored.harness
        for _ in 0..<8 {
            harness.ask(node: 0, "PUB news.hot \(String(repeating: Self.padding, count: 200))")
            let purge = stored.call("STREAM.PURGE.news", #"{"filter":"news.hot"}"#)
            #expect(purge.contains(#""purged":1"#), "\(purge)")
        }
        awaitRelocation(harness)
        stored.restart()
        stored.expectKept()
        #expect(stored.pullSequences(10) == Array(11...20))
    }
}
