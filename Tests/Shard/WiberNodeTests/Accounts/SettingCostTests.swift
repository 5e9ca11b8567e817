import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@testable import WiberNode

@Suite("The settings of one tenant have a bounded cost")
struct SettingCostTests {
    /// Reads from a topic at the end of a chain of republishers, as a user who is denied its start.
    private func read(_ topic: String, otherRules: Int) -> AdminOutcome? {
        let harness = NodeHarness.stream()
        for number in 0..<8 {
            var link = TopicConfiguration(name: "c\(number)", replicas: 1)
            link.subjects = (0..<200).map { "c\(number).\($0)" }
            link.stream.copying.republish = .init(
                .init(source: "c\(number).>", destination: "c\(number + 1).>")
            )
            #expect(harness.administer(at: 0, .createTopic(link)) == .done)
        }
        let rules = (["c0.>"] + (0..<otherRules).map { "x.\($0)" }).compactMap { SubjectRule($0) }
        return harness.administer(
            at: 0,
            .restricted(
                Permissions(subscribe: SubjectRules(deny: rules)),
                .beginBackup(topic: topic)
            )
        )
    }

    @Test(arguments: [
        ("S", 0, "block"), ("c7", 0, "could read c7.>"), ("S", 8_000, "reasonable time"),
    ])
    func `a check of deny rules follows republishers, up to a limit on its work`(
        topic: String,
        rules: Int,
        expected: String
    ) {
        #expect(read(topic, otherRules: rules).debugDescription.contains(expected))
    }

    @Test func `many unreachable sources share a limit on their attempts`() throws {
        let harness = NodeHarness.stream()
        let sources = (0..<500).map { #"{"name":"o\#($0)","external":{"api":"$JS.far.API"}}"# }
        for name in ["A", "B"] {
            harness.stream(name, #""sources":[\#(sources.joined(separator: ","))]"#)
        }
        harness.run(for: .seconds(5))
        let core = try #require(harness.machines[0].core)
        let before = core.metric("wiber_remote_reads_total")
        harness.run(for: .seconds(5))
        // Each attempt is repeated once without its request for a description.
        #expect((200...500).contains(core.metric("wiber_remote_reads_total") - before))
    }

    @Test func `all sources of a missing origin start soon after it is created`() {
        let harness = NodeHarness.stream()
        let sources = (0..<500).map { #"{"name":"O","filter_subject":"o.\#($0)"}"# }
        harness.stream("A", #""sources":[\#(sources.joined(separator: ","))]"#)
        harness.run(for: .seconds(5))
        harness.stream("O", #""subjects":["o.*"]"#)
        for number in [0, 250, 499] { _ = harness.publish(node: 0, "o.\(number)", "x") }
        #expect(harness.run(within: .seconds(2)) { harness.messageCount("A") == 3 })
    }
}
