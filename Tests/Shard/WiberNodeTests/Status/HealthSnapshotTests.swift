import Testing
import WiberBase
import WiberShardContext
import WiberSim

@testable import WiberNode

@Suite("The health of topics and nodes, from any node")
struct HealthSnapshotTests {
    private func text(_ bytes: [UInt8]?) -> String { String(decoding: bytes ?? [], as: UTF8.self) }

    private func harness(nodes: Int, replicas: Int) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.topics = [TopicConfiguration(name: "news", replicas: replicas)]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        harness.run(for: .seconds(2))
        return harness
    }

    /// The followers die, or the leader does if it is the only replica.
    @Test(arguments: [1, 3])
    func `no view names a leader or a replica in sync without a majority`(replicas: Int) throws {
        let harness = harness(nodes: 5, replicas: replicas)
        let leader = try #require(harness.leader("news"))
        let victims = replicas == 1 ? [leader] : harness.replicas("news").filter { $0 != leader }
        for victim in victims { harness.kill(victim) }
        harness.run(for: .seconds(12))
        for nodeIndex in 0..<5 where !victims.contains(nodeIndex) {
            let core = try #require(harness.machines[nodeIndex].core)
            for json in [text(core.topicJSON("news")), text(core.topicsJSON(in: .global))] {
                #expect(
                    json.contains(#""leader":null"#) && !json.contains(#""current":true"#),
                    "\(json)"
                )
            }
            #expect(!text(core.clusterJSON()).contains(#""leaders":1"#))
            #expect(text(core.statsJSON()).contains(#""leaderless_topics":1"#))
            let topic = try #require(
                core.healthSnapshot(of: nil, withNodeDetails: true).topics.first
            )
            #expect(topic.availability == .leaderless && topic.downNodes.count == victims.count)
        }
    }

    @Test func `a topic keeps its number of consumers during a failover`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        harness.addConsumer()
        harness.run(for: .seconds(2))
        let leader = try #require(harness.leader("S"))
        harness.kill(leader)
        let cores = harness.machines.compactMap(\.core)
        let wasMissing = harness.run(within: .seconds(5)) {
            cores.contains { $0.reports.consumerCounts(in: .global).isEmpty }
        }
        #expect(!wasMissing && cores.count == 2 && harness.leader("S") != nil)
    }

    @Test func `the last node of three reports that it has no quorum`() throws {
        let harness = harness(nodes: 3, replicas: 3)
        let core = try #require(harness.machines[0].core)
        #expect(core.healthSnapshot(of: nil, withNodeDetails: true).quorum == .present)
        for victim in [1, 2] { harness.kill(victim) }
        harness.run(for: .seconds(1))
        #expect(
            core.healthSnapshot(of: nil, withNodeDetails: true).quorum
                == .minority(up: 1, voters: 3)
        )
        #expect(text(core.clusterJSON()).contains(#""meta_leader":null"#))
    }

    @Test func `a node describes its budgets and the size of its data`() {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.limits.clients.connections = 5
        let harness = NodeHarness(options)
        _ = harness.connect(to: 0)
        harness.run(for: .seconds(2))
        let json = text(harness.machines[0].core?.usageJSON())
        #expect(
            json.contains(
                #"{"name":"max_connections","unit":"count","used":1,"cached":0,"limit":5,"exhausted":false}"#
            ),
            "\(json)"
        )
        #expect(json.contains(#""data_bytes":"#) && !json.contains(#""data_bytes":0"#), "\(json)")
    }
}
