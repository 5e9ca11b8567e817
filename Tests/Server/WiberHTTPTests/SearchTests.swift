import Foundation
import Testing
import WiberJSON
import WiberManagementAPI
import WiberNodeClient
import WiberOperations

@testable import WiberHTTP

@Suite("Searching a topic's messages")
struct SearchTests {
    /// Dense runs, a sparse run, and gaps of up to a trillion sequences.
    private static let stored: [UInt64] = [
        Array(5...150), Array(stride(from: 2_000, to: 90_000, by: 1_111)),
        Array(1_000_000_000_000...1_000_000_000_060),
    ].flatMap(\.self)

    private static func message(_ fields: [String: any JSONWritable]) throws -> StoredMessage {
        var object = JSONObject(StoredMessage().json) ?? JSONObject()
        for (name, value) in fields { object[name] = value.encodedJSON }
        return try StoredMessage(json: object.bytes)
    }

    /// Every third message contains `needle`, and each is a nanosecond later than the one before.
    private let messages: [StoredMessage]

    init() throws {
        messages = try Self.stored.enumerated().map { index, sequence in
            try Self.message([
                "sequence": sequence, "time": Self.time(index),
                "subject": sequence.isMultiple(of: 2) ? "a.even" : "a.odd",
                "data": sequence.isMultiple(of: 3) ? "a Needle" : "hay",
            ])
        }
    }

    private static func time(_ index: Int) -> String {
        "2026-01-01T00:00:00.00000\(1_000 + index)Z"
    }

    /// Follows the cursors to the end, through a server whose replies have `replyMax` messages.
    private func search(
        _ parameters: [String: String],
        replyMax: Int = 1_000,
        hasTime: Bool = true
    ) throws -> [SearchScan.Page] {
        var parameters = parameters.merging(["text": "needle"]) { $1 }
        var found: [SearchScan.Page] = []
        let pages: HistoryReader.Pages = { from, limit in
            guard let from else { return messages.suffix(limit) }
            return Array(messages.drop { $0.sequence < from }.prefix(min(limit, replyMax)))
        }
        while found.last?.rest.count != 0 {
            try #require(found.count < 2_000, "The search does not end.")
            parameters["cursor"] = found.last?.rest.description
            let query = try SearchQuery(parameters.map { ($0.key, $0.value) })
            found.append(try SearchScan.page(of: query, first: 5, pages) { hasTime })
        }
        return found
    }

    @Test(
        arguments: ["oldest", "newest"],
        [(1_000, 200, true), (1_000, 1, true), (3, 7, false), (1, 200, false)]
    )
    func `the pages cover each message exactly once`(
        order: String,
        server: (replyMax: Int, limit: Int, hasTime: Bool)
    ) throws {
        let pages = try search(
            ["order": order, "limit": "\(server.limit)"],
            replyMax: server.replyMax,
            hasTime: server.hasTime
        )
        let wanted = Self.stored.filter { $0.isMultiple(of: 3) }
        let found = pages.flatMap(\.matches).map(\.sequence)
        #expect(found == (order == "newest" ? wanted.reversed() : wanted))
        #expect(pages.allSatisfy { $0.matches.count <= server.limit })
        #expect(pages.map(\.messages).reduce(0, +) == Self.stored.count)
        let ranges = order == "newest" ? pages.reversed().map(\.scanned) : pages.map(\.scanned)
        #expect(ranges.map(\.lowerBound) + [1_000_000_000_061] == [5] + ranges.map(\.upperBound))
    }

    @Test(arguments: ["oldest", "newest"])
    func `sequences, times and a subject narrow the search`(order: String) throws {
        let cases: [([String: String], [UInt64])] = [
            (["from": "9", "to": "15"], [9, 12, 15]),
            (["to": "20", "subject": "*.even"], [6, 12, 18]),
            (["since": Self.time(4), "until": Self.time(10)], [9, 12]),
            (["from": "151", "to": "1999"], []), (["from": "9", "to": "8"], []), (["to": "0"], []),
            (["from": "\(UInt64.max)"], []), (["until": "2020-01-01T00:00:00Z"], []),
        ]
        for (parameters, wanted) in cases {
            let pages = try search(parameters.merging(["order": order]) { $1 })
            #expect(pages.flatMap(\.matches).map(\.sequence).sorted() == wanted, "\(parameters)")
        }
    }

