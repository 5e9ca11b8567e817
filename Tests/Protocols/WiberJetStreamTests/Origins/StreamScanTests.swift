import Testing
import WiberBase
import WiberJetStream

@Suite("Reading a remote stream in rounds of gets")
struct StreamScanTests {
    private func answer(_ query: [UInt8], from stored: [UInt64]) throws -> RemoteMessage? {
        let digits = query.drop { $0 != UInt8(ascii: ":") }.dropFirst().prefix { $0 != 44 }
        let start = try #require(UInt64(String(decoding: digits, as: UTF8.self)))
        guard let found = stored.first(where: { $0 >= start }) else { return nil }
        let json = #"{"message":{"seq":\#(found),"subject":"s","time":"2026-01-02T03:04:05Z"}}"#
        return try RemoteMessage(response: Array(json.utf8))
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func `each message is returned once, with gaps and lost responses`(seed: UInt64) throws {
        var random = RandomSource(seed: seed)
        var stored: [UInt64] = []
        for _ in 0..<300 {
            let widest: UInt64 = [1, 1, 1, 10, 1_000_000][Int(random.next() % (1 + seed % 5))]
            stored.append((stored.last ?? 0) + 1 + random.next() % widest)
        }
        let end = (stored.last ?? 0) + 1 + seed % 3 * 1_000
        var (scan, found, rounds) = (StreamScan(from: 1), [UInt64](), 0)
        while scan.next < end, rounds < 2_000 {
            for (index, query) in scan.beginRound(before: end).enumerated().reversed()
            where random.next() % 50 > 0 {
                scan.record(try answer(query, from: stored), at: index)
            }
            found += scan.endRound(isSlow: false).map(\.sequence)
            rounds += 1
        }
        #expect(found == stored && scan.next == end)
    }
}
