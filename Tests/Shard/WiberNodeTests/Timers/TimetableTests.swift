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

    @Test(arguments: [
        ["* * sat-sun", "01-02", "01-03", "01-09"],
        ["* * FRI-MON", "01-02", "01-03", "01-04", "01-08"],
        ["L * *", "01-31", "02-28", "03-31", "04-30"],
        ["15,l * *", "01-15", "01-31", "02-15"],
        ["* * 1#1", "01-04", "02-01", "03-01", "04-05"],
        ["* * sun#5,7#2", "01-10", "01-31", "02-14", "03-14"],
        ["* * 5L", "01-29", "02-26", "03-26", "04-30"],
        ["L * mon#1", "01-04", "01-31", "02-01"],
    ])
    func `days can wrap around the week, and count within the month`(row: [String]) throws {
        let table = try times("0 0 \(row[0])")
        let runs = (["01-01"] + row.dropFirst()).map { Self.seconds("\($0)T00:00") }
        for (time, next) in zip(runs, runs.dropFirst()) { #expect(table.next(after: time) == next) }
    }

    @Test func `a fifth Monday in February is found decades ahead`() throws {
        let next = try times("0 0 * 2 1#5").next(after: Self.seconds("01-01T00:00"))
        #expect(next == Timestamp(rfc3339: "2044-02-29T00:00:00Z")?.wholeSeconds)
    }

    @Test(arguments: [
        ("", "has 0"), ("0 0 3 * * *", "has 6"), ("60 3 * * *", "minute field cannot have `60`"),
        (", 3 * * *", "minute field"), ("0 1,24 * * *", "hour field cannot have `24`"),
        ("0 5-1 * * *", "hour field"), ("0 L * * *", "hour field"), ("0 3 0 * *", "day field"),
        ("0 3 5L * *", "day field"), ("0 3 * june *", "month field"),
        ("0 3 * * 8", "weekday field"), ("0 3 * * L", "weekday field"),
        ("0 3 * * 1#6", "weekday field"), ("0 3 * * 1#0", "weekday field"),
        ("0 3 * * #", "weekday field"), ("0 3 * * 1#1L", "weekday field"),
        ("@every 1500ms", "whole seconds"), ("@every 0s", "whole seconds"), ("@often", "unknown"),
    ])
    func `the refusal of an expression names its fault`(cron: String, text: String) {
        let error = #expect(throws: APIError.self) { _ = try times(cron) }
        #expect(String(describing: error).contains(text))
    }

    /// Returns the times under rules that give the zone one offset.
    private func times(_ cron: String, hours: Int) throws -> Timetable {
        var settings = ScheduleRequest()
        settings.cron = cron
        settings.zone = "Vancouver"
        return try Timetable(settings) { _, _ in 3_600 * hours }
    }

    @Test(arguments: [
        ("0 9 * * *", -7, -8, "01-15T16:00", "01-16T17:00"),
        ("0 9 * * *", -8, -7, "01-15T17:00", "01-16T16:00"),
        ("0 */12 * * *", -7, -8, "01-15T19:00", "01-16T08:00"),
        ("30 * * * *", -7, -8, "01-15T12:30", "01-15T13:30"),
    ])
    func `the logged run decides, and other rules do not repeat it`(
        cron: String,
        planning: Int,
        running: Int,
        first: String,
        second: String
    ) throws {
        var planned = ScheduleInfo()
        let start = Timestamp(wholeSeconds: Self.seconds("01-15T12:00"))
        planned.start(try times(cron, hours: planning), at: start)
        let other = try times(cron, hours: running)
        for lateness in [0, 3_599] + (cron == "30 * * * *" ? [] : [7_200]) {
            var info = planned
            let now = Timestamp(wholeSeconds: Self.seconds(first) + lateness)
            let run = info.takeRun(other, at: now) { _ in true }
            #expect(run?.wholeSeconds == Self.seconds(first))
            #expect(info.missedRuns == 0)
            #expect(info.nextRun?.wholeSeconds == Self.seconds(second))
            info.start(other, at: now)
            #expect(info.nextRun?.wholeSeconds == Self.seconds(second))
        }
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
