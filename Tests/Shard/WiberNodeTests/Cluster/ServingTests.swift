import Testing
import WiberBase

@testable import WiberNode

@Suite("The readiness of a node for clients")
struct ServingTests {
    private func serves(_ nodeIndex: Int, _ harness: NodeHarness) -> Bool {
        harness.machines[nodeIndex].core.map { $0.servingProblem() == nil } ?? false
    }

    private func cluster() -> NodeHarness {
        var options = NodeHarness.Options()
        options.topics = [TopicConfiguration(name: "pair", replicas: 2)]
        let harness = NodeHarness(options)
        #expect(!serves(0, harness))
        #expect(harness.run { (0..<3).allSatisfy { serves($0, harness) } })
        #expect(harness.publish(node: 0, "pair", "x") == 1)
        return harness
    }

    @Test(arguments: 0..<3)
    func `the loss of any node leaves the others ready at every moment`(lost: Int) {
        let harness = cluster()
        harness.kill(lost)
        let hasFailed = harness.run(within: .seconds(8)) {
            (0..<3).contains { $0 != lost && !serves($0, harness) }
        }
        #expect(!hasFailed)
    }

    @Test func `a new topic leaves all nodes ready at every moment`() {
        let harness = cluster()
        let client = harness.connect(to: 0)
        harness.ask(client, "PUB news x")
        let hasFailed = harness.run(within: .seconds(2)) {
            (0..<3).contains { !serves($0, harness) }
        }
        #expect(!hasFailed)
        #expect(harness.leader("news") != nil)
    }

    @Test func `a start waits only for a while for a topic without a majority`() throws {
        let harness = cluster()
        let replicas = harness.replicas("pair")
        let restarted = try #require(replicas.first)
        for nodeIndex in replicas { harness.kill(nodeIndex) }
        harness.start(restarted)
        let isEarly = harness.run(within: .seconds(9)) { serves(restarted, harness) }
        #expect(!isEarly)
        #expect(harness.run { serves(restarted, harness) })
        let health = harness.machines[restarted].core?.readiness()
        #expect(health?.contains("pair has no leader") == true)
    }

    @Test func `a node is not ready while it is cut off`() {
        let harness = cluster()
        harness.isolate(0)
        #expect(harness.run(within: .seconds(7)) { !serves(0, harness) })
        #expect(harness.machines[0].core?.servingProblem()?.contains("lost contact") == true)
        harness.heal()
        #expect(harness.run { serves(0, harness) })
    }
}
