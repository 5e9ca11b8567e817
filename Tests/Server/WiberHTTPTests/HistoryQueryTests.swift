import Testing
import WiberManagementAPI

@testable import WiberHTTP

@Suite("Pages of a topic's messages")
struct HistoryQueryTests {
    /// Sequences with a long gap.
    ///
    /// Every seventh message has the subject `a.rare`.
    private static let stored = Array(5...60) + Array(90_000...90_040 as ClosedRange<UInt64>)

    private static func message(_ sequence: UInt64) throws -> StoredMessage {
        let subject = sequence.isMultiple(of: 7) ? "a.rare" : "a.usual"
        return try .init(json: #"{"sequence":\#(sequence),"time":"","subject":"\#(subject)"}"#)
    }

    /// Reads a page from a server whose replies have at most `replyMax` messages.
    private func page(_ query: [String: String], replyMax: Int) throws -> HistoryQuery.Page {
        try HistoryQuery(query.map { ($0.key, $0.value) }).read(first: 5) { from, limit in
            guard let from else { return try Self.stored.suffix(limit).map(Self.message) }
            return try Self.stored.drop { $0 < from }.prefix(min(limit, replyMax)).map(Self.message)
        }
    }

    @Test(arguments: [nil, "*.rare"], [1_000, 3])
    func `paging in either direction finds every message once`(
        subject: String?,
        replyMax: Int
    ) throws {
        let wanted = Self.stored.filter { subject == nil || $0.isMultiple(of: 7) }
        var query = ["limit": "10"]
        query["subject"] = subject
        var (forward, backward): ([UInt64], [UInt64]) = ([], [])
        var (from, before): (UInt64, UInt64) = (1, .max)
        for _ in 0..<200 where from <= 90_040 {
            let found = try page(query.merging(["from": "\(from)"]) { $1 }, replyMax: replyMax)
            forward += found.messages.map(\.sequence)
            from = found.scannedTo + 1
        }
        for _ in 0..<200 where before > 5 {
            let found = try page(query.merging(["before": "\(before)"]) { $1 }, replyMax: replyMax)
            backward = found.messages.map(\.sequence) + backward
            before = found.scannedFrom
        }
        #expect(forward == wanted)
        #expect(backward == wanted)
    }

    @Test(arguments: [
        ["limit": "0"], ["limit": "201"], ["from": "-1"], ["since": "noon"], ["subject": "a..b"],
        ["form": "1"], ["from": "1", "before": "2"],
    ])
    func `an invalid query is refused`(query: [String: String]) {
        #expect(throws: APIFailure.self) { try page(query, replyMax: 1) }
    }
}
