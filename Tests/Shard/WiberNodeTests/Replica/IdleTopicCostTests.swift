import Testing
import WiberBase

@testable import WiberNode

@Suite("Idle topics")
struct IdleTopicCostTests {
    private let names = (0..<40).map { "T\($0)" }

    private func idleCluster(nodes: Int) -> NodeHarness {
        let harness = NodeHarness.stream(nodes: nodes, replicas: nodes)
        for name in names {
            let settings = #"{"name":"\#(name)","num_replicas":\#(nodes)}"#
            #expect(harness.streams("CREATE." + name, settings).number(of: "err_code") == nil)
            harness.run(for: .milliseconds(13))
        }
        harness.run(for: .seconds(3))
        return harness
    }

    @Test(arguments: [1, 3])
    func `their Raft timers do not wake the node`(nodes: Int) throws {
        let harness = idleCluster(nodes: nodes)
        let core = try #require(harness.machines[0].core)
        let before = core.turnCount
        harness.run(for: .seconds(2))
        #expect(core.turnCount - before <= 60)  // 40 heartbeats and 20 sweeps.
    }

    @Test func `they get new leaders when a node falls silent`() {
        let harness = idleCluster(nodes: 3)
        #expect(names.contains { harness.leads($0, 0) })
        harness.isolate(0)
        harness.run(for: .milliseconds(850))
        #expect(!names.contains { harness.leads($0, 0) })
        #expect(
            harness.run(within: .seconds(2)) {
                names.allSatisfy { harness.leads($0, 1) || harness.leads($0, 2) }
            }
        )
    }

    @Test(arguments: UInt64(0)..<4)
    func `a request for the subject index does not wait for the rotation`(phase: UInt64) {
        let harness = NodeHarness.stream()
        harness.store(letters: "abc")
        harness.run(for: .milliseconds(3_000 + 250 * phase))
        let start = harness.now
        #expect(harness.streams("MSG.GET.S", #"{"last_by_subj":"s.b"}"#).number(of: "seq") == 2)
        #expect(harness.now.since(start) < .milliseconds(250))
    }
}
