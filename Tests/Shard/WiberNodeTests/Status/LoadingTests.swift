import Testing
import WiberBase
import WiberMeta
import WiberShardContext
import WiberTopic

@testable import WiberNode
@testable import WiberReplica

@Suite("What a node knows after a restart")
struct LoadingTests {
    @Test func `a node is not ready before it can read by subject`() throws {
        let harness = NodeHarness.stream(#""max_msgs_per_subject":1"#)
        harness.store(subjects: (0..<4_000).map { "s.\($0)" }, size: 200)
        harness.run(for: .seconds(5))
        harness.kill(0)
        harness.slowReads = .milliseconds(200)
        harness.start(0)
        #expect(harness.becomesReady(0))
        let group = harness.machines[0].core?.groups.first { $0.configuration.name == "S" }
        let isComplete = group?.topic.isIndexComplete
        #expect(isComplete == true)
    }

    @Test func `silences and backups reach every node, and survive a power cut`() throws {
        let harness = NodeHarness.stream(nodes: 3)
        let silence = Silence(.init(kind: "node_down"), created: Timestamp(1), until: Timestamp(9))
        let notes: [DoctorNote] = [.silence(silence), .backup(.global, at: Timestamp(5))]
        for note in notes { #expect(harness.administer(at: 1, .note(note)) == .done) }
        for node in 0..<3 { harness.cutPower(node) }
        for node in 0..<3 { harness.start(node) }
        #expect((0..<3).allSatisfy(harness.becomesReady))
        for machine in harness.machines {
            #expect(machine.core?.healthSnapshot(of: nil, withNodeDetails: true).notes.all == notes)
        }
    }
}
