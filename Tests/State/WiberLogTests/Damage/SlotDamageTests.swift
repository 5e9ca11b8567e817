import Testing
import WiberBase

@testable import WiberLog

/// See docs/design/write-ahead-log.md#hard-state, docs/design/write-ahead-log.md#replica-identity.
@Suite("Bit flips and truncations in the hard state, groups and superblock files")
struct SlotDamageTests {
    @Test(arguments: ["super", "groups", "hard"])
    func `a flipped bit in one copy or in an unused slot is repaired`(path: String) throws {
        let fixture = try Fixture(.open, .short)
        var sweep = Sweep(fixture)
        sweep.flip(path) { _ in [.repaired] }
        #expect(sweep.failures == [])
        #expect(sweep.counts[.repaired] ?? 0 > 0)
        sweep.show("\(path), flips")
    }

    @Test(arguments: ["super", "groups", "hard"])
    func `a truncated file is refused, or repaired from its first page`(
        path: String
    ) throws {
        let fixture = try Fixture(.open, .short)
        var sweep = Sweep(fixture)
        sweep.truncate(path) { count in
            count < HardStateRecord.pageSize ? [.refused, .repaired] : [.repaired, .unchanged]
        }
        #expect(sweep.failures == [])
        #expect(sweep.counts[.refused] ?? 0 > 0 && sweep.counts[.repaired] ?? 0 > 0)
        sweep.show("\(path), cut")
    }
}
