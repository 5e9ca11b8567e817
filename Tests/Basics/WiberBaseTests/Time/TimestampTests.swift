import Testing
import WiberBase

@Suite("Log time as text (RFC 3339)")
struct TimestampTests {
    @Test(arguments: [
        (UInt64(0), "1970-01-01T00:00:00.000000000Z"),
        (1, "1970-01-01T00:00:00.000000001Z"),
        (999_999_999, "1970-01-01T00:00:00.999999999Z"),
        (68_169_599_000_000_000, "1972-02-28T23:59:59.000000000Z"),
        (68_169_600_000_000_000, "1972-02-29T00:00:00.000000000Z"),
        (951_782_400_000_000_000, "2000-02-29T00:00:00.000000000Z"),
        (1_000_000_000_000_000_000, "2001-09-09T01:46:40.000000000Z"),
        (1_234_567_890_123_456_789, "2009-02-13T23:31:30.123456789Z"),
        (1_709_251_199_000_000_000, "2024-02-29T23:59:59.000000000Z"),
        (1_709_251_200_000_000_000, "2024-03-01T00:00:00.000000000Z"),
        (4_107_542_399_000_000_000, "2100-02-28T23:59:59.000000000Z"),
        (4_107_542_400_000_000_000, "2100-03-01T00:00:00.000000000Z"),
        (UInt64.max, "2554-07-21T23:34:33.709551615Z"),
    ])
    func `known times are formatted correctly`(nanoseconds: UInt64, text: String) {
        #expect(Timestamp(nanoseconds).rfc3339 == text)
    }

    @Test func `every day of 150 years is formatted correctly`() {
        var (year, month, day) = (1970, 1, 1)
        for count in UInt64(0)..<54_786 {
            let text = Timestamp(count * 86_400_000_000_000).rfc3339
            let expected = "\(year)-\(two(month))-\(two(day))T00"
            guard text.hasPrefix(expected) else {
                Issue.record("\(text) is not \(expected)")
                return
            }
            day += 1
            guard day > days(month, year) else { continue }
            day = 1
            month += 1
            if month > 12 { (year, month) = (year + 1, 1) }
        }
        #expect(year == 2119 || year == 2120)
    }

    private func two(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }

    private func days(_ month: Int, _ year: Int) -> Int {
        let isLeap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0
        return [31, isLeap ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31][month - 1]
    }

    @Test func `the text is appended after existing bytes`() {
        var bytes = Array("MSG ".utf8)
        Timestamp(1).appendRFC3339(to: &bytes)
        #expect(String(decoding: bytes, as: UTF8.self) == "MSG 1970-01-01T00:00:00.000000001Z")
    }

    @Test func `times round-trip for every day of two centuries, and at random`() {
        var random = RandomSource(seed: 7)
        for day in 0..<73_049 as Range<UInt64> {
            let time = Timestamp(day * 86_400_000_000_000 + random.next() % 86_400_000_000_000)
            #expect(Timestamp(rfc3339: time.rfc3339) == time)
        }
        for _ in 0..<10_000 {
            let time = Timestamp(random.next())
            #expect(Timestamp(rfc3339: time.rfc3339) == time)
        }
        #expect(Timestamp(rfc3339: Timestamp(.max).rfc3339) == Timestamp(.max))
    }

    @Test(arguments: [
        ("2001-09-09T01:46:40Z", UInt64(1_000_000_000_000_000_000)),
        ("2001-09-09t01:46:40.5z", 1_000_000_000_500_000_000),
        ("2001-09-09T03:16:40.000000001+01:30", 1_000_000_000_000_000_001),
        ("2001-09-08T17:46:40-08:00", 1_000_000_000_000_000_000),
    ])
    func `shorter fractions and UTC offsets are parsed`(text: String, value: UInt64) {
        #expect(Timestamp(rfc3339: text)?.rawValue == value)
    }

    @Test(arguments: [
        "", "Z", "2001-09-09", "2001-09-09T01:46:40", "2001-09-09 01:46:40Z",
        "2001-09-09T01:46:40.Z", "2001-09-09T01:46:40.1234567890Z", "2001-09-09T01:46:40+1:00",
        "2001-09-09T01:46:40+24:00", "2001-09-09T24:00:00Z", "2001-09-09T01:60:00Z",
        "2001-09-09T01:46:60Z", "2001-13-09T01:46:40Z", "2001-00-09T01:46:40Z",
        "2001-02-29T01:46:40Z", "2001-09-31T01:46:40Z", "2001-09-00T01:46:40Z",
        "1969-12-31T23:59:59Z", "1970-01-01T00:00:00+00:01", "2554-07-21T23:34:34Z",
        "9999-12-31T23:59:59Z", "2001-09-09T01:46:40ZZ", "-001-09-09T01:46:40Z",
        "２001-09-09T01:46:40Z",
    ])
    func `invalid times are refused`(text: String) {
        #expect(Timestamp(rfc3339: text) == nil)
    }
}
