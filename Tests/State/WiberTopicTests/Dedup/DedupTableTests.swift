import Testing
import WiberBase

@testable import WiberTopic

@Suite("The dedup table")
struct DedupTableTests {
    private func record(_ number: UInt64, digest: UInt64? = nil, index: UInt64 = 1) -> IDRecord {
        IDRecord(
            digest: Digest128(high: 0, low: digest ?? number),
            sequence: Sequence(number),
            time: Timestamp(number),
            index: LogIndex(index)
        )
    }

    @Test(arguments: UInt64(1)...20)
    func `random operations give the same results as a list`(seed: UInt64) {
        var random = RandomSource(seed: seed)
        let budget = DedupBudget(seed: random.next())
        var table = DedupTable(budget: budget)
        var list: [IDRecord] = []
        // Long windows span several pages.
        let (window, digests): (UInt64, UInt64) = seed > 17 ? (2_500, 3_000) : (100, 200)
        for step in 1...UInt64(seed > 17 ? 5_000 : 3_000) {
            switch Int.random(in: 0..<40, using: &random) {
            case 0..<32:
                let record = record(step, digest: random.next() % digests, index: step / 4)
                list.append(record)
                table.insert(record)
            case 32..<39:
                let limit = Timestamp(step - min(step, window))
                table.removeEntries(before: limit)
                list.removeAll { $0.time < limit }
            default:
                let index = LogIndex(step / 4 - min(step / 4, 2))
                table.truncate(from: index)
                list.removeAll { $0.index >= index }
            }
            #expect(table.count == list.count && budget.recentCount == list.count)
            let digest = Digest128(high: 0, low: random.next() % digests)
            #expect(table.record(of: digest) == list.last { $0.digest == digest })
        }
        #expect(table.oldest(list.count).flatMap(\.self) == list)
    }

    @Test func `lookups and inserts still work after the table grows and shrinks`() {
        var table = DedupTable(budget: DedupBudget())
        for number in 0..<UInt64(30_000) {
            if (25_000..<25_300).contains(number) { table.removeEntries(before: Timestamp(24_990)) }
            table.insert(record(number))
        }
        #expect(table.count == 5_010)
        let found = (0..<UInt64(30_000)).compactMap { table.record(of: record($0).digest) }
        #expect(found == (24_990..<30_000).map { record($0) })
    }

    @Test func `digests with the same fingerprint are told apart`() throws {
        // Two of 200,000 digests are likely to share the 31 bits that the table keeps.
        var seen: [UInt64: UInt64] = [:]
        let pair = (0..<UInt64(400_000)).lazy.compactMap { number in
            seen.updateValue(number, forKey: record(number).digest.hash(seed: 0) >> 33)
                .map { ($0, number) }
        }
        var pairs = pair.makeIterator()
        let next = pairs.next()
        let (first, second) = try #require(next)
        var table = DedupTable(budget: DedupBudget(seed: 0))
        table.insert(record(first))
        #expect(table.record(of: record(second).digest) == nil)
        table.insert(record(second))
        #expect(table.record(of: record(first).digest) == record(first))
    }

    @Test func `an empty table releases its memory, and takes no expired ID`() {
        let budget = DedupBudget()
        var table = DedupTable(budget: budget)
        for number in 0..<UInt64(5_000) { table.insert(record(number)) }
        #expect(budget.used == 5_000 * DedupBudget.bytesPerID)
        table.removeEntries(before: Timestamp(5_000))
        table.insert(record(4_999))
        #expect(table.count == 0 && budget.used == 0)
        #expect(table.record(of: record(1).digest) == nil)
        table.insert(record(9_000, digest: 1))
        #expect(table.record(of: record(1).digest)?.sequence == Sequence(9_000))
    }
}
