import Testing
import WiberJetStream

@Suite("Listing, counting and purging jobs")
struct JobListTests {
    private static let states = [JobState.dead, .retrying, .running, .delayed, .waiting]

    /// A queue in which two keys each have one job in each state, whose name is the job's ID.
    private func filled() -> JobDesk {
        let desk = JobDesk(nodes: 3)
        for state in Self.states {
            for key in ["acme", "other"] { desk.add(state.rawValue, key: key, in: state) }
        }
        return desk
    }

    private func counts(_ desk: JobDesk) -> [UInt64] {
        guard let jobs = desk.ask(QueueInfo.table, "QUEUE.INFO.mail")?.jobs else { return [] }
        return [jobs.dead, jobs.retrying, jobs.running, jobs.delayed, jobs.waiting]
    }

    @Test func `each state has a count and a paged list`() throws {
        let desk = filled()
        #expect(counts(desk) == [2, 2, 2, 2, 2])
        for state in Self.states {
            func page(_ target: String, from: UInt64 = 0) throws -> JobPage {
                let query = #"{"state":"\#(state.rawValue)","limit":1,"from":\#(from)}"#
                return try #require(desk.ask(JobPage.table, "JOB.LIST.\(target)", query))
            }
            let first = try page("mail")
            let second = try page("mail", from: first.next)
            let ofKey = try page("mail.other")
            #expect(first.jobs.map(\.subject) == ["mail.acme.send"])
            #expect(second.jobs.map(\.id) == [state.rawValue])
            #expect(second.next == 0)
            #expect(ofKey == second)
        }
    }

    @Test func `a purge takes all jobs of a key, or of the queue`() throws {
        let desk = filled()
        let purge = try #require(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail.acme"))
        #expect(purge.removed == 4)
        #expect(purge.canceling == 1)
        for state in Self.states {
            let expected: JobState = state == .running ? .canceling : .unknown
            #expect(desk.state(state.rawValue) == expected)
            #expect(desk.state(state.rawValue, key: "other") == state)
        }
        #expect(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail.acme")?.removed == 0)
        #expect(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail")?.removed == 4)
        #expect(counts(desk) == [0, 0, 2, 0, 0])
        #expect(!desk.pull())
    }

    @Test func `a purge of more jobs than one pass takes them all`() throws {
        let desk = JobDesk()
        desk.add("first", in: .running)
        let client = desk.harness.natsClient(0)
        let burst = String(repeating: "PUB mail.acme.send 0\r\n\r\n", count: 1_000)
        for _ in 1...33 {
            desk.harness.send(client, Array(burst.utf8))
            #expect(!desk.harness.publish(client, "mail.other.send").contains("error"))
        }
        let purge = try #require(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail.acme"))
        #expect(purge.removed == 33_000)
        #expect(purge.canceling == 1)
        #expect(counts(desk) == [0, 0, 1, 0, 33])
    }

    @Test func `a purge keeps the schedules, and names those of its key`() {
        let desk = JobDesk()
        for key in ["acme", "other"] {
            let schedule = #"{"cron":"0 3 * * *","subject":"mail.\#(key).report"}"#
            #expect(desk.ask(ScheduleInfo.table, "SCHEDULE.CREATE.mail.\(key)", schedule) != nil)
        }
        #expect(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail.acme")?.schedules == ["acme"])
        #expect(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail")?.schedules == ["acme", "other"])
        #expect(desk.ask(QueueInfo.table, "QUEUE.INFO.mail")?.schedules == 2)
        #expect(counts(desk) == [0, 0, 0, 0, 0])
    }

    @Test func `a queue without keys lists and cancels the jobs that its consumer has not read`() {
        let desk = JobDesk(["key": "none"])
        for id in ["a", "b", "c"] { desk.add(id) }
        #expect(desk.ask(JobStatus.table, "JOB.CANCEL.mail", #"{"id":"a"}"#)?.attempts == 0)
        #expect(desk.pull())
        #expect(desk.ask(JobPage.table, "JOB.LIST.mail")?.jobs.map(\.id) == ["c"])
    }
}
