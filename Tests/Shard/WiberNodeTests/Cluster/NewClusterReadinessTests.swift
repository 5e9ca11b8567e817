import Testing
import WiberBase
import WiberMeta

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

    @Test func `configured topics that are created in batches spread over the nodes`() throws {
        var options = NodeHarness.Options()
        options.nodes = 3
        options.topics = (1...48).map {
            TopicConfiguration(name: ByteString("t\($0)"), replicas: 1)
        }
        let harness = NodeHarness(options)
        #expect(harness.run { harness.machines[0].core?.meta.allTopics.count == 48 })
        let topics = try #require(harness.machines[0].core?.meta.allTopics)
        let nodes = topics.flatMap { $0.replicas.map(\.node) }
        #expect(Set(nodes).map { node in nodes.count { $0 == node } } == [16, 16, 16])
    }
}
