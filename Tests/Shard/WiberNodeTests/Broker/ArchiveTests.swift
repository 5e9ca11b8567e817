import Testing
import WiberBase
import WiberSim

@testable import WiberNode
@testable import WiberShardContext

@Suite("Archiving of expired messages")
struct ArchiveTests {
    private func harness(seed: UInt64 = 1, hasArchive: Bool = true) -> NodeHarness {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        topic.retention.maxMessages = 50
        topic.isArchived = true
        var options = NodeHarness.Options()
        options.seed = seed
        options.topics = [topic]
        options.hasArchive = hasArchive
        options.limits.archiveWait = .milliseconds(200)
        options.limits.archivePause = .milliseconds(100)
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    private func publish(_ harness: NodeHarness, _ count: Int, at nodeIndex: Int = 0) {
        let client = harness.connect(to: nodeIndex)
        harness.ask(client, (0..<count).map { "PUB news message \($0)" })
        #expect(harness.answers(client).count { $0.hasPrefix("OK ") } == count)
    }

    private func metric(_ harness: NodeHarness, _ name: String) -> Double {
        harness.machines.compactMap(\.core).flatMap { $0.metrics() }
            .filter { $0.name == "wiber_archive_" + name }.reduce(0) { $0 + $1.value }
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `every node serves archived messages, by HISTORY and singly`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        publish(harness, 400)
        #expect(harness.run { (0..<3).allSatisfy { harness.firstSequence("news", $0) == 351 } })
        #expect(try harness.archive.sequences(below: 351) == Array(1...350))
        for nodeIndex in 0..<3 {
            #expect(harness.history(nodeIndex, from: 1) == Array(1...400))
            #expect(harness.history(nodeIndex, from: 340, limit: 20) == Array(340...359))
            #expect(harness.history(nodeIndex, from: 7, limit: 3) == [7, 8, 9])
            #expect(harness.sequence(.at(Sequence(17)), at: nodeIndex) == 17)
            #expect(harness.sequence(.at(Sequence(351)), at: nodeIndex) == 351)
            #expect(harness.message(.at(Sequence(17)), at: nodeIndex).contains("message 16"))
        }
    }

    @Test func `retention waits while the archive fails, and publishing continues`() throws {
        let harness = harness()
        harness.archive.isFailing = true
        publish(harness, 300)
        _ = harness.run(within: .seconds(5)) { false }
        #expect(harness.firstSequence("news", 0) == 1)
        #expect(metric(harness, "failures_total") > 1)
        publish(harness, 100, at: 1)
        harness.archive.isFailing = false
        #expect(harness.run { (0..<3).allSatisfy { harness.firstSequence("news", $0) == 351 } })
        #expect(try harness.archive.sequences(below: 351) == Array(1...350))
    }

    @Test func `a hung archive times out its reads and blocks nothing else`() {
        let harness = harness()
        publish(harness, 300)
        #expect(harness.run { harness.firstSequence("news", 0) == 251 })
        harness.isArchiveHung = true
        publish(harness, 100)
        let reply = harness.ask(node: 1, "HISTORY news 1 10").first ?? ""
        #expect(reply.hasPrefix("ERR STORAGE The archive is not responding"), "\(reply)")
        #expect(harness.history(1, from: 300, limit: 3) == [300, 301, 302])
        #expect(harness.firstSequence("news", 0) == 251)
        harness.isArchiveHung = false
        #expect(harness.run { harness.firstSequence("news", 0) == 351 })
        #expect(harness.history(1, from: 1, limit: 2) == [1, 2])
    }

    @Test func `without an archive, retention waits and a metric reports it`() {
        let harness = harness(hasArchive: false)
        publish(harness, 200)
        _ = harness.run(within: .seconds(3)) { false }
        #expect(harness.firstSequence("news", 0) == 1)
        #expect(metric(harness, "topics_without") == 1)
        #expect(harness.history(0, from: 1).count == 200)
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `a message that is removed during an export is not in the archive`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        harness.isArchiveHung = true
        publish(harness, 200)
        #expect(harness.run { metric(harness, "exports_pending") == 1 })
        #expect(harness.administer(at: 1, .remove(topic: "news", Sequence(70))) == .done)
        harness.isArchiveHung = false
        #expect(harness.run { (0..<3).allSatisfy { harness.firstSequence("news", $0) ?? 0 > 149 } })
        let kept = try harness.archive.sequences(below: harness.firstSequence("news", 0) ?? 0)
        #expect(!kept.contains(70))
        #expect(kept.count == (harness.firstSequence("news", 0) ?? 0) - 2)
        #expect(harness.history(2, from: 69, limit: 2) == [69, 71])
        let text = harness.message(.at(Sequence(70)), at: 0)
        #expect(text.contains("is not in the archive"), "\(text)")
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `a leader that dies during an export leaves no gap`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        harness.isArchiveHung = true
        publish(harness, 200)
        #expect(harness.run { metric(harness, "exports_pending") == 1 })
        let leader = try #require(harness.leader("news"))
        harness.kill(leader)
        harness.isArchiveHung = false
        let other = (leader + 1) % 3
        #expect(harness.run { harness.firstSequence("news", other) == 151 })
        harness.start(leader)
        #expect(harness.run { harness.isSettled("news") })
        #expect(try harness.archive.sequences(below: 151) == Array(1...150))
        for nodeIndex in 0..<3 { #expect(harness.history(nodeIndex, from: 1) == Array(1...200)) }
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a leader archives nothing before an entry of its term is committed`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        harness.archive.isFailing = true
        publish(harness, 200)
        harness.kill(try #require(harness.leader("news")))
        #expect(harness.run { harness.leader("news") != nil })
        harness.isolate(try #require(harness.leader("news")))
        // This leader's decisions may never commit, and an older leader's decisions still may.
        harness.archive.isFailing = false
        _ = harness.run(within: .seconds(2)) { false }
        #expect(harness.archive.names.isEmpty)
        harness.heal()
        #expect(harness.run { !harness.archive.names.isEmpty })
    }

    @Test func `a damaged or missing object affects only its readers`()
        throws
    {
        let harness = harness()
        publish(harness, 200)
        #expect(harness.run { harness.firstSequence("news", 0) == 151 })
        let folder = try #require(harness.archive.objects.keys.first)
        let name = try #require(harness.archive.names.first)
        let intact = try #require(harness.archive.objects[folder]?[name])
        harness.archive.objects[folder]?[name]?[intact.count / 2] ^= 1
        let reply = harness.ask(node: 0, "HISTORY news 1 10").first ?? ""
        #expect(reply.hasPrefix("ERR STORAGE Archive object"), "\(reply)")
        #expect(harness.message(.at(Sequence(3)), at: 1).contains("is corrupt"))
        #expect(harness.history(0, from: 151, limit: 2) == [151, 152])
        harness.archive.objects[folder] = [:]
        #expect(harness.history(0, from: 1, limit: 2) == [151, 152])
        #expect(harness.message(.at(Sequence(3)), at: 1).contains("is not in the archive"))
    }

    @Test func `a purge does not wait for the archive`() throws {
        let harness = harness()
        harness.archive.isFailing = true
        publish(harness, 200)
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(101))) == .done)
        #expect(harness.run { harness.firstSequence("news", 0) == 101 })
        harness.archive.isFailing = false
        #expect(harness.run { harness.firstSequence("news", 0) == 151 })
        #expect(try harness.archive.sequences(below: 151) == Array(101...150))
        #expect(harness.history(0, from: 1, limit: 2) == [101, 102])
    }
}
