import Testing
import WiberBase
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

    @Test(arguments: [JobState.delayed, .waiting, .dead])
    func `a list of one key costs the same beside the jobs of other keys`(state: JobState) {
        let desk = JobDesk()
        desk.add("a", in: state)
        func cost() -> Int {
            desk.harness.run(for: .seconds(3))
            let query = #"{"state":"\#(state.rawValue)"}"#
            let count = desk.worker.client.messages.count
            desk.worker.send(desk.worker.request("$JS.API.JOB.LIST.mail.acme", query))
            let work = desk.harness.work { desk.worker.client.messages.count > count }
            let page = try? JobPage.table.decode(
                Array((desk.worker.client.replies.last ?? "").utf8)
            )
            #expect(page?.jobs.map(\.id) == ["a"])
            return work.total
        }
        let alone = cost()
        for number in 1...300 {
            desk.add(count: 5, key: "k\(number)", state == .delayed ? "Wiber-Delay: 1h" : "A: b")
        }
        if state == .dead { desk.work(1_500, "+TERM") }
        #expect(cost() < 3 * alone)
    }

    @Test func `a purge takes all jobs of a key, or of the queue`() throws {
        let desk = filled()
        let purge = try #require(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail.acme"))
        #expect(purge.removed == 4)
        #expect(purge.canceling == 1)
        for state in Self.states {
            let expected: JobState = state == .running ? .canceling : .canceled
            #expect(desk.state(state.rawValue) == expected)
            #expect(desk.state(state.rawValue, key: "other") == state)
        }
        #expect(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail.acme")?.removed == 0)
        #expect(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail")?.removed == 4)
        #expect(counts(desk) == [0, 0, 2, 0, 0])
        #expect(!desk.pull())
    }

    @Test(arguments: [".acme", ""])
    func `a purge of more jobs than one pass takes them all`(key: String) throws {
        let desk = JobDesk()
        desk.add("first", in: .running)
        let client = desk.harness.natsClient(0)
        let burst = String(repeating: "PUB mail.acme.send 0\r\n\r\n", count: 1_000)
        for _ in 1...9 {
            desk.harness.send(client, Array(burst.utf8))
            #expect(!desk.harness.publish(client, "mail.other.send").contains("error"))
        }
        let purge = try #require(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail" + key))
        #expect(purge.removed == (key.isEmpty ? 9_009 : 9_000))
        #expect(purge.canceling == 1)
        #expect(counts(desk) == [0, 0, 1, 0, key.isEmpty ? 0 : 9])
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
