import Testing
import WiberBase
import WiberSubject
import WiberTopic

@Suite("The identity of a job")
struct JobIdentityTests {
    private let job = JobIdentity(key: "acme".utf8, id: "one".utf8)

    private var settings: TopicConfiguration {
        var topic = TopicConfiguration(name: "mail", replicas: 1)
        topic.stream.queue = JobQueue(keyToken: 2)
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
            return use(body)
        }
    }

    @Test(arguments: ["mail.acme", "mail.acme.a.b", "$JOB.delayed.acme", "$JOB.dead.acme"])
    func `every form has the same identity, also on a standby`(subject: String) {
        #expect(withBody(subject) { JobIdentity($0, in: settings) } == job)
        #expect(withBody(subject) { JobIdentity($0, in: settings.parked) } == job)
    }

    @Test(arguments: ["mail.acme", "mail.acme.a.b"])
    func `exactly one filter of a key matches its job`(subject: String) {
        for (key, expected) in [("acme", 1), ("mail", 0), ("", 1)] {
            let filters = JobQueue(keyToken: 2).filters(forKey: key.utf8)
            let count = filters.count { Subject.overlaps($0, Array(subject.utf8)) }
            #expect(count == expected)
        }
    }

    @Test(arguments: ["$JOB.schedule.acme", "mail", "mail.*", "mail..a"])
    func `a schedule or a subject without a key is no job`(subject: String) {
        #expect(withBody(subject) { JobIdentity($0, in: settings) } == nil)
    }

    @Test func `a delayed job has the digest of its publish`() {
        let rule = DedupRule(settings)
        let digests = ["mail.acme", "$JOB.delayed.acme", "mail.zeta"].map { subject in
            withBody(subject) { rule.digest(of: $0, digester) }
        }
        #expect(digests[0] == job.digest(of: .published, digester))
        #expect(digests[1] == digests[0])
        #expect(digests[2] != digests[0])
    }

    @Test func `the digests of events keep their stored form`() {
        let time = Timestamp(0x0102)
        let stamp: [UInt8] = [2, 1, 0, 0, 0, 0, 0, 0]
        let forms: [(JobEvent, first: UInt8, tail: [UInt8])] = [
            (.published, 46, []), (.ended(.done), 1, []), (.ended(.canceled), 2, []),
            (.died, 5, []), (.canceledWhileDead, 6, []),
            (.endedJob(.done, created: time), 7, stamp),
            (.endedJob(.canceled, created: time), 8, stamp),
            (.canceledDeadJob(died: time), 9, stamp),
        ]
        for (event, first, tail) in forms {
            let bytes = [first] + Array("acme one".utf8) + tail
            #expect(job.digest(of: event, digester) == bytes.withUnsafeBytes(digester))
        }
    }

    @Test(arguments: [(UInt64(5), JobEvent.ended(.canceled)), (10, .canceledWhileDead)])
    func `the cancel of a job whose death has left no event hides an older success`(
        died: UInt64,
        last: JobEvent
    ) throws {
        let rule = EndedJob.Rule(
            try #require(JobReader(settings)),
            digester,
            namesJobs: true,
            silentDeaths: Timestamp(1)..<Timestamp(10)
        )
        let ended = withBody("$JOB.dead.acme") { body in
            let time = Timestamp(died)
            let dead = Message(sequence: Sequence(1), time: time, lamport: 0, length: 1, body: body)
            return EndedJob(dead, outcome: .canceled, rule)
        }
        var digests: [Digest128] = []
        ended?.forEachDigest { digests.append($0) }
        #expect(digests.last == job.digest(of: last, digester))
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
