import Testing
import WiberBase

@testable import WiberCopies

@Suite("Ranges of sequences")
struct SequenceRangeTests {
    /// The longest runs of the bits that are set.
    private func ranges(_ bits: UInt64) -> [Range<Sequence>] {
        (0..<6 as Range<UInt64>).split { bits >> $0 & 1 == 0 }.map {
            Sequence($0.lowerBound)..<Sequence($0.upperBound)
        }
    }

    @Test func `subtraction agrees with that of sets`() {
        for own: UInt64 in 0..<64 {
            #expect(ranges(own).sequenceCount == UInt64(own.nonzeroBitCount))
            for other: UInt64 in 0..<64 {
                #expect(ranges(own).subtracting(ranges(other)) == ranges(own & ~other))
            }
        }
    }

    @Test func `empty, overlapping and endless ranges are subtracted`() {
        #expect([Sequence(3)..<Sequence(3)].subtracting([]) == [])
        let others = [
            Sequence(1)..<Sequence(4), Sequence(2)..<Sequence(3), Sequence(5)..<Sequence(.max),
        ]
        #expect(ranges(0b111111).subtracting(others) == ranges(0b10001))
    }
}
