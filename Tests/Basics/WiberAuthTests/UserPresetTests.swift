import Testing
import WiberAuth
import WiberBase

@Suite("Presets of permissions")
struct UserPresetTests {
    private func rules(
        _ preset: String,
        subject: String = "t.>",
        key: UInt8? = nil
    ) throws -> UserPreset.Rules {
        var topic = TopicConfiguration(name: "t", replicas: 1)
        topic.subjects = ["t", ByteString(subject)]
        topic.stream.queue = key.map { JobQueue(keyToken: $0) }
        return try UserPreset(parsing: preset).rules(for: topic)
    }

    @Test func `a tenant's name takes the place of the key`() throws {
        let jobs = ["INFO", "GET", "LIST", "CANCEL", "RETRY", "RESCHEDULE"]
            .map { "$JS.API.JOB.\($0).t.{{name()}}" }
        let open = try rules("tenant:t", key: 3).publish
        #expect(open == ["t.*.{{name()}}", "t.*.{{name()}}.>"] + jobs)
        let fixed = try rules("tenant:t", subject: "t.*.send", key: 2).publish
        #expect(fixed == ["t.{{name()}}.send"] + jobs)
    }

    @Test func `a worker may read the payload of a job, and a publisher may not`() throws {
        let get = "$JS.API.JOB.GET.t.*"
        #expect(try rules("worker:t", key: 2).publish.contains(get))
        #expect(try !rules("publisher:t", key: 2).publish.contains(get))
    }

    @Test func `a worker may read a job's payload, and a publisher may not`() throws {
        #expect(try rules("worker:t", key: 2).publish.contains("$JS.API.JOB.GET.t.*"))
        #expect(try !rules("publisher:t", key: 2).publish.contains("$JS.API.JOB.GET.t.*"))
    }

    @Test(arguments: ["worker:t", "publisher:t"])
    func `a worker and a publisher may count the jobs`(preset: String) throws {
        #expect(try rules(preset, key: 2).publish.contains("$JS.API.QUEUE.INFO.t"))
    }

    @Test func `a queue whose keys share their IDs has no tenants`() {
        var topic = TopicConfiguration(name: "t", replicas: 1)
        topic.subjects = ["t.>"]
        topic.stream.queue = JobQueue(keyToken: 2)
        topic.stream.queue?.dedupScope = .queue
        #expect(throws: UserPreset.Refusal.self) {
            try UserPreset(.tenant, topic: "t").rules(for: topic)
        }
    }

    @Test(arguments: [UInt8(0), 1])
    func `a queue without a wildcard for its key has no tenants`(key: UInt8) {
        #expect(throws: UserPreset.Refusal.self) { try rules("tenant:t", key: key) }
    }

    @Test(arguments: ["device", "device:t"])
    func `every rule of a device has its name`(preset: String) throws {
        let found = try rules(preset)
        for rule in found.publish + found.subscribe {
            #expect(RuleTemplate(rule) != nil && RuleTemplate.hasBraces(rule))
        }
    }

    @Test(arguments: [
        "", "admin", "publisher", "device:", "publisher:t.>", "publisher:t/c", "worker:t",
        "worker:t/", "worker:t/*", "worker:t/{{client-id()}}", "tenant:t",
    ])
    func `an incomplete preset or a wildcard is refused`(preset: String) {
        #expect(throws: UserPreset.Refusal.self) { try rules(preset) }
    }

    @Test(arguments: ["", "*", ">", "a.b", "a/b", "+", "{{name()}}"])
    func `a tenant's name must be one plain token`(name: String) {
        #expect(throws: UserPreset.Refusal.self) { try UserPreset(.tenant).check(user: name) }
    }

    @Test func `a dot in a name does not lead into the inbox of another user`() {
        #expect(UserPreset.inboxPrefix(of: "a.b") == "_INBOX_a//b")
    }
}
