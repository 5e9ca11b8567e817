import Testing
import WiberBase

@testable import WiberTopic

@Suite("A sorted set of messages with their sizes")
struct SequenceRunsTests {
    private static let end: UInt64 = 6_000

    @Test(arguments: UInt64(1)...4)
    func `random operations give the same results as a dictionary`(seed: UInt64) throws {
        var random = RandomSource(seed: seed)
        var runs = SequenceRuns()
        var plain: [UInt64: UInt32] = [:]
        for step in 0..<300 {
            let value = UInt64.random(in: 0..<Self.end, using: &random)
            // The set grows to several pages, and then shrinks.
            if Int.random(in: 0..<300, using: &random) > step {
                let gap = Int.random(in: 1...2, using: &random)
                for next in stride(from: value, to: value + 100, by: gap) {
                    let length = UInt32.random(in: 10...11, using: &random)
                    runs.insert(Sequence(next), length: length)
                    if plain[next] == nil { plain[next] = length }
                }
            } else {
                let count = UInt64.random(in: 0...(step % 20 == 0 ? 2_000 : 60), using: &random)
                runs.remove(Sequence(value)..<Sequence(value + count))
                for next in value..<value + count { plain[next] = nil }
            }
            if step.isMultiple(of: 50) { runs = try reloaded(runs) }
            let probe = UInt64.random(in: 0..<Self.end, using: &random)
            for start in [value, probe] { check(runs, plain, start, "seed \(seed), step \(step)") }
        }
        runs.remove(.zero..<Sequence(2 * Self.end))
        #expect(runs.byteCount == 0)
        check(runs, [:], 0, "empty")
    }

    private func check(
        _ runs: SequenceRuns,
        _ plain: [UInt64: UInt32],
        _ value: UInt64,
        _ comment: Comment
    ) {
        let range = Sequence(value)..<Sequence(value + 3_000)
        let later = plain.keys.filter { $0 >= value }.sorted().map { Sequence($0) }
        let within = later.filter(range.contains)
        #expect(runs.count == UInt64(plain.count), comment)
        #expect(runs.bytes == plain.values.reduce(0) { $0 + UInt64($1) }, comment)
        #expect(runs.contains(range.lowerBound) == (plain[value] != nil), comment)
        #expect(runs.first(from: range.lowerBound) == later.first, comment)
        #expect(runs.first(200, in: range) == Array(within.prefix(200)), comment)
        let count = runs.count(from: range.lowerBound, to: range.upperBound)
        #expect(count == UInt64(within.count), comment)
        var absent = value
        while plain[absent] != nil { absent += 1 }
        #expect(runs.firstAbsent(from: range.lowerBound) == Sequence(absent), comment)
    }

    private func reloaded(_ runs: SequenceRuns) throws -> SequenceRuns {
        var bytes: [UInt8] = []
        runs.encode(into: &bytes)
        #expect(bytes.count <= 4 + runs.byteCount)
        return try bytes.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes)
            return try SequenceRuns(from: &reader)
        }
    }

    @Test(arguments: [(1, 80), (4_096, 1_700_000)] as [(UInt64, Int)])
    func `a message takes about 16 bytes, unless it continues a run`(gap: UInt64, size: Int) {
        var runs = SequenceRuns()
        for number in UInt64(1)...100_000 { runs.insert(Sequence(number * gap), length: 7) }
        #expect(runs.bytes == 700_000)
        #expect(runs.byteCount <= size)
    }
}
