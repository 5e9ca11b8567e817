import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("The last runs of a schedule, and runs on request")
struct ScheduleRunTests {
    private func info(_ desk: JobDesk) throws -> ScheduleInfo {
        try #require(desk.ask(SchedulePage.table, "SCHEDULE.LIST.mail")?.schedules.first)
    }

    @discardableResult
    private func run(_ desk: JobDesk, _ name: String = "nightly") throws -> JobStatus {
        try #require(desk.ask(JobStatus.table, "SCHEDULE.RUN.mail.\(name)"))
    }

    /// Adds and finishes runs, and returns their IDs, newest first.
    private func finishRuns(_ count: Int, _ desk: JobDesk) throws -> [String] {
        let ids: [String] = try (0..<count).map { _ in try run(desk).id }
        desk.work(count)
        desk.harness.run(for: .seconds(3))
        return ids.reversed()
    }

    @Test(arguments: ["publisher", "uuid"])
    func `a schedule shows its runs in every state, without their errors`(ids: String) throws {
        let desk = JobDesk(["ids": ids])
        desk.addSchedule()
        var added: [String] = []
        for verdict in ["+ACK", "+TERM boom", "-NAK"] {
            added.insert(try run(desk).id, at: 0)
            #expect(desk.pull())
            desk.harness.run(for: .seconds(1))
            desk.answer(verdict)
        }
        for _ in 1...2 { added.insert(try run(desk).id, at: 0) }
        #expect(desk.job("CANCEL", added[1])?.state == .canceled)
        let runs: [JobStatus] = try info(desk).lastRuns
        #expect(runs.map(\.id) == added)
        #expect(runs.map(\.state) == [.waiting, .canceled, .retrying, .dead, .done])
        #expect(runs.allSatisfy { $0.lastError.isEmpty && $0.key == "acme" })
        #expect(runs.last?.runTime ?? 0 > 900_000_000)
        #expect(!desk.text("SCHEDULE.LIST.mail", #"{"brief":true}"#).contains("last_runs"))
    }

    @Test func `a planned run that has left no record is not hidden by an older success`() throws {
        let desk = JobDesk()
        desk.addSchedule(cron: "@every 10s")
        #expect(desk.harness.eventually(within: 12) { desk.counts == [.waiting: 1] })
        desk.work(1)
        #expect(try info(desk).lastRuns.map(\.state) == [.done])
        #expect(desk.harness.eventually(within: 12) { desk.counts == [.waiting: 1] })
        let lost: String? = try info(desk).lastRuns.first?.id
        _ = desk.text("STREAM.PURGE.mail")
        let runs: [JobStatus] = try info(desk).lastRuns
        #expect(runs.map(\.state) == [.unknown, .done])
        #expect(runs.first?.id == lost)
    }

    @Test func `ten records stay, also under a new leader, and they go with the schedule`() throws {
        let desk = JobDesk(nodes: 3)
        desk.addSchedule()
        let earlier: [String] = try finishRuns(12, desk)
        #expect(try info(desk).lastRuns.map(\.id) == Array(earlier.prefix(10)))
        #expect(desk.messageCount == 11)
        desk.harness.cutPower(0)
        desk.harness.run(for: .seconds(10))
        let later: [String] = try finishRuns(2, desk)
        #expect(try info(desk).lastRuns.map(\.id) == later + earlier.prefix(8))
        #expect(desk.messageCount == 11)
        _ = desk.ask(ScheduleInfo.table, "SCHEDULE.DELETE.mail.nightly")
        desk.addSchedule()
        #expect(try info(desk).lastRuns.isEmpty)
        #expect(desk.messageCount == 1)
    }

    @Test func `a run that ends after its schedule keeps no record`() throws {
        let desk = JobDesk()
        for name in ["nightly", "other"] { desk.addSchedule(name) }
        try run(desk)
        _ = desk.ask(ScheduleInfo.table, "SCHEDULE.DELETE.mail.nightly")
        desk.work(1)
        desk.harness.run(for: .seconds(3))
        #expect(desk.messageCount == 1)
    }

    @Test func `a run is in the history too`() throws {
        let desk = JobDesk(["history": "5"])
        desk.addSchedule()
        let ids: [String] = try finishRuns(1, desk)
        let page: JobPage? = desk.ask(JobPage.table, "JOB.LIST.mail", #"{"state":"done"}"#)
        #expect(page?.jobs.map(\.id) == ids)
        #expect(try info(desk).lastRuns.map(\.id) == ids)
    }

    @Test func `a restored schedule has its last runs`() throws {
        let old = JobDesk()
        old.addSchedule()
        let ids: [String] = try finishRuns(2, old)
        let new = NodeHarness.stream(nodes: 1)
        new.run(for: .seconds(30))
        try new.restore(old.harness.backUp("mail", at: 0), as: "mail", at: 0, keepsSubjects: true)
        #expect(new.run { new.isSettled("mail") })
        #expect(try info(JobDesk(new)).lastRuns.map(\.id) == ids)
    }

    @Test func `a run leaves no record at feature level 1`() throws {
        let desk = JobDesk(options: { $0.release = .previous })
        desk.addSchedule(cron: "@every 1m")
        desk.harness.run(for: .seconds(61))
        desk.work(1)
        desk.harness.run(for: .seconds(3))
        #expect(desk.messageCount == 1)
    }

    @Test(arguments: ["publisher", "uuid"])
    func `a request adds a job of its own, and leaves a paused schedule as it is`(
        ids: String
    ) throws {
        let desk = JobDesk(["ids": ids])
        desk.addSchedule()
        let paused: ScheduleInfo? = desk.ask(ScheduleInfo.table, "SCHEDULE.PAUSE.mail.nightly")
        let jobs: [JobStatus] = [try run(desk), try run(desk)]
        #expect(jobs[0].id != jobs[1].id)
        for job in jobs { #expect(desk.job("INFO", job.id, key: job.key) == job) }
        var after: ScheduleInfo = try info(desk)
        after.lastRuns = []
        #expect(after == paused)
    }

    @Test func `a request is refused with its reason`() throws {
        let desk = JobDesk(["quota_messages": "2"])
        let single = #"{"cron":"@yearly","subject":"mail.acme.report","overlap":"skip"}"#
        _ = desk.ask(ScheduleInfo.table, "SCHEDULE.CREATE.mail.single", single)
        desk.addSchedule()
        #expect(desk.text("SCHEDULE.RUN.mail.none").contains("has no schedule"))
        try run(desk, "single")
        #expect(desk.text("SCHEDULE.RUN.mail.single").contains("an earlier run is unfinished"))
        try run(desk)
        #expect(desk.text("SCHEDULE.RUN.mail.nightly").contains("is full"))
        #expect(desk.counts == [.waiting: 2])
        desk.work(2)
        #expect(try run(desk, "single").state == .waiting)
    }
}
