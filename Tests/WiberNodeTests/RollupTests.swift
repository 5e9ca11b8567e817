import Testing
import WiberBase
import WiberLog
import WiberTopic

@testable import WiberNode

@Suite("A rollup that takes more along than one chunk can name")
struct RollupTests {
    /// The messages of each of two subjects, which take turns: each is a removal of its own.
    private static let count = 2 * ChunkHeader.removalsMax + 100

    /// A cluster whose leader has just acknowledged a rollup of `news.a`, and has more to remove.
    private func rolledUp() throws -> (lab: NodeLab, leader: Int) {
        var options = NodeLab.Options()
        options.log.walFileSize = 1 << 20
        options.log.firstWALFileSize = 1 << 20
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        options.topics[0].allowsRollup = true
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        let leader = try #require(lab.leader("news"))
        let lines = lab.connect(to: leader)
        lab.ask(
            lines,
            (0..<2 * Self.count).map { "PUB news.\($0.isMultiple(of: 2) ? "b" : "a") x" }
        )
        #expect(lab.answers(lines).last == "OK \(2 * Self.count)")
        let client = lab.natsClient(leader)
        // The first one makes the leader read which subjects there are.
        let stored = "\"seq\":\(2 * Self.count + 1)"
        #expect(lab.run { lab.publish(client, "news.a", "Nats-Rollup: sub").contains(stored) })
        try #require(messages(lab, leader) == 2 * Self.count + 1 - ChunkHeader.removalsMax)
        return (lab, leader)
    }

    private func messages(_ lab: NodeLab, _ place: Int) -> Int? {
        guard let core = lab.machines[place].core, let slot = core.slotOfName[Array("news".utf8)]
        else { return nil }
        return Int(core.groups[slot].topic.liveMessages)
    }

    private func expectFinished(_ lab: NodeLab, newer: Int = 0) {
        let left = Self.count + 1 + newer
        #expect(lab.run { (0..<3).allSatisfy { messages(lab, $0) == left } })
        lab.run(for: .seconds(3))
        for place in 0..<3 {
            #expect(messages(lab, place) == left)
            let oldest = lab.sequence(.next(subject: "news.a", from: Sequence(1)), at: place)
            #expect(oldest == UInt64(2 * Self.count + 1))
        }
    }

    @Test func `is finished by its leader`() throws { expectFinished(try rolledUp().lab) }

    @Test func `is finished by the next leader, and what came after it stays`() throws {
        let (lab, leader) = try rolledUp()
        lab.kill(leader)
        #expect(lab.run { lab.leader("news") != nil })
        #expect(lab.publish(node: (leader + 1) % 3, "news.a", "newer") != nil)
        lab.start(leader)
        expectFinished(lab, newer: 1)
    }

    @Test func `is finished after all nodes have lost their power, again and again`() throws {
        let (lab, _) = try rolledUp()
        for _ in 0..<3 {
            for place in 0..<3 { lab.cutPower(place) }
            for place in 0..<3 { lab.start(place) }
            #expect(lab.run { lab.isSettled("news") })
        }
        expectFinished(lab)
    }
}
