import Testing
import WiberBase

@testable import WiberNode

@Suite("Readiness of a new cluster")
struct NewClusterReadinessTests {
    @Test(arguments: [1, 3], [0, 5] as [UInt64])
    func `a ready node has the configured topics`(nodes: Int, delay: UInt64) {
        var options = NodeLab.Options()
        options.nodes = nodes
        options.topics = [TopicConfiguration(name: "orders", replicas: nodes)]
        let lab = NodeLab(options)
        lab.machines.indices.forEach(lab.isolate)
        if nodes > 1 { lab.run(for: .seconds(delay)) }
        lab.heal()
        let isReady = { (machine: Machine) in machine.core?.readiness() == nil }
        #expect(lab.run { lab.machines.contains(where: isReady) })
        #expect(lab.machines.first(where: isReady)?.core?.topicJSON("orders") != nil)
    }
}
