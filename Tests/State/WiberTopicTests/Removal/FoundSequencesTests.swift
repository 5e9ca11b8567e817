import Testing
import WiberBase

@testable import WiberTopic

@Suite("The results of a search")
struct FoundSequencesTests {
    @Test(arguments: [100, 1 << 16, 1 << 40] as [UInt64])
    func `sequences come out once each, in ascending order`(span: UInt64) {
        var random = RandomSource(seed: span)
        var found = FoundSequences()
        let values = (0..<3_000).map { _ in random.next() % span }
        for value in values { found.insert(Sequence(value)) }
        #expect(found.count == Set(values).count)
        #expect(found.byteCount < 128 + span / 6)
        var taken: [UInt64] = []
        while let first = found.popFirst() {
            taken.append(first.rawValue)
            guard let (word, bits) = found.popWord() else { break }
            for place in UInt64(0)..<64 where (bits >> place) & 1 == 1 {
                taken.append(64 * word + place)
            }
        }
        #expect(taken == Set(values).sorted())
        #expect(found.byteCount == 0)
    }
}
