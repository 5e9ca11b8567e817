import Testing
import WiberBase
import WiberJetStream

@testable import WiberBroker

@Suite("The times of named schedules")
struct TimetableTests {
    private static func seconds(_ text: String) -> Int {
        Timestamp(rfc3339: "2027-\(text):00Z")?.wholeSeconds ?? 0
    }

    private func times(_ cron: String, zone: String = "") throws -> Timetable {
        let summer = Self.seconds("03-28T01:00")..<Self.seconds("10-31T01:00")
        var settings = ScheduleRequest()
        settings.cron = cron
        settings.zone = zone
        return try Timetable(settings) { name, time in
            guard name == "Berlin" else { return nil }
            return summer.contains(time) ? 7_200 : 3_600
        }
    }

    @Test(arguments: [
        ["30 2 * * *", "03-27T12:00", "03-28T01:00", "03-29T00:30"],
        ["0,30 2,3 * * *", "03-27T12:00", "03-28T01:00", "03-28T01:30", "03-29T00:00"],
        ["30 2 * * *", "10-30T12:00", "10-31T00:30", "11-01T01:30"],
        ["30 2 * * *", "10-31T01:10", "11-01T01:30"],
        ["0 3 * * *", "10-30T12:00", "10-31T02:00"],
        ["30 * * * *", "10-31T00:00", "10-31T00:30", "10-31T01:30", "10-31T02:30"],
        ["0 12 * * 6-7", "01-01T00:00", "01-02T11:00", "01-03T11:00", "01-09T11:00"],
        ["@daily", "03-27T12:00", "03-27T23:00", "03-28T22:00"],
    ])
    func `a fixed hour runs once, whatever daylight saving does`(row: [String]) throws {
        let table = try times(row[0], zone: "Berlin")
        let runs = row.dropFirst().map(Self.seconds)
        for (time, next) in zip(runs, runs.dropFirst()) { #expect(table.next(after: time) == next) }
    }

    @Test(arguments: ["", "0 0 3 * * *", "0 3 * * 8", "@every 1500ms", "@every 0s", "@often"])
    func `an invalid expression is refused`(cron: String) {
        #expect(throws: APIError.self) { _ = try times(cron) }
    }

    @Test func `a long outage ends with its newest time`() throws {
        let now = Self.seconds("12-01T10:07")
        let due = try times("*/5 * * * *").overdue(from: Self.seconds("01-01T00:00"), through: now)
        #expect(due.last == now - 120)
        #expect(due.earlier == Timetable.countedMax)
    }

    @Test(arguments: [("", 61, true), ("skip", 60, true), ("skip", 61, false)])
    func `each due time runs or counts as missed`(rule: String, late: Int, runs: Bool) throws {
        var info = ScheduleInfo()
        info.settings.missed = rule
        info.nextRun = Timestamp(wholeSeconds: 3_600)
        let now = Timestamp(wholeSeconds: 10_800 + late)
        let run = info.takeRun(try times("@hourly"), at: now) { _ in true }
        let expected: Int? = runs ? 10_800 : nil
        let missed: UInt64 = runs ? 2 : 3
        #expect(run?.wholeSeconds == expected)
        #expect(info.missedRuns == missed)
        #expect(info.nextRun?.wholeSeconds == 14_400)
    }

    @Test(arguments: [(7_200, 10_800), (720_000, 7_200)])
    func `a resume repeats no run, unless its clock was far ahead`(last: Int, next: Int) throws {
        var info = ScheduleInfo()
        info.lastRun = Timestamp(wholeSeconds: last)
        info.start(try times("@hourly"), at: Timestamp(wholeSeconds: 7_190))
        #expect(info.nextRun?.wholeSeconds == next)
    }

    @Test(arguments: [(0, 1), (1, 2), (365, 1)])
    func `only a plan from a wrong clock is corrected`(lastDay: Int, nextDay: Int) throws {
        var info = ScheduleInfo()
        info.lastRun = Timestamp(wholeSeconds: lastDay * 86_400)
        info.nextRun = Timestamp(wholeSeconds: (lastDay + 1) * 86_400)
        info.replan(try times("@daily"), at: Timestamp(wholeSeconds: 40_000))
        #expect(info.nextRun == Timestamp(wholeSeconds: nextDay * 86_400))
    }
}
