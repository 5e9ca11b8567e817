import Testing
import WiberBase

@Suite("Randomness for tokens")
struct KeyedRandomTests {
    private struct Entropy: RandomNumberGenerator {
        var words: [UInt64]

        mutating func next() -> UInt64 { words.removeFirst() }
    }

    @Test func `the seed for tables is the SipHash of the generator's seed`() {
        let first: UInt64 = 0x0706_0504_0302_0100
        var entropy = Entropy(words: [first, first, 0x0f0e_0d0c_0b0a_0908])
        let random = KeyedRandom(using: &entropy)
        #expect(random.tableSeed == 0x93f5_f579_9a93_2462)
    }

    @Test func `the seed alone predicts no number`() {
        let keys: [[UInt64]] = [[1, 2], [1, 3], [4, 2]]
        var seen: Set<UInt64> = []
        for key in keys {
            var entropy = Entropy(words: [7] + key)
            var random = KeyedRandom(using: &entropy)
            for _ in 0..<100 { seen.insert(random.next()) }
        }
        var plain = RandomSource(seed: 7)
        for _ in 0..<100 { seen.insert(plain.next()) }
        #expect(seen.count == 400)
    }
}
