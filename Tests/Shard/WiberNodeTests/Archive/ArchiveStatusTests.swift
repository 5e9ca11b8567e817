import Testing
import WiberBase
import WiberSettings
import WiberSim

@testable import WiberNode
@testable import WiberShardContext

@Suite("The settings and the status of tiered topics")
struct ArchiveStatusTests {
    private static let tiered = #""metadata":{"wiber.local_max_bytes":"1GiB"}"#

    /// The topic `news` on two of three nodes.
    private func harness() -> NodeHarness {
        var options = NodeHarness.Options()
        (options.nodes, options.archive) = (3, .small)
        options.topics = [TopicConfiguration(name: "news", replicas: 2)]
        options.topics[0].localRetention.maxBytes = 1 << 20
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    /// Waits until every node reports all of `fields`, and `behind` topics in its statistics.
    private func reports(
        _ fields: String...,
        behind: UInt64,
        within seconds: UInt64 = 30,
        _ harness: NodeHarness
    ) -> Bool {
        harness.eventually(within: seconds) {
            harness.machines.allSatisfy { machine in
                let topics = machine.core?.topicsJSON(in: .global) ?? []
                let stats = String(decoding: machine.core?.statsJSON() ?? [], as: UTF8.self)
                return fields.allSatisfy(String(decoding: topics, as: UTF8.self).contains)
                    && stats.number(of: "archives_behind") == behind
            }
        }
    }

    @Test func `every node reports failing uploads, and their end`() {
        let harness = harness()
        #expect(harness.publish(node: 0, "news", "a") != nil)
        #expect(reports(#""state":"ok""#, #""restorable_sequence":1,"#, behind: 0, harness))
        harness.archive.isFailing = true
        #expect(harness.publish(node: 0, "news", "b") != nil)
        let failing = #""state":"failing""#
        #expect(reports(failing, #""backlog_messages":1,"#, "simulated fault", behind: 1, harness))
        harness.archive.isFailing = false
        #expect(reports(#""error":null"#, #""restorable_sequence":2,"#, behind: 0, harness))
    }

    @Test func `an upload that hangs for five minutes is reported as behind`() {
        var options = NodeHarness.Options()
        (options.nodes, options.archive) = (1, .small)
        let harness = NodeHarness(options)
        harness.holdsArchiveJob = { _, _ in true }
        #expect(harness.becomesReady(0))
        #expect(harness.configure("CREATE", Self.tiered).contains("did_create"))
        harness.run(for: .seconds(290))
        #expect(reports(#""state":"ok""#, behind: 0, within: 0, harness))
        #expect(reports(#""state":"behind""#, behind: 1, harness))
    }

    @Test func `a node without an archive refuses to tier a topic`() {
        let harness = NodeHarness.stream()
        let created = harness.streams("CREATE.T", #"{"name":"T",\#(Self.tiered)}"#)
        for response in [created, harness.configure("UPDATE", Self.tiered)] {
            #expect(response.number(of: "err_code") == 10_052)
            #expect(response.contains("node n1 has no archive"))
        }
        var (topic, changes) = (TopicConfiguration(name: "t", replicas: 1), TopicChanges())
        (topic.localRetention.maxAge, changes["retention.local_max_age"]) = (1, .number(1))
        for command in [AdminCommand.createTopic(topic), .updateTopic(name: "S", changes)] {
            let outcome = String(describing: harness.administer(at: 0, command))
            #expect(outcome.contains("node n1 has no archive"))
        }
    }

    @Test func `the delay queue of a tiered topic is not tiered`() {
        var topic = TopicConfiguration(name: "t", replicas: 1)
        topic.localRetention.maxAge = 1
        #expect(!DelayQueue.configuration(for: topic).isTiered)
    }
}
