import Testing
import WiberBase

@testable import WiberNode

@Suite("Readiness of a new cluster")
struct NewClusterReadinessTests {
    @Test(arguments: [1, 3], [0, 5] as [UInt64])
    func `a ready node has the configured topics`(nodes: Int, delay: UInt64) {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.topics = [TopicConfiguration(name: "orders", replicas: nodes)]
        let harness = NodeHarness(options)
        harness.machines.indices.forEach(harness.isolate)
        if nodes > 1 { harness.run(for: .seconds(delay)) }
        harness.heal()
        let isReady = { (machine: Machine) in machine.core?.readiness() == nil }
        #expect(harness.run { harness.machines.contains(where: isReady) })
        #expect(harness.machines.first(where: isReady)?.core?.topicJSON("orders") != nil)
    }
}