    @Test(arguments: [
        "text=", "in=body", "order=up", "limit=0", "limit=201", "from=-1", "since=now",
        "subject=a..b", "colour=red",
        "cursor=1.2", "cursor=0.5.1.", "cursor=1.5.0.", "cursor=1.18446744073709551615.1.",
        "text=" + String(repeating: "a", count: 1_025),
    ])
    func `an invalid parameter is refused`(parameter: String) {
        let parts = parameter.components(separatedBy: "=")
        #expect(throws: APIFailure.self) {
            try SearchQuery([("text", "a"), (parts[0], parts[1])])
        }
    }

    /// The excerpt, with the match in brackets.
    private func find(
        _ text: String,
        in fields: [String: any JSONWritable],
        scope: TextMatcher.Scope = .all,
        ignoresCase: Bool = true
    ) throws -> String? {
        let message = try Self.message(fields)
        return TextMatcher(text, in: scope, ignoresCase: ignoresCase)
            .excerpt(of: message, payload: message.payload)
            .map { "\($0.isInHeader ? "header " : "")\($0.before)[\($0.match)]\($0.after)" }
    }

    @Test func `case is ignored unless it is asked for`() throws {
        #expect(try find("müller ж", in: ["data": "Herr MÜLLER Ж."]) == "Herr [MÜLLER Ж].")
        #expect(try find("Herr", in: ["data": "herr Herr"], ignoresCase: false) == "herr [Herr]")
        #expect(try find("[", in: ["data": "{"]) == nil)
    }

    @Test func `headers match by name, by value, or by both`() throws {
        let fields: [String: any JSONWritable] = [
            "data": "x", "id": "m7", "headers": ["Trace": ["a", "b4"]],
        ]
        #expect(try find("trace", in: fields) == "header [Trace]: a")
        #expect(try find("e: b", in: fields) == "header Trac[e: b]4")
        #expect(try find("m7", in: fields) == "header Nats-Msg-Id: [m7]")
        #expect(try find("b4", in: fields, scope: .payload) == nil)
        #expect(try find("x", in: fields, scope: .headers) == nil)
    }

    @Test func `binary payloads and headers are searched as bytes`() throws {
        let payload = Data([0xFF, 0] + "key".utf8 + [0xC3]).base64EncodedString()
        #expect(try find("KEY", in: ["data_base64": payload]) == "\u{FFFD}\0[key]\u{FFFD}")
        #expect(try find(String(payload.prefix(4)), in: ["data_base64": payload]) == nil)
        let block = Data(Array("NATS/1.0\r\nA: b".utf8) + [0xFF, 13, 10]).base64EncodedString()
        #expect(try find("a: b", in: ["headers_base64": block]) == "header [A: b]\u{FFFD}")
        #expect(try find("nats", in: ["headers_base64": block]) == nil)
    }

    @Test func `an excerpt is short, and cuts no character`() throws {
        let (filler, text) = (
            String(repeating: "€", count: 20_000), "x" + String(repeating: "é", count: 400)
        )
        let found = try #require(try find(text, in: ["data": filler + text + filler]))
        #expect(found.utf8.count < 300 && !found.contains("\u{FFFD}"))
        #expect(found.hasPrefix("…€") && found.contains("é…]€") && found.hasSuffix("€…"))
    }

    @Test func `the matcher agrees with a naive search on texts that overlap themselves`() throws {
        func word(_ number: Int) -> String { String(String(number, radix: 2).dropFirst()) }
        let message = try Self.message([:])
        for text in (2..<64).map(word) {
            let matcher = TextMatcher(text, in: .payload, ignoresCase: false)
            for payload in (256..<512).map({ Array(word($0).utf8) }) {
                let wanted = payload.indices.first { payload[$0...].starts(with: text.utf8) }
                #expect(matcher.excerpt(of: message, payload: payload)?.before.count == wanted)
            }
        }
    }

    @Test func `all searches share one rate, and idle time earns no credit`() {
        let (budget, start) = (SearchBudget(), ContinuousClock.now)
        let second = SearchBudget.bytesPerSecond - SearchBudget.readOverhead
        #expect(budget.delay(at: start) == .zero)
        budget.charge(bytes: second, since: start)
        budget.charge(bytes: second, since: start)
        #expect(budget.delay(at: start) == .seconds(2))
        budget.charge(bytes: second, since: start + .seconds(60))
        #expect(budget.delay(at: start + .seconds(60)) == .seconds(1))
    }
}
