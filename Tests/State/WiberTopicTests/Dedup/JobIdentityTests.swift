import Testing
import WiberBase
import WiberSubject
import WiberTopic

@Suite("The identity of a job (decision 125)")
struct JobIdentityTests {
    private let job = JobIdentity(key: "acme".utf8, id: "one".utf8)

    private func settings(_ part: JobQueue.Part) -> TopicConfiguration {
        var topic = TopicConfiguration(name: "mail", replicas: 1)
        topic.stream.queue = JobQueue(part: part, keyToken: 2)
        return topic
    }

    private func withBody<Value>(_ subject: String, _ use: (MessageBody) -> Value) -> Value {
        let headers = job.id.withUnsafeBytes { JobIdentity.headers(nil, id: $0) }
        let parts = [Array(subject.utf8), headers, job.id]
        return Array(parts.joined()).withUnsafeBytes { bytes in
            var body = MessageBody(payload: bytes)
            body.subject = .init(rebasing: bytes.prefix(parts[0].count))
            body.headers = .init(rebasing: bytes.dropFirst(parts[0].count).prefix(parts[1].count))
            body.id = .init(rebasing: bytes.suffix(job.id.count))
            if subject.hasPrefix("waiting.") { body.timer = .zero }
            return use(body)
        }
    }

    @Test(
        arguments: [
            (.jobs, "mail.acme"), (.dead, "mail.acme.a.b"), (.delayed, "waiting.mail.acme.a"),
            (.delayed, "due.mail.acme"),
        ] as [(JobQueue.Part, String)]
    )
    func `every part reads the same identity, and has one filter for it`(
        part: JobQueue.Part,
        subject: String
    ) {
        let topic = settings(part)
        #expect(withBody(subject) { JobIdentity($0, in: topic) } == job)
        #expect(withBody(subject) { JobIdentity($0, in: topic.parked) } == job)
        for (key, expected) in [("acme", 1), ("mail", 0), ("", 1)] {
            let filters = JobQueue(part: part, keyToken: 2).filters(forKey: key.utf8)
            let count = filters.count { Subject.overlaps($0, Array(subject.utf8)) }
            #expect(count == expected)
        }
    }

    @Test(arguments: ["schedule.mail.acme", "due.mail", "due.mail.*", "due.mail..a"])
    func `a schedule or a subject without a key is no job`(subject: String) {
        #expect(withBody(subject) { JobIdentity($0, in: settings(.delayed)) } == nil)
    }

    @Test func `a delayed publish has the digest of its stored message`() {
        let rule = DedupRule(settings(.delayed))
        let digests = ["mail.acme", "waiting.mail.acme", "mail.zeta"].map { subject in
            withBody(subject) { rule.digest(of: $0, digester) }
        }
        #expect(digests[0] == job.digest(nil, digester))
        #expect(digests[1] == digests[0])
        #expect(digests[2] != digests[0])
    }

    @Test func `a walk skips all aliases in one step`() {
        var index = MessageIndex(from: Sequence(1), seed: 1)
        for number in 1...100 as ClosedRange<UInt64> {
            let row = MessageIndex.Row(sequence: Sequence(number), length: 1)
            let subject = Array((number == 1 ? "$before" : "mail.acme").utf8)
            _ = subject.withUnsafeBytes { index.append($0, row, isNew: true) }
            Array(".acme \(number)".utf8).withUnsafeBytes { index.addAlias($0, row, isNew: true) }
        }
        var walk = SubjectWalk(pattern: Array(">".utf8))
        var count = 0
        index.advance(&walk, most: 4) { _ in
            count += 1
            return true
        }
        #expect(walk.isDone)
        #expect(count == 2)
    }
}
