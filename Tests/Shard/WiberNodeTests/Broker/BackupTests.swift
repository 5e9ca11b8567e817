import Testing
import WiberBackup
import WiberBase
import WiberLog
import WiberTopic

@testable import WiberBroker
@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("Backups")
struct BackupTests {
    /// The payloads of the messages of a backup, by sequence.
    private func payloads(_ blocks: [[UInt8]]) throws -> [UInt64: String] {
        var found: [UInt64: String] = [:]
        for bytes in blocks {
            let block = try Block.decode(bytes[...])
            guard block.kind == .messages else { continue }
            for message in try MessageBlock(block).messages {
                found[message.sequence.rawValue] = try message.body.withUnsafeBytes {
                    String(decoding: try MessageBody.decode($0).payload, as: UTF8.self)
                }
            }
        }
        return found
    }

    @Test(arguments: 0..<3)
    func `any replica backs up the whole topic, from memory and disk`(nodeIndex: Int) throws {
        let harness = NodeHarness.news()
        harness.fill("news")
        #expect(harness.isCold("news", nodeIndex))
        let blocks = harness.backUp("news", at: nodeIndex)
        let saved = try payloads(blocks)
        let stored = harness.messages("news", nodeIndex)
        #expect(saved.count == 900)
        #expect(stored.allSatisfy { saved[$0.sequence] == $0.text })
        let topic = try NodeHarness.topic(blocks)
        #expect(topic.nextSequence == Sequence(901) && topic.configuration.replicas == 3)
        #expect(harness.machines[nodeIndex].core?.metric("wiber_backups_open") == 0)
    }

    @Test func `concurrent publishes and removals do not change a backup`() throws {
        let harness = NodeHarness.news { $0.retention.maxPerSubject = 2 }
        for round in 0..<20 {
            harness.ask(
                node: 0,
                "PUB news.a a\(round)",
                "PUB news.b b\(round)",
                "PUB news.c c\(round)"
            )
        }
        let follower = try #require((0..<3).first { $0 != harness.leader("news") })
        #expect(harness.run { harness.firstSequence("news", follower) == 55 })
        let (session, first) = try #require(harness.beginBackup("news", at: follower))
        for round in 20..<60 {
            harness.ask(node: 1, "PUB news.a a\(round)", "PUB news.b b\(round)")
        }
        #expect(harness.administer(at: 0, .remove(topic: "news", Sequence(57))) == .done)
        harness.run(for: .seconds(3))
        let blocks = [first] + harness.readBackup(session, at: follower)
        try NodeHarness.check(blocks)
        #expect(
            try payloads(blocks) == [
                55: "a18", 56: "b18", 57: "c18", 58: "a19", 59: "b19", 60: "c19",
            ]
        )
    }

    @Test func `segments are kept until a backup has read them`() throws {
        let harness = NodeHarness.news { $0.retention.maxMessages = 20 }
        harness.fill("news", rounds: 2)
        #expect(harness.run { harness.firstSequence("news", 0) == 1 })
        let (session, first) = try #require(harness.beginBackup("news", at: 0))
        harness.fill("news", rounds: 120)
        harness.run(for: .seconds(5))
        #expect((harness.firstSequence("news", 0) ?? 0) > 1_000)
        let group = try #require(harness.machines[0].core?.slotOfName[Array("news".utf8)])
        func firstIndex(_ nodeIndex: Int) -> LogIndex? {
            let core = harness.machines[nodeIndex].core
            return core?.store.logs.firstIndex(core?.groups[group].id ?? .meta)
        }
        #expect(firstIndex(0) == LogIndex(1))
        #expect(try #require(firstIndex(1)) > LogIndex(1))
        let blocks = [first] + harness.readBackup(session, at: 0)
        try NodeHarness.check(blocks)
        #expect(try payloads(blocks).count == 20)
        harness.run(for: .seconds(5))
        #expect(try #require(firstIndex(0)) > LogIndex(1))
    }

    @Test func `an idle backup times out with an error`() throws {
        let harness = NodeHarness.news()
        harness.fill("news", rounds: 5)
        let (session, _) = try #require(harness.beginBackup("news", at: 0))
        harness.run(for: .seconds(70))
        guard let text = harness.administer(at: 0, .readBackup(session))?.refusal else {
            Issue.record("the backup should have ended")
            return
        }
        #expect(text.contains("Start a new one"))
        #expect(harness.administer(at: 0, .endBackup(session)) == .done)
    }

    @Test func `a node without a replica redirects, and open backups are limited`() throws {
        let harness = NodeHarness(nodes: 5)
        #expect(harness.run { harness.ask(node: 0, "PUB news x").first?.hasPrefix("OK") == true })
        #expect(harness.run { harness.isSettled("news") })
        let replicas = harness.replicas("news")
        let other = try #require((0..<5).first { !replicas.contains($0) })
        guard
            case .elsewhere(let host, let port)? = harness.administer(
                at: other,
                .beginBackup(topic: "news")
            )
        else {
            Issue.record("another node has the topic")
            return
        }
        #expect(replicas.contains { "n\($0 + 1)" == host && port == 8_000 + $0 })
        guard let none = harness.administer(at: 0, .beginBackup(topic: "nothing"))?.refusal
        else {
            Issue.record("there is no such topic")
            return
        }
        #expect(none.contains("Topic 'nothing' does not exist"))
        let nodeIndex = replicas[0]
        for _ in 0..<Backups.sessionsMax {
            #expect(harness.beginBackup("news", at: nodeIndex) != nil)
        }
        guard
            let many = harness.administer(
                at: nodeIndex,
                .beginBackup(topic: "news")
            )?.refusal
        else {
            Issue.record("too many backups")
            return
        }
        #expect(many.contains("Try again when one has finished"))
        #expect(harness.administer(at: 0, .deleteTopic(name: "news")) == .done)
    }
}
