import Testing
import WiberBase
import WiberRaft

@testable import WiberNode
@testable import WiberShardContext

@Suite("Leaders spread by themselves")
struct LeaderSpreadTests {
    private let names = (0..<12).map { "t\($0)" }

    /// A cluster in which n1 leads every topic, because the others have just been restarted.
    private func gathered(_ release: Release = .current, count: Int = 12) -> NodeHarness {
        var options = NodeHarness.Options()
        options.release = release
        options.topics = (0..<count).map { TopicConfiguration(name: "t\($0)", replicas: 3) }
        let harness = NodeHarness(options)
        #expect(harness.run { counts(harness).reduce(0, +) == count })
        harness.run(for: .seconds(2))
        gather(harness, count: count)
        return harness
    }

    private func gather(_ harness: NodeHarness, count: Int = 12) {
        for nodeIndex in Array(repeating: [1, 2], count: 20).joined()
        where counts(harness)[0] < count {
            harness.kill(nodeIndex)
            harness.run(for: .seconds(3))
            harness.start(nodeIndex)
            harness.run(for: .seconds(2))
        }
        #expect(counts(harness) == [count, 0, 0])
    }

    private func led(_ harness: NodeHarness, by nodeIndex: Int) -> [String] {
        guard let node = harness.machines[nodeIndex].core?.inspector else { return [] }
        return node.slots.compactMap(node.view).filter { $0.role == .leader && $0.id != .meta }
            .map(\.name)
    }

    private func counts(_ harness: NodeHarness) -> [Int] {
        harness.machines.indices.map { led(harness, by: $0).count }
    }

    private func moves(_ harness: NodeHarness) -> Int {
        harness.logLines.count { $0.contains("moving a leader") }
    }

    @Test func `leaders move slowly, after a wait, and then stay`() {
        let harness = gathered()
        let before = moves(harness)
        harness.run(for: .seconds(20))
        #expect(counts(harness) == [12, 0, 0])
        #expect(harness.run(within: .seconds(20)) { moves(harness) > before })
        harness.run(for: .milliseconds(2_500))
        #expect(moves(harness) - before <= 3)
        #expect(harness.run(within: .seconds(30)) { counts(harness) == [4, 4, 4] })
        let settled = moves(harness)
        harness.run(for: .seconds(60))
        #expect(moves(harness) == settled)
    }

    @Test func `a node that keeps restarting gets no leader`() {
        let harness = gathered()
        for _ in 0..<5 {
            harness.kill(2)
            harness.start(2)
            harness.run(for: .seconds(20))
            #expect(counts(harness)[2] == 0)
        }
        #expect(counts(harness) == [6, 6, 0])
    }

    @Test func `a drained node gets no leader until the drain ends`() {
        let harness = gathered()
        #expect(harness.administer(at: 0, .drain(node: "n3", true)) == .done)
        harness.run(for: .seconds(90))
        #expect(counts(harness) == [6, 6, 0])
        #expect(harness.administer(at: 0, .drain(node: "n3", false)) == .done)
        #expect(harness.run(within: .seconds(60)) { counts(harness) == [4, 4, 4] })
    }

    @Test func `no leader moves to a node that another one cannot reach`() {
        let harness = gathered()
        harness.cut(1, 2)
        harness.run(for: .seconds(90))
        #expect(counts(harness) == [12, 0, 0])
    }

    @Test func `transferred topics stay, and return after a restart, until a balance`() throws {
        let harness = gathered()
        let chosen = Set(names.prefix(8))
        for name in chosen.sorted() {
            #expect(harness.administer(at: 2, .transfer(topic: name, node: "n2")) == .done)
        }
        func isAsChosen() -> Bool {
            Set(led(harness, by: 1)) == chosen && counts(harness) == [2, 8, 2]
        }
        harness.run(for: .seconds(90))
        #expect(isAsChosen())
        let json = try #require(harness.machines[0].core?.topicJSON("t0"))
        #expect(String(decoding: json, as: UTF8.self).contains(#""preferred_leader":"n2""#))

        for nodeIndex in 0..<3 { harness.kill(nodeIndex) }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        #expect(harness.run(within: .seconds(90), until: isAsChosen))

        #expect(harness.administer(at: 0, within: .seconds(15), .balanceLeaders) == .done)
        harness.run(for: .seconds(90))
        #expect(counts(harness) == [4, 4, 4])
    }

    @Test func `a transfer that fails leaves no preference`() throws {
        let harness = gathered()
        harness.kill(1)
        #expect(harness.administer(at: 0, .transfer(topic: "t0", node: "n2"))?.isDone == false)
        let json = try #require(harness.machines[0].core?.topicJSON("t0"))
        #expect(!String(decoding: json, as: UTF8.self).contains("preferred_leader"))
    }

    @Test func `a held level, which cannot record a transfer, moves no leader`() {
        let harness = gathered(.previous)
        #expect(harness.administer(at: 0, .transfer(topic: "t0", node: "n2")) == .done)
        harness.run(for: .seconds(90))
        #expect(counts(harness) == [11, 1, 0])
    }

    @Test func `publishes lose nothing while the leaders move`() {
        let harness = gathered()
        var sequences: [UInt64?] = []
        while counts(harness) != [4, 4, 4], sequences.count < 12 * 600 {
            sequences += names.map { harness.publish(node: 1, $0, "a") }
            harness.run(for: .milliseconds(100))
        }
        #expect(counts(harness) == [4, 4, 4])
        #expect(sequences == sequences.indices.map { UInt64($0 / 12 + 1) })
    }
}
