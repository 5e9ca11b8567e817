import Testing
import WiberBackup
import WiberBase
import WiberTopic

@testable import WiberAdminClient
@testable import WiberConsumer
@testable import WiberNodeClient

@Suite("The conversion of a job queue of commit c7260db3")
struct QueueConversionTests {
    private static let hour: UInt64 = 3_600_000_000_000

    @Test func `the three topics become one queue with its settings`() async throws {
        var queue = SampleQueue()
        let dying = queue.publish("a")
        queue.delay("b", by: Self.hour)
        let letter = queue.kill(dying, "a")
        queue.remove(dying, from: .jobs)
        queue.publish("c")
        queue.add(to: .delayed, subject: "schedule.daily", timer: queue.now, payload: "{}")
        let result = try await queue.converted()

        #expect(result.jobs == ["delayed b", "dead a", "ready c", "schedule "])
        #expect(
            result.stored.map(\.subject)
                == ["$JOB.delayed.acme", "$JOB.dead.acme", "mail.acme.send", "$JOB.schedule.daily"]
        )
        #expect(result.stored[1].time == letter.time)
        #expect(result.stored[1].created == dying.time)
        let settings = try #require(result.topic).configuration
        #expect(settings.stream.queue?.keyToken == 2)
        #expect(settings.stream.queue?.deadMaxAge == 265)
        #expect(settings.stream.metadata.isEmpty)
    }

    @Test func `an empty queue is converted`() async throws {
        let result = try await SampleQueue().converted()
        #expect(result.rows.isEmpty && result.checksum != nil)
    }

    @Test func `a delayed job keeps its time, its subject and its ID`() async throws {
        var queue = SampleQueue()
        let due = Timestamp(queue.now.rawValue + Self.hour)
        let headers = ["Wiber-Job-Subject: mail.other.send", "Wiber-Job-Id: a"]
        queue.add(
            to: .delayed,
            subject: "waiting.mail.acme.x",
            id: "a",
            headers: headers,
            timer: due
        )
        let job = try #require(try await queue.converted().stored.first)

        #expect(job.timer == JobForm.timer(at: due, subject: Array(job.subject.utf8)))
        #expect(
            job.headers == "NATS/1.0\r\nWiber-Job-Id: a\r\nWiber-Job-Subject: mail.acme.x\r\n\r\n"
        )
        #expect(job.digest == SampleQueue.digest("a"))
    }

    @Test func `a dead job gets back its headers, and its error keeps a backslash`() async throws {
        var queue = SampleQueue()
        queue.kill(queue.publish("a"), "a", [#"Wiber-Dead-Detail: C:\new"#])
        let job = try #require(try await queue.converted().stored.first)
        let lines = [
            "NATS/1.0", "Wiber-Job-Id: a", "Nats-Msg-Id: a", "Wiber-Dead-Reason: terminated",
            "Wiber-Dead-Deliveries: 3", #"Wiber-Dead-Detail: C:\\new"#,
            "Wiber-Job-Subject: mail.acme.send", "", "",
        ]
        #expect(job.headers == lines.joined(separator: "\r\n"))
    }

    @Test func `the events of an ID keep their order, and claim no attempts`() async throws {
        var queue = SampleQueue()
        queue.delay("a")
        queue.remove(try #require(queue.topics[.delayed]?.messages.first), from: .delayed)
        queue.end("a", as: .done)
        queue.end("b", as: .canceled, in: .dead)
        queue.end("c", as: .canceled, in: .delayed)
        let rows = try await queue.converted().rows

        let events: [(String, JobOutcome?)] = [
            ("a", nil), ("a", .done), ("b", .canceled), ("c", .canceled),
        ]
        #expect(rows.map(\.digest) == events.map { SampleQueue.digest($0, $1) })
        #expect(rows.allSatisfy { JobSummary($0.time) == JobSummary() })
    }

    @Test func `no sequence is used again, even that of a job which only a letter shows`()
        async throws
    {
        var queue = SampleQueue()
        queue.publish("a")
        let captured = queue.topics[.jobs]
        let late = queue.publish("b")
        queue.kill(late, "@2")
        queue.topics[.jobs] = captured
        #expect(try await queue.converted().rows.allSatisfy { $0.sequence > late.sequence })
    }

    @Test func `ready jobs keep their progress among the other forms`() async throws {
        var queue = SampleQueue()
        for id in ["finished", "retrying", "dying", "running", "waiting", "new"] {
            let job = queue.publish(id)
            if id == "dying" {
                queue.kill(job, id)
            } else {
                queue.delay("after-" + id, by: Self.hour)
            }
        }
        var settings = ConsumerConfiguration()
        settings.name = JobQueue.consumerName
        var old = StoredConsumer(
            ConsumerDefinition(
                id: 1,
                configuration: settings,
                created: queue.now,
                start: Sequence(1)
            )
        )
        old.progress.marks.cursor = Sequence(6)
        old.progress.waiting.insert(Sequence(5))
        for (number, kind) in [(2, .retrying), (3, .dead), (4, .open)]
            as [(UInt64, ProgressRun.Kind)]
        {
            var run = ProgressRun(kind, first: Sequence(number), end: Sequence(number + 1))
            run.deliveries = UInt32(number)
            run.dueAt = Timestamp(number * Self.hour)
            old.progress.apply(run, inEventTimeOrder: false)
        }
        queue.topics[.jobs]?.consumers.insert(old)
        let result = try await queue.converted()

        let progress = try #require(result.consumers[JobQueue.consumerName]).progress
        let ready = result.stored.filter { $0.summary.hasPrefix("ready") }.map(\.sequence)
        let jobs = ready.map(progress.job)
        #expect(jobs.map(\.phase) == [.finished, .retrying, .running, .waiting, .waiting])
        #expect(jobs.map(\.attempts) == [0, 2, 4, 0, 0])
        #expect(jobs.map { $0.dueAt.rawValue / Self.hour } == [0, 2, 4, 0, 0])
        #expect(progress.unfinishedCount == 3 && progress.cursor == ready[3].next)
    }

    @Test func `a message that is no job is counted`() async throws {
        var queue = SampleQueue()
        queue.add(to: .delayed, subject: "other.mail.acme")
        queue.add(to: .dead, subject: "mail")
        let result = try await queue.converted()
        #expect(result.strayCount == 2 && result.rows.isEmpty)
    }

    @Test func `a restore resumes only with the same parts`() async throws {
        var queue = SampleQueue()
        queue.publish("a")
        let first = try await queue.converted()
        #expect(try await queue.converted().checksum == first.checksum)
        // Version 0.4.0 has restored an ordinary topic with the part's own ID.
        #expect(first.topic?.backup != UniqueID(high: 1, low: 2))
        queue.topics[.dead] = nil
        #expect(try await queue.converted().topic?.backup != first.topic?.backup)
    }

    @Test func `a part that version 0.4.0 has restored stays an ordinary topic`() throws {
        let old = try #require(try SampleQueue().blocks(of: .jobs).first)
        var topic = try TopicBlock(try Block.decode(old[...]))
        #expect(FormerPart(topic, old[...])?.queue == "mail")
        #expect(FormerPart(topic, topic.payload[...]) == nil)
        topic.configuration.stream.metadata["z"] = ByteString(bytes: old.suffix(15))
        #expect(topic.payload.suffix(15) == old.suffix(15))
        #expect(FormerPart(topic, topic.payload[...]) == nil)
    }

    @Test func `a queue that exceeds the memory passes through a file`() async throws {
        var queue = SampleQueue()
        let payload = String(repeating: "x", count: 100_000)
        for number in 0..<40 { queue.publish("\(number)", payload: payload) }
        let result = try await queue.converted()
        #expect(result.jobs == (0..<40).map { "ready \($0)" })
        #expect(result.rows.allSatisfy { $0.payloadLength == 100_000 })
    }

    @Test func `a temporary directory that cannot be written is explained`() throws {
        let spool = MessageSpool(in: "/dev/null")
        try spool.append([UInt8](repeating: 0, count: 1 << 20)[...])
        let error = #expect(throws: ClientError.self) { try spool.append([0]) }
        #expect(error?.description.contains("Set TMPDIR") == true)
    }
}
