import Testing
import WiberBase
import WiberClientProtocols
import WiberJetStream

@Suite("Field tables")
struct FieldTableTests {
    struct Inner: Equatable { var count: Int64 = 0 }

    struct Sample: Equatable {
        var name = ""
        var isSealed = false
        var size: UInt64 = 0
        var limit: UInt64 = 0
        var window: UInt64 = 0
        var policy = 0
        var subjects: [String] = []
        var metadata: [ByteString: ByteString] = [:]
        var start: Timestamp?
        var inner = Inner()
    }

    static let table = FieldTable(
        Sample(),
        [
            Field("name", \.name, .text, .always, update: .fixed(.streamMismatch)),
            Field("sealed", \.isSealed, .flag, update: .restricted(.badRequest) { _, new in new }),
            Field("size", \.size, .unsigned),
            Field("limit", \.limit, .limit, .always),
            Field("window", \.window, .duration, default: 120),
            Field("policy", \.policy, .choice(["old": 0, "new": 1])),
            Field("subjects", \.subjects, .list(.text)),
            Field("metadata", \.metadata, .textMap),
            Field("start", \.start, .optional(.time)),
            Field(
                "inner",
                \.inner,
                .object(FieldTable(Inner(), [Field("count", \.count, .signed)]))
            ),
            .unsupported("mirror", "mirrors"),
            .unsupported("mode", "modes", default: #""plain""#, .always),
        ]
    )

    private func echo(_ text: String) throws -> String {
        String(decoding: Self.table.encode(try Self.table.decode(Array(text.utf8))), as: UTF8.self)
    }

    @Test func `every kind is written as it was read`() throws {
        let text = """
            {"name":"a\\"b","sealed":true,"size":18446744073709551615,"limit":5,"window":7,\
            "policy":"new","subjects":["a","b"],"metadata":{"a":"1","b":"2"},\
            "start":"2026-01-02T03:04:00.5Z","inner":{"count":-9223372036854775808},"mode":"plain"}
            """
        #expect(try echo(text) == text)
    }

    @Test(arguments: [
        "{}", "null", #"{"limit":-7,"window":0,"name":null,"other":[{"a":"\n"}],"inner":null}"#,
        #"{"mirror":{ },"mode":"plain","subjects":[],"start":null}"#,
    ])
    func `absent and empty fields get their defaults`(text: String) throws {
        #expect(try echo(text) == #"{"name":"","limit":-1,"window":120,"mode":"plain"}"#)
    }

    @Test(arguments: [
        "", "[]", "{} x", #"{"size":-1}"#, #"{"size":18446744073709551616}"#, #"{"window":-1}"#,
        #"{"limit":9223372036854775808}"#, #"{"policy":"other"}"#, #"{"subjects":[null]}"#,
        #"{"start":"yesterday"}"#, #"{"inner":{"count":1.5}}"#, #"{"metadata":{"a":1}}"#,
    ])
    func `a malformed payload is invalid JSON`(text: String) {
        #expect(#expect(throws: APIError.self) { try echo(text) }?.code == 10_025)
    }

    @Test func `only white space counts as an empty payload`() throws {
        #expect(try Self.table.decodeOptional(Array(" \r\n".utf8)).window == 120)
        #expect(throws: APIError.self) { try Self.table.decodeOptional([0]) }
    }

    @Test func `a feature that does not exist is refused`() {
        #expect(throws: APIError.unsupported("mirrors")) { try echo(#"{"mirror":{"name":"a"}}"#) }
        #expect(throws: APIError.unsupported("modes")) { try echo(#"{"mode":"async"}"#) }
    }

    @Test func `an update is checked row by row`() {
        let sealed = Sample(isSealed: true)
        #expect(Self.table.refusal(ofUpdate: Sample(size: 1), to: sealed) == nil)
        #expect(Self.table.refusal(ofUpdate: sealed, to: Sample()) == .badRequest)
        #expect(Self.table.refusal(ofUpdate: sealed, to: Sample(name: "b")) == .streamMismatch)
    }

    @Test(arguments: [
        ("0001-01-01T00:00:00Z", "0001-01-01T00:00:00Z"),
        ("1969-12-31T23:59:59.5Z", "0001-01-01T00:00:00Z"),
        ("2026-11-23T01:36:10+01:00", "2026-11-23T00:36:10Z"),
        ("9999-12-31T23:59:59Z", "2262-04-11T23:47:16.854775807Z"),
    ])
    func `times are clamped and written in UTC`(text: String, expected: String) {
        #expect(Timestamp(clampingRFC3339: text)?.apiText == expected)
    }

    @Test(arguments: ["0s", "7ns", "1.5\u{b5}s", "250ms", "1.000000001s", "1m0s", "26h0m3.5s"])
    func `a duration is formatted as Go does`(text: String) throws {
        let span = try #require(DurationText.parse(text.utf8))
        #expect(DurationText.format(nanoseconds: span.nanoseconds) == text)
    }
}
