import Foundation
import Testing
import WiberAdminClient
import WiberBase
import WiberConfig
import WiberManagementAPI

@Suite("The plan of `wiber apply`")
struct PlanTests {
    private func entries(_ file: String) throws -> [Declaration.Entry] {
        try Declaration(Data(file.utf8), path: "file").entries
    }

    /// Plans the way from a cluster that matches one file to another file.
    private func steps(from old: String, to new: String) throws -> [Plan.Step] {
        let topics = try entries(old).map {
            AccountState.Topic(settings: $0.topic, consumers: $0.consumers)
        }
        return Plan(try entries(new), AccountState(.global, topics: topics)).steps
    }

    @Test(arguments: [
        ("", "retention: { max_age: 1d }", true),
        ("retention: { max_age: 1d }", "retention: { max_age: 2d }", false),
        ("retention: { max_age: 1d }", "", false),
        ("", "retention: { policy: interest }", true),
        ("keep_from: 5", "", true), ("keep_from: 5", "keep_from: 4", false),
        ("", "subjects: [a]", true), ("subjects: [a]", "subjects: [a, b]", false),
        ("subjects: [a.b]", "subjects: [a.>]", false), ("message_ttl: true", "", true),
        ("consumers: [{ name: c, metadata: { wiber.dlq: d } }]", "consumers: [{ name: c }]", true),
        (
            "consumers: [{ name: c, filter_subject: a.b }]",
            "consumers: [{ name: c, filter_subject: a.> }]", false
        ),
        ("", "replicas: 1", true), ("", "delete_after_idle: 1h", true),
        ("sources: [{ name: x }]", "sources: [{ name: y }]", true),
        ("consumers: [{ name: c }]", "consumers: [{ name: c, max_deliver: 3 }]", true),
        ("consumers: [{ name: c }]", "consumers: [{ name: c, filter_subject: a.b }]", true),
        ("consumers: [{ name: c, filter_subject: a.b }]", "consumers: [{ name: c }]", false),
    ])
    func `a change that keeps less is marked`(old: String, new: String, shrinks: Bool) throws {
        let found = try steps(
            from: "topics: [{ name: a, \(old) }]",
            to: "topics: [{ name: a, \(new) }]"
        )
        #expect(found.map(\.shrinks) == [shrinks] && found[0].refusal == nil)
    }

    @Test(arguments: [("", true), (", { name: dead }", false)])
    func `a missing dead-letter topic is refused`(more: String, isRefused: Bool) throws {
        let topic = "{ name: a, consumers: [{ name: c, metadata: { wiber.dlq: dead } }] }"
        let found = try steps(from: "topics: [{ name: a }]", to: "topics: [\(topic)\(more)]")
        #expect((found[0].refusal ?? "").contains("dead does not exist") == isRefused)
    }

    @Test(arguments: [
        "consumers: [{ name: c, dead_letters: b }]", "sources: [{ name: b }]",
        "mirror: { name: b }",
    ])
    func `a topic that the file uses is not pruned`(use: String) throws {
        let found = try steps(
            from: "topics: [{ name: a, \(use) }, { name: b }, { name: unused }]",
            to: "topics: [{ name: a, \(use) }]"
        )
        #expect(found.map(\.target) == ["topic b", "topic unused"])
        #expect(found.map { $0.refusal != nil } == [true, false])
    }

    @Test(arguments: [
        ("mirror: { name: x }", "mirror: { name: y }"),
        ("mirror: { name: x, start_sequence: 4 }", "mirror: { name: x }"),
    ])
    func `a change that no request can express is refused`(old: String, new: String) throws {
        let found = try steps(
            from: "topics: [{ name: a, \(old) }]",
            to: "topics: [{ name: a, \(new) }]"
        )
        #expect(found.count == 1 && found[0].refusal != nil)
    }

    @Test(arguments: ["b", "missing"])
    func `a missing origin draws a warning`(origin: String) throws {
        let file = "topics: [{ name: a, sources: [{ name: \(origin) }] }, { name: b }]"
        let details = try steps(from: "topics: []", to: file)[0].details
        #expect(details.joined().contains("does not exist") == (origin == "missing"))
    }

    @Test func `nothing is taken away before its replacement exists`() throws {
        let found = try steps(
            from:
                "topics: [{ name: other }, { name: old, subjects: [a.*] }, { name: i, subjects: [b] }]",
            to: """
                topics:
                  - { name: new, subjects: [a.>, b] }
                  - { name: i, subjects: [c], retention: { policy: interest }, consumers: [{ name: c }] }
                """
        )
        let requests = found.flatMap(\.requests).sorted { $0.phase < $1.phase }
        let expected = [
            "createTopic new", "createConsumer i", "updateTopic i", "deleteTopic old",
            "updateTopic new", "updateTopic i", "deleteTopic other",
        ]
        #expect(requests.map { "\($0.call.action) \($0.call.topic)" } == expected)
    }

    @Test func `an existing consumer may exceed its topic's limits`() throws {
        let consumers = "consumers: [{ name: c, max_ack_pending: 50 }]"
        let file = "topics: [{ name: a, consumer_limits: { max_ack_pending: 5 }, \(consumers) }]"
        #expect(try steps(from: file, to: file).isEmpty)
    }

    @Test func `defaults that a file states are no change`() throws {
        let consumer = "{ name: c, ack_wait: 30s, ack_policy: explicit, max_deliver: -1 }"
        let found = try steps(
            from: "{ topics: [{ name: a, consumers: [{ name: c }] }], buckets: [{ name: b }] }",
            to:
                "{ topics: [{ name: a, rollup: no, consumers: [\(consumer)] }], buckets: [{ name: b, history: 1 }] }"
        )
        #expect(found.isEmpty)
    }

    @Test(arguments: [
        ("topics: [{ name: a }, { name: a }]", "Duplicate name"),
        ("topics: [{ name: a, counter: true, message_ttl: true }]", "cannot use message TTLs"),
        ("topics: [{ name: a, consumers: [{ name: c, ack_wait: 30 }] }]", "with a unit"),
        ("topics: [{ name: a, consumers: [{ name: c, ack_policy: some }] }]", "ack_policy"),
        ("topics: [{ name: a, metadata: { wiber.dedup: id } }]", "is reserved"),
        ("buckets: [{ name: a, ttl: 1h, retention: { max_age: 2h } }]", "another name"),
        ("buckets: [{ name: a.b }]", "Invalid bucket name"), ("", "`topics` list"),
        ("{}", "`topics` list"),
    ])
    func `an error in the file has its position`(file: String, text: String) {
        let error = #expect(throws: ConfigurationError.self) { try entries(file) }
        #expect(error?.description.hasPrefix("file:1:") == true)
        #expect(error?.description.contains(text) == true)
    }
}
