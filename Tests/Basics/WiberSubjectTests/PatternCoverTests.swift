import Testing
import WiberBase
import WiberSubject

@Suite("The patterns that no other one covers")
struct PatternCoverTests {
    @Test func `the result is that of comparing all pairs`() {
        var random = RandomSource(seed: 1)
        func pattern() -> [UInt8] {
            let start = (0..<random.next() % 3).map { _ in ["a", "b", "*"][Int(random.next() % 3)] }
            let tokens = start + [["a", "b", "*", ">"][Int(random.next() % 4)]]
            return Array(tokens.joined(separator: ".").utf8)
        }
        for _ in 0..<500 {
            let patterns = (0..<1 + random.next() % 6).map { _ in pattern() }
            var seen: Set<[UInt8]> = []
            let expected = patterns.filter { inner in
                seen.insert(inner).inserted
                    && !patterns.contains { outer in
                        outer != inner
                            && outer.withUnsafeBytes { outer in
                                inner.withUnsafeBytes { Subject.covers(outer, $0) }
                            }
                    }
            }
            #expect(PatternCover.essential(patterns) == expected)
        }
    }

    @Test func `a search through all combinations of wildcards gives up`() {
        let patterns = (0..<1 << 14).map { bits in
            let tokens = (0..<14).map { bits >> $0 & 1 == 0 ? "a" : "*" } + ["\(bits)"]
            return Array(tokens.joined(separator: ".").utf8)
        }
        #expect(PatternCover.essential(patterns) == nil)
    }
}
