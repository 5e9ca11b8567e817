import Testing
import WiberBase
import WiberSubject

@Suite("Range indexes, and walks for several patterns")
struct RangeIndexTests {
    private static func text(_ tokens: [String], _ random: inout RandomSource) -> [UInt8] {
        let chosen = (0...random.next() % 4).map { _ in
            tokens[Int(random.next() % UInt64(tokens.count))]
        }
        return Array(chosen.joined(separator: ".").utf8)
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func `walks in short steps find what comparing each subject finds`(seed: UInt64) {
        var random = RandomSource(seed: seed)
        let subjects = (0..<300).map { _ in Self.text(["a", "b", "ab", "*", ""], &random) }
        let patterns = (0...seed % 6).map { _ in Self.text(["a", "b", "ab", "*", ">"], &random) }
        var builder = RangeIndex.Builder(from: Sequence(70), seed: seed)
        for (number, subject) in subjects.enumerated() {
            subject.withUnsafeBytes { builder.add(Sequence(70 + 2 * UInt64(number)), subject: $0) }
        }
        let index = builder.finish(before: Sequence(1_000))
        var found: Set<Int> = []
        for var walk in SubjectWalk.covering(patterns, seed: seed) {
            while !walk.isDone {
                _ = index.advance(&walk, most: 8) { subject, offsets in
                    #expect(offsets.allSatisfy { subjects[Int($0) / 2].elementsEqual(subject) })
                    found.formUnion(offsets.map { Int($0) / 2 })
                }
            }
        }
        let expected = subjects.indices.filter { number in
            patterns.contains { pattern in
                pattern.withUnsafeBytes { pattern in
                    subjects[number].withUnsafeBytes { Subject.matches(pattern, $0) }
                }
            }
        }
        #expect(found.sorted() == expected)
    }

    @Test func `a test for an overlap stops at the first difference`() {
        let long = String(repeating: "x", count: 4_000)
        var compared = 0
        let overlaps = Array("a.b\(long)".utf8).withUnsafeBytes { left in
            Array("a.c\(long)".utf8).withUnsafeBytes {
                Subject.overlaps(left, $0, compared: &compared)
            }
        }
        #expect(!overlaps && compared < 8)
    }
}
