import Testing
import WiberBase

@testable import WiberTopic

@Suite("A set of sequences")
struct SequenceSetTests {
    @Test(arguments: UInt64(1)...20)
    func `random operations give the same results as a plain set`(seed: UInt64) {
        var random = RandomSource(seed: seed)
        var set = SequenceSet()
        var plain: Set<UInt64> = []
        var floor: UInt64 = 0
        for step in 0..<400 {
            let value = UInt64.random(in: 0..<20_000, using: &random)
            switch Int.random(in: 0..<10, using: &random) {
            case 0..<3:
                set.insert(Sequence(value))
                if value >= floor { plain.insert(value) }
            case 3..<6:
                let count = UInt32.random(in: 1...9_000, using: &random)
                set.insert(Removal(first: Sequence(value), count: count))
                plain.formUnion((value..<value + UInt64(count)).filter { $0 >= floor })
            case 6..<8:
                let removal = Removal(
                    first: Sequence(value),
                    count: UInt32.random(in: 1...(step % 4 == 0 ? 13_000 : 500), using: &random)
                )
                set.remove(removal)
                plain.subtract(value..<value + UInt64(removal.count))
            case 8 where step.isMultiple(of: 5):
                floor = max(floor, value / 4)
                set.drop(before: Sequence(value / 4))
                plain = plain.filter { $0 >= floor }
            default: break
            }
            check(set, plain, value, "seed \(seed), step \(step)")
        }
    }

    private func check(
        _ set: SequenceSet,
        _ plain: Set<UInt64>,
        _ value: UInt64,
        _ comment: Comment
    ) {
        #expect(set.count == UInt64(plain.count), comment)
        #expect(set.isEmpty == plain.isEmpty, comment)
        #expect(set.contains(Sequence(value)) == plain.contains(value), comment)
        var absent = value
        while plain.contains(absent) { absent += 1 }
        #expect(set.firstAbsent(from: Sequence(value)) == Sequence(absent), comment)
        let end = value + 5_000
        let between = plain.count { $0 >= value && $0 < end }
        #expect(set.count(from: Sequence(value), to: Sequence(end)) == UInt64(between), comment)
        var runs: [Range<Sequence>] = []
        for next in value..<end where plain.contains(next) {
            if runs.last?.upperBound == Sequence(next) {
                runs[runs.count - 1] = runs[runs.count - 1].lowerBound..<Sequence(next + 1)
            } else {
                runs.append(Sequence(next)..<Sequence(next + 1))
            }
        }
        for most in [2, 100] {
            let found = set.runs(from: Sequence(value), to: Sequence(end), most: most)
            #expect(found == Array(runs.prefix(most)), comment)
        }
    }

    @Test(arguments: UInt64(1)...4)
    func `blocks with a few gaps give the same results as a plain set`(seed: UInt64) throws {
        var random = RandomSource(seed: seed)
        var set = SequenceSet()
        set.insert(Sequence(0)..<Sequence(12_288))
        var plain = Set(UInt64(0)..<12_288)
        // Each block then keeps crossing the limit of eight gaps.
        let edges: [UInt64] = [0, 63, 64, 4_095, 4_096, 8_191]
        let values = edges + (0..<42).map { _ in UInt64.random(in: 0..<12_288, using: &random) }
        for step in 0..<200 {
            let value = try #require(values.randomElement(using: &random))
            if plain.remove(value) == nil {
                plain.insert(value)
                set.insert(Sequence(value))
            } else {
                set.remove(Sequence(value))
            }
            if step.isMultiple(of: 10) { set = try reloaded(set) }
            let start = value - min(value, UInt64(step % 3))
            check(set, plain, start, "seed \(seed), step \(step)")
            let word = (0..<64 as Range<UInt64>).filter { plain.contains(value & ~63 | $0) }
            #expect(set.bits(inWord: value >> 6) == word.reduce(UInt64(0)) { $0 | 1 << $1 })
        }
    }

    private func reloaded(_ set: SequenceSet) throws -> SequenceSet {
        var bytes: [UInt8] = []
        set.encode(into: &bytes)
        #expect(bytes.count <= 16 + set.byteCount)
        let copy = try bytes.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes)
            return try SequenceSet(from: &reader)
        }
        #expect(copy.byteCount == set.byteCount)
        return copy
    }

    @Test(arguments: [(1, 64), (8, 64), (9, 576)] as [(UInt64, Int)])
    func `a block with up to eight survivors has no bitmap`(survivors: UInt64, size: Int) throws {
        var set = SequenceSet()
        for block in UInt64(0)..<1_000 {
            set.insert(Sequence(block << 12 + survivors)..<Sequence((block + 1) << 12))
        }
        #expect(try reloaded(set).byteCount == 1_000 * size)
        #expect(MemoryLayout<(UInt64, SequenceBlock)>.stride <= 64)
        set.drop(before: Sequence(1_000 << 12))
        #expect(set.byteCount == 0)
    }

    @Test func `a million consecutive sequences need little memory`() {
        var set = SequenceSet()
        set.insert(Removal(first: Sequence(4_096), count: 1 << 20))
        #expect(set.count == 1 << 20)
        #expect(set.firstAbsent(from: Sequence(4_096)) == Sequence(4_096 + 1 << 20))
        #expect(set.byteCount < 256 << 10)
    }

    @Test func `memory and time depend on the gaps, and not on the length of the runs`() {
        var set = SequenceSet()
        let (gap, end) = (Sequence(1 << 50), Sequence(1 << 60))
        set.insert(Sequence(2)..<end)
        set.remove(gap)
        #expect(set.byteCount < 2_000)
        #expect(set.firstAbsent(from: Sequence(2)) == gap)
        #expect(set.count(from: .zero, to: end) == end.rawValue - 3)
        #expect(set.runs(from: .zero, to: end, most: 5) == [Sequence(2)..<gap, gap.next..<end])
    }
}
