import Testing
import WiberJetStream

@Suite("Subjects and headers of the API")
struct JetStreamSubjectTests {
    /// Returns the endpoint, then the domain, stream, consumer and rest.
    private func parse(_ subject: String) -> (endpoint: Endpoint, parts: [String])? {
        Array(subject.utf8).withUnsafeBytes { bytes in
            guard let parsed = JetStreamSubject(bytes) else { return nil }
            let parts = [parsed.domain, parsed.stream, parsed.consumer, parsed.rest]
            return (parsed.endpoint, parts.map { String(decoding: $0, as: UTF8.self) })
        }
    }

    @Test(arguments: Endpoint.allCases.filter { !$0.isReplySubject })
    func `an endpoint is found with and without a domain`(endpoint: Endpoint) {
        let names: [String] =
            switch endpoint.row.arguments {
            case .none: ["", "", ""]
            case .stream: ["S", "", ""]
            case .consumer: ["S", "C", ""]
            case .streamAndMore: ["S", "C", "a.*.>"]
            }
        let tail = ([endpoint.row.prefix] + names.filter { !$0.isEmpty }).joined(separator: ".")
        #expect(parse("$JS.API.\(tail)")?.endpoint == endpoint)
        #expect(parse("$JS.API.\(tail)")?.parts == [""] + names)
        #expect(parse("$JS.hub.API.\(tail)")?.parts == ["hub"] + names)
        #expect((parse("$JS.API.\(tail).X") == nil) == (endpoint.row.arguments != .streamAndMore))
    }

    @Test(arguments: [
        ("$JS.ACK.S.C.1.2.3.4.5", Endpoint.acknowledge, "1.2.3.4.5"),
        ("$JS.ACK._.account.S.C.1.2.3.4.5", .acknowledge, "1.2.3.4.5"),
        ("$JS.ACK.hub.account.S.C.1.2.3.4.5.x", .acknowledge, "1.2.3.4.5.x"),
        ("$JS.FC.S.C.7", .flowControl, "7"),
        ("$JS.SNAPSHOT.ACK.S.C.1024.7", .snapshotAck, "1024.7"),
        ("$JS.SNAPSHOT.RESTORE.S.C", .restoreChunk, ""),
    ])
    func `a reply subject names its consumer`(subject: String, endpoint: Endpoint, rest: String) {
        #expect(parse(subject)?.endpoint == endpoint)
        #expect(parse(subject)?.parts == ["", "S", "C", rest])
    }

    @Test(arguments: [
        "", "$JS", "$JS.", "$JSX.API.INFO", "$JS.API", "$JS.API.", "$JS.API.INFOS", "$JS.API.info",
        "$JS.API.STREAM.INFO", "$JS.API.STREAM.INFO.", "$JS.API.CONSUMER.INFO.S",
        "$JS.API.CONSUMER.INFO..C", "$JS.a.b.API.INFO", "$JS.ACK.S.C", "$JS.FC",
        "$JS.EVENT.ADVISORY.API",
    ])
    func `other subjects address no endpoint`(subject: String) { #expect(parse(subject) == nil) }

    @Test(arguments: [
        ("", false), ("0", false), ("-1", false), ("\(APIResponse.level)", false),
        ("\(APIResponse.level + 1)", true), ("high", true), ("99999999999999999999", true),
    ])
    func `a client can require an API level`(level: String, isAbove: Bool) {
        let headers = Array("NATS/1.0\r\nNats-Required-Api-Level: \(level)\r\n\r\n".utf8)
        #expect(headers.withUnsafeBytes(APILevel.isRequiredAbove) == isAbove)
    }
}
