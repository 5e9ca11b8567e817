import Testing
import WiberBase
import WiberManagementAPI

@testable import WiberNodeClient

@Suite("Reading history page by page")
struct HistoryReaderTests {
    /// Sequences with a long gap, as removals leave them.
    private static let sequences: [UInt64] = Array(5...1_400) + Array(9_000_000...9_000_900)

    private static func time(_ sequence: UInt64) -> Timestamp { Timestamp(rawValue: sequence * 10) }

    /// A reader of multiples of `divisor`, from a server that cuts pages at `pageSize` messages.
    private func reader(divisor: UInt64 = 1, pageSize: Int = 1_000) throws -> HistoryReader {
        let all = try Self.sequences.map {
            try StoredMessage(
                json:
                    #"{"sequence":\#($0),"time":"\#(Self.time($0).rfc3339)","subject":"t","data":""}"#
            )
        }
        let isWanted: (StoredMessage) -> Bool = { $0.sequence % divisor == 0 }
        return HistoryReader(firstSequence: 5, where: isWanted) { from, limit in
            #expect((1...1_000).contains(limit))
            guard let from else { return all.suffix(min(limit, pageSize)) }
            return Array(all.drop { $0.sequence < from }.prefix(min(limit, pageSize)))
        }
    }

    @Test(
        arguments: [(1, 1_000), (7, 1_000), (700, 90)] as [(UInt64, Int)],
        [1, 100, 2_297, .max]
    )
    func `both directions agree with filtering the whole list`(
        server: (divisor: UInt64, pageSize: Int),
        limit: Int
    ) throws {
        let reader = try reader(divisor: server.divisor, pageSize: server.pageSize)
        let wanted = Self.sequences.filter { $0 % server.divisor == 0 }
        let newest = try reader.newest(limit)
        #expect(newest.messages.map(\.sequence) == wanted.suffix(limit))
        #expect(newest.hasOlder == (wanted.count > limit))
        var read: [UInt64] = []
        let next = try reader.read(from: 1, limit: limit) { read.append($0.sequence) }
        #expect(read == Array(wanted.prefix(limit)))
        #expect(next == wanted.dropFirst(limit).first)
    }

    @Test func `a time leads to the first message at or after it`() throws {
        let reader = try reader()
        for sequence: UInt64 in [0, 5, 6, 1_400, 1_401, 9_000_000, 9_000_900, 9_000_901] {
            let start = try reader.sequence(since: Self.time(sequence))
            let expected = Self.sequences.first { $0 >= sequence }
            #expect(Self.sequences.first { $0 >= start } == expected, "\(sequence)")
        }
    }
}
