import Testing
import WiberBase
import WiberJetStream

@Suite("Schedules that skip overlapping runs")
struct ScheduleOverlapTests {
    private func settings(_ cron: String = "@every 2s", key: String = "acme") -> String {
        #"{"cron":"\#(cron)","subject":"mail.\#(key).report","overlap":"skip"}"#
    }

    private func save(_ desk: JobDesk, name: String = "tick", key: String = "acme") {
        _ = desk.ask(ScheduleInfo.table, "SCHEDULE.CREATE.mail.\(name)", settings(key: key))
    }

    private func info(_ desk: JobDesk) throws -> ScheduleInfo {
        try #require(desk.ask(SchedulePage.table, "SCHEDULE.LIST.mail")?.schedules.first)
    }

    private func lastID(_ desk: JobDesk) throws -> String {
        let time = try #require(try info(desk).lastRun)
        return ScheduledRun.id(schedule: "tick", time: Int(time.rawValue / 1_000_000_000))
    }

    /// Adds the schedule, and returns the ID of its first run.
    private func start(_ desk: JobDesk) throws -> String {
        save(desk)
        desk.harness.run(for: .seconds(3))
        return try lastID(desk)
    }

    /// Expects that the schedule skips its next times.
    private func expectSkips(_ desk: JobDesk) throws {
        let before = try info(desk)
        desk.harness.run(for: .seconds(5))
        let after = try info(desk)
        #expect(after.lastRun == before.lastRun)
        #expect(after.skippedRuns >= before.skippedRuns + 2)
        #expect(after.lastSkipped != before.lastSkipped)
        #expect(after.missedRuns == before.missedRuns)
    }

    @Test(arguments: [JobState.waiting, .delayed, .running, .retrying, .canceling])
    func `an unfinished run holds the schedule, also under a new leader`(state: JobState) throws {
        let desk = JobDesk(nodes: 3, ["ack_wait": "10m"])
        let id = try start(desk)
        if state != .waiting, state != .delayed { #expect(desk.pull()) }
        if state == .retrying { desk.answer("-NAK") }
        if state == .canceling { _ = desk.job("CANCEL", id) }
        if state == .delayed {
            let request = #"{"id":"\#(id)","delay":"1h"}"#
            _ = desk.ask(JobStatus.table, "JOB.RESCHEDULE.mail.acme", request)
        }
        try expectSkips(desk)
        desk.lead(on: 1)
        try expectSkips(desk)
        #expect(desk.state(id) == state)
        try expectSkips(desk.restarted())
    }

    @Test(arguments: ["+ACK", "+TERM", "cancel", "purge"])
    func `a run that has ended lets exactly one more start`(end: String) throws {
        let desk = JobDesk()
        let id = try start(desk)
        switch end {
        case "cancel": _ = desk.job("CANCEL", id)
        case "purge": _ = desk.text("STREAM.PURGE.mail")
        default: desk.work(1, end)
        }
        desk.harness.run(for: .seconds(7))
        #expect(try lastID(desk) != id)
        #expect(desk.counts[.waiting] == 1)
    }

    @Test func `an earlier run that is sent back from the dead holds the schedule`() throws {
        let desk = JobDesk()
        let dead = try start(desk)
        desk.work(1, "+TERM")
        desk.harness.run(for: .seconds(3))
        _ = desk.job("RETRY", dead)
        _ = desk.job("CANCEL", try lastID(desk))
        try expectSkips(desk)
        #expect(desk.counts == [.waiting: 1])
    }

    @Test func `runs belong to the schedule's name, whatever its subject is`() throws {
        let desk = JobDesk()
        _ = try start(desk)
        save(desk, key: "other")
        try expectSkips(desk)
        _ = desk.text("SCHEDULE.DELETE.mail.tick")
        save(desk)
        try expectSkips(desk)
        save(desk, name: "tick-2")
        try expectSkips(desk)
        #expect(desk.counts == [.waiting: 2])
    }

    @Test(arguments: [false, true])
    func `a promoted standby adds no run beside an unfinished one`(passesOutlines: Bool) throws {
        let sites = LaggingStandby()
        try sites.addQueue()
        sites.follow()
        sites.passesOutlines = passesOutlines
        sites.publish("$JS.API.SCHEDULE.CREATE.mail.tick", settings())
        sites.harness.run(for: .seconds(8))
        sites.promote()
        sites.harness.run(for: .seconds(8))
        #expect(sites.queue?.jobs.waiting == 1)
        let list = sites.harness.tenantRequest(sites.standby, "$JS.API.SCHEDULE.LIST.mail", "{}")
        #expect(list.number(of: "skipped_runs") ?? 0 >= 5, "\(list)")
    }
}
