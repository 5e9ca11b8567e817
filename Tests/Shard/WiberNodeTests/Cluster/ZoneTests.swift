import Testing
import WiberBase
import WiberMeta
import WiberShardContext

@testable import WiberNode

@Suite("Zones, and nodes that are about to stop")
struct ZoneTests {
    /// Returns a cluster whose nodes are in these zones, with the topic `news`.
    private func harness(zones: String) -> NodeHarness {
        var options = NodeHarness.Options()
        (options.nodes, options.tags) = (zones.count, zones.map { ["zone:\($0)"] })
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        let harness = NodeHarness(options)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        harness.run(for: .seconds(3))
        return harness
    }

    private func snapshot(_ harness: NodeHarness) throws -> HealthSnapshot {
        try #require(harness.machines.last?.core).healthSnapshot(of: nil, withNodeDetails: true)
    }

    @Test(arguments: 0..<3)
    func `nine nodes survive the loss of any of three zones`(zone: Int) throws {
        let harness = harness(zones: "aaabbbccc")
        #expect(try snapshot(harness).criticalZone == nil)
        let lost = 3 * zone..<3 * zone + 3
        for node in lost { harness.kill(node) }
        harness.run(for: .seconds(6))
        let others = (0..<9).filter { !lost.contains($0) }
        #expect(others.allSatisfy(harness.becomesReady))
        #expect(harness.publish(node: others[0], "news", "x") != nil)
        let topic = TopicConfiguration(name: "later", replicas: 3)
        #expect(harness.administer(at: others[0], .createTopic(topic)) == .done)
    }

    @Test func `a zone that must hold a majority is reported`() throws {
        #expect(try snapshot(harness(zones: "aaabc")).criticalZone == "a")
    }

    @Test func `a balance takes a topic out of one zone`() throws {
        let harness = harness(zones: "aabbcc")
        let move = AdminCommand.moveTopic(name: "news", nodes: ["n1", "n2", "n3"])
        #expect(harness.administer(at: 0, move) == .done)
        #expect(harness.run { (try? snapshot(harness))?.topics.first?.criticalZone == "a" })
        #expect(harness.administer(at: 0, .balance) != nil)
        #expect(harness.run { Set(harness.replicas("news").map { $0 / 2 }).count == 3 })
        #expect(harness.run { harness.replicas("news").count == 3 })
        #expect(try snapshot(harness).topics.first?.criticalZone == nil)
    }

    @Test(arguments: 0..<3)
    func `no new topic goes to a node in lame duck mode`(leaving: Int) throws {
        var options = NodeHarness.Options()
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        let harness = NodeHarness(options)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        let lingering = harness.natsClient(leaving)
        harness.handle(leaving, .lameDuck)
        harness.run(for: .milliseconds(200))
        for name in ["a", "b", "c"] {
            let topic = TopicConfiguration(name: ByteString(name), replicas: 1)
            #expect(harness.administer(at: (leaving + 1) % 3, .createTopic(topic)) == .done)
            #expect(harness.run { harness.isSettled(name) } && harness.replicas(name) != [leaving])
        }
        #expect(!lingering.isClosed)
    }
}
