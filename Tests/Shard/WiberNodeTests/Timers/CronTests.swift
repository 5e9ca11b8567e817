import Testing
import WiberBase

@testable import WiberBroker

@Suite("Cron expressions and the arithmetic of counters")
struct CronTests {
    private func seconds(_ text: String) -> Int {
        Int((Timestamp(rfc3339: text)?.rawValue ?? 0) / 1_000_000_000)
    }

    @Test(arguments: [
        ("*/15 * * * * *", "2027-01-01T00:00:45Z", "2027-01-01T00:01:00Z"),
        ("0 30 9 * * mon-fri", "2027-01-01T09:30:00Z", "2027-01-04T09:30:00Z"),
        ("0 0 0 1 1 *", "2027-01-01T00:00:00Z", "2028-01-01T00:00:00Z"),
        ("0 0 0 29 FEB ?", "2096-03-01T00:00:00Z", "2104-02-29T00:00:00Z"),
        ("0 0 0 13 * 5", "2027-01-09T00:00:00Z", "2027-01-13T00:00:00Z"),
        ("0 0 0 13 * 5", "2027-01-13T00:00:00Z", "2027-01-15T00:00:00Z"),
        ("10/20 5,7 1-3 31 * *", "2027-04-01T00:00:00Z", "2027-05-31T01:05:10Z"),
    ])
    func `the next run is the first matching second`(
        text: String,
        from: String,
        next: String
    )
        throws
    {
        #expect(try Cron(text.utf8).next(after: seconds(from)) { _ in 0 } == seconds(next))
    }

    @Test func `daylight saving time skips and repeats local times, and keeps midnight`() {
        let summer = seconds("2027-03-28T01:00:00Z")..<seconds("2027-10-31T01:00:00Z")
        func next(_ text: String, _ from: String) -> Int? {
            try? Cron(text.utf8).next(after: seconds(from)) { summer.contains($0) ? 7_200 : 3_600 }
        }
        #expect(next("0 30 2 * * *", "2027-03-27T12:00:00Z") == seconds("2027-03-29T00:30:00Z"))
        #expect(next("0 30 2 * * *", "2027-10-31T00:30:00Z") == seconds("2027-10-31T01:30:00Z"))
        #expect(next("0 0 0 * * mon", "2027-03-27T23:30:00Z") == seconds("2027-03-28T22:00:00Z"))
    }

    @Test func `a date that never comes ends the search`() throws {
        #expect(try Cron("0 0 0 31 4 *".utf8).next(after: 0) { _ in 0 } == nil)
    }

    @Test(arguments: ["* * sat-sun", "* * 7", "L * *", "* * 5L", "* * 1#1"])
    func `a schedule of NATS refuses what nats-server refuses`(days: String) throws {
        let text = "0 0 0 \(days)".utf8
        #expect(throws: Cron.Problem.self) { _ = try Cron(text) }
        _ = try Cron(text, .extended)
    }

    @Test(arguments: ["0 0 0 31 2,4,6,9,11 *", "59 59 23 29 2 *"])
    func `a search asks for only a few offsets`(text: String) throws {
        var count = 0
        _ = try Cron(text.utf8).next(after: seconds("2096-03-01T00:00:00Z")) { _ in
            count += 1
            return -18_000
        }
        #expect(count <= 12)
    }

    @Test func `counter values add like integers`() throws {
        let numbers = [0, 1, -1, 9, -10, 99, 100, -100, 999_999, -1_000_000, 123_456_789]
        for left in numbers {
            for right in numbers {
                let values = [left, right].compactMap { CounterValue(Array("\($0)".utf8)) }
                #expect((values[0] + values[1]).text == "\(left + right)")
            }
        }
        let nines = [UInt8](repeating: UInt8(ascii: "9"), count: CounterValue.digitsMax)
        let largest = try #require(CounterValue(nines))
        #expect((largest + largest).isTooLong)
    }
}
