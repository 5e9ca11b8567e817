import Foundation
import Testing
import WiberAdminClient
import WiberBase
import WiberConfig
import WiberJSON
import WiberJetStream
import WiberManagementAPI

@Suite("The settings of job queues")
struct QueuePlanTests {
    private func entries(_ file: String) throws -> [Declaration.Entry] {
        try Declaration(Data(file.utf8), path: "file").entries
    }

    private func state(_ file: String) throws -> AccountState {
        let topics = try entries(file).map {
            AccountState.Topic(settings: $0.topic, consumers: $0.consumers)
        }
        return AccountState(.global, topics: topics)
    }

    @Test(arguments: [
        ["key": "header:Tenant"], ["ordered": "true"], ["attempts": "many"], ["max_age": "1h"],
        ["key": "subject:2", "ordered": "true", "key_in_flight": "5"], ["dead_max_age": "1ms"],
        ["expire_after": "soon"],
    ])
    func `an invalid setting is refused`(settings: [String: String]) {
        #expect(throws: QueuePlan.Invalid.self) { try QueuePlan("mail", settings) }
    }

    @Test func `a queue refuses the settings that would delete jobs`() throws {
        let changes: [(inout TopicConfiguration) -> Void] = [
            { $0.retention.maxAge = 1 }, { $0.retention.maxPerSubject = 1 },
            { $0.deleteAfterIdle = 1 },
            { $0.allowsTimeToLive = true }, { $0.allowsRollup = true },
            { $0.stream.allowsSchedules = true },
        ]
        for change in changes {
            var topic = try QueuePlan("mail", ["quota_messages": "5"]).topic
            change(&topic)
            #expect(topic.retentionRefusal != nil)
        }
    }

    @Test(arguments: [
        "", "key: 'subject:2', ordered: true, ack_wait: 30s, attempts: none, max_running: 1000",
        "key: 'subject:3', key_in_flight: 5, key_rate: 10/s, retry: 1s..1m, dead_max_age: none",
        "max_waiting: 512", "max_waiting: 20000",
        "expire_after: 90m", "ids: uuid, dead_queue: dead, dead_sources: [a, b]",
        "subjects: [a.>, b], quota_bytes: 1GiB, tags: [ssd], message_priorities: true",
        "topic: { compression: zstd, metadata: { team: a }, jetstream: { storage: memory } }",
        "key: 'subject:2', attempts: 3, consumer: { max_batch: 5, metadata: { team: a } }",
    ])
    func `an exported queue matches its cluster`(settings: String) throws {
        let cluster = try state("queues: [{ name: mail, \(settings) }]")
        let file = Declaration(cluster.entries(namingAccount: false)).yaml
        let plan = Plan(try entries(file), cluster)
        #expect(plan.steps.isEmpty, "\(file)")
    }

    @Test(arguments: [("a~fifo", [:]), ("a", ["fifo": "true"])])
    func `a FIFO queue deduplicates as in SQS`(name: String, settings: [String: String]) throws {
        let plan = try QueuePlan(name, settings)
        let names = ["fifo", "ordered", "dedup_scope", "dedup_window"]
        let values = QueueSetting.all.filter { names.contains($0.name) }.map(plan.text)
        #expect(values == ["true", "true", "queue", "5m"])
    }

    @Test(arguments: [
        "name: a~fifo", "name: a~fifo, fifo: false", "name: a, fifo: true",
        "name: a~fifo, dedup_scope: key, dedup_window: 1h",
    ])
    func `an export says whether a queue is a FIFO queue`(settings: String) throws {
        let cluster = try state("queues: [{ \(settings) }]")
        let file = Declaration(cluster.entries(namingAccount: false)).yaml
        #expect(Plan(try entries(file), cluster).steps.isEmpty && file.contains("fifo: "))
    }

    @Test func `an export has the other settings of the topic and the consumer`() throws {
        let cluster = try state(
            "queues: [{ name: mail, topic: { compression: zstd }, consumer: { max_batch: 5 } }]"
        )
        let lines = cluster.entries(namingAccount: false).flatMap(\.queueLines)
        #expect(lines == ["topic:", "  compression: zstd", "consumer:", "  max_batch: 5"])
    }

    @Test(arguments: [
        "topic: { subjects: [a] }", "topic: { retention: { max_age: 1h } }",
        "consumer: { max_deliver: 3 }", "consumer: { dead_letters: other }",
    ])
    func `a block cannot override the settings of its queue`(block: String) {
        #expect(throws: ConfigurationError.self) {
            try entries("queues: [{ name: mail, \(block) }]")
        }
    }

    @Test func `the request of a plan creates the declared queue`() throws {
        let declared = try entries("queues: [{ name: mail, key: 'subject:2', dead_max_age: 1d }]")
        let steps = Plan(declared, try state("topics: []")).steps
        #expect(steps.map(\.target) == ["queue mail", "consumer mail/workers"])
        let body = try #require(steps[0].requests[0].call.body)
        let topic = try TopicRequest.topic(Data(body.bytes))
        #expect(topic.stream.queue == declared[0].topic.stream.queue)
    }

    @Test func `a queue is one topic, and owns no other name`() throws {
        let cluster = try state("topics: [{ name: DEAD_mail }]\nqueues: [{ name: mail }]")
        let kept = Plan(try entries("queues: [{ name: mail }]"), cluster).steps
        #expect(kept.map(\.target) == ["topic DEAD_mail"] && kept[0].refusal == nil)
        let emptied = Plan(try entries("topics: [{ name: DEAD_mail }]"), cluster).steps
        #expect(emptied.map(\.target) == ["queue mail"] && emptied[0].refusal == nil)
    }

    @Test(arguments: ["topics: [{ name: mail }]", "queues: [{ name: mail, key: 'subject:2' }]"])
    func `a file cannot convert a queue or change its key`(file: String) throws {
        let plan = Plan(try entries(file), try state("queues: [{ name: mail }]"))
        #expect(plan.steps.first?.refusal != nil)
    }

    @Test func `a chain of dead-letter queues is reversed without a cycle`() throws {
        func file(_ targets: [String]) -> String {
            let queues = zip(["a", "b", "c"], targets).map {
                "{ name: \($0), ids: uuid, dead_queue: \($1) }"
            }
            return "queues: [\(queues.joined(separator: ", "))]"
        }
        let plan = Plan(
            try entries(file(["b", "c", "none"])),
            try state(file(["none", "a", "b"]))
        )
        let requests = plan.steps.flatMap(\.requests).sorted { $0.phase < $1.phase }
        #expect(requests.map(\.call.topic) == ["c", "b", "a"])
    }

    @Test func `a dead-letter queue must exist, and is not pruned`() throws {
        let declared = try entries("queues: [{ name: mail, ids: uuid, dead_queue: dead }]")
        let missing = Plan(declared, try state("topics: []")).steps
        #expect(missing.first?.refusal?.contains("dead-letter queue dead") == true)
        let unlisted = Plan(declared, try state("queues: [{ name: dead, ids: uuid }]")).steps
        #expect(unlisted.filter { $0.refusal != nil }.map(\.target) == ["queue dead"])
    }

    @Test(arguments: ["dead_max_age", "expire_after"])
    func `keeping jobs for less time shrinks a queue`(setting: String) throws {
        let declared = try entries("queues: [{ name: mail, \(setting): 1d }]")
        let plan = Plan(declared, try state("queues: [{ name: mail }]"))
        #expect(plan.steps.map(\.shrinks) == [true])
    }
}
