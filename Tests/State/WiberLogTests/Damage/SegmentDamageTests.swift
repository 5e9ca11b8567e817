import Testing
import WiberBase

@testable import WiberLog

/// See docs/design/write-ahead-log.md#torn-writes, docs/design/write-ahead-log.md#chunk-format.
@Suite("Bit flips and truncations in segments")
struct SegmentDamageTests {
    /// The allowed results of a flipped bit: a failed start, a failed read or a repair.
    ///
    /// `unchanged` applies to bytes that the write-ahead log also has.
    private static let allowed: Set<Outcome> = [.waiting, .unreadable, .repaired, .unchanged]

    @Test func `a flipped bit is detected, and never read as valid data`() throws {
        let fixture = try Fixture(.proven, .short)
        var sweep = Sweep(fixture)
        for path in Self.segments(fixture) {
            let kept = fixture.intact.files[path]?.count ?? 0
            sweep.flip(path) { byte in
                byte < kept ? Self.allowed.subtracting([.unchanged]) : Self.allowed
            }
        }
        #expect(sweep.failures == [])
        for outcome in [Outcome.waiting, .unreadable, .repaired] {
            #expect(sweep.counts[outcome] ?? 0 > 0, "\(outcome)")
        }
        sweep.show("segments, flips")
    }

    @Test func `a truncated segment is detected at every length`() throws {
        let fixture = try Fixture(.proven, .short)
        var sweep = Sweep(fixture)
        for path in Self.segments(fixture) {
            let kept = fixture.intact.files[path]?.count ?? 0
            sweep.truncate(path) { count in
                count < kept ? Self.allowed.subtracting([.unchanged]) : Self.allowed
            }
        }
        #expect(sweep.failures == [])
        #expect(sweep.counts[.waiting] ?? 0 > 0 && sweep.counts[.repaired] ?? 0 > 0)
        sweep.show("segments, cut")
    }

    private static func segments(_ fixture: Fixture) -> [String] {
        fixture.files.keys.filter { $0.hasSuffix(".seg") }.sorted()
    }
}
