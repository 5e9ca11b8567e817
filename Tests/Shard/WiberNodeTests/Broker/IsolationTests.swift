import TestDisk
import Testing
import WiberBase
import WiberLog

@testable import WiberNode

@Suite("Topics that share a node")
struct IsolationTests {
    @Test func `a topic that cannot commit hits its own limit, and others continue`() throws {
        var options = NodeHarness.Options()
        options.log.memoryBudget = 4 << 20
        options.topics = [TopicConfiguration(name: "stuck", replicas: 3)]
        for nodeIndex in 0..<3 {
            options.topics.append(TopicConfiguration(name: "single-\(nodeIndex)", replicas: 1))
        }
        let harness = NodeHarness(options)
        let names = options.topics.map(\.name.text)
        #expect(harness.run { names.allSatisfy { harness.isSettled($0) } })
        let leader = try #require(harness.leader("stuck"))
        let single = try #require(names.first { harness.replicas($0) == [leader] })
        for nodeIndex in 0..<3 where nodeIndex != leader {
            harness.machines[nodeIndex].isDiskHung = true
        }
        let client = harness.connect(to: leader)
        let text = String(repeating: "x", count: 4_000)
        // The total exceeds the memory budget.
        harness.ask(client, Array(repeating: "PUB stuck \(text)", count: 1_500))
        harness.run(for: .seconds(3))
        #expect(harness.leader("stuck") == leader)
        #expect(harness.machines[leader].core?.store.logs.isOverBudget == false)
        #expect(
            harness.ask(node: leader, "PUB stuck no").first?.hasPrefix("ERR OVERLOADED") == true
        )
        for number in 1...20 {
            #expect(harness.publish(node: leader, single, "\(number)") == UInt64(number))
        }
    }
}
