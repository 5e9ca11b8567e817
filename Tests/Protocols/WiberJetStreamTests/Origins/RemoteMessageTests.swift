import Testing
import WiberBase
import WiberJetStream

@Suite("Messages of a remote stream")
struct RemoteMessageTests {
    private func read(_ fields: String) throws -> RemoteMessage? {
        let text = #"{"message":{"seq":7,"time":"2026-01-02T03:04:05.5Z",\#(fields)}}"#
        return try RemoteMessage(response: Array(text.utf8))
    }

    @Test func `a message gets the ID and the TTL of its headers`() throws {
        let headers = "TkFUUy8xLjANCk5hdHMtTXNnLUlkOiBhDQpOYXRzLVRUTDogMnMNCg0K"
        let message = try #require(try read(#""subject":"s","hdrs":"\#(headers)","data":"eA==""#))
        message.withStoredForm { stored in
            #expect(stored.sequence == Sequence(7) && Array(stored.body.payload) == [120])
            #expect(stored.body.id.map { Array($0) } == [97])
            #expect(stored.body.timeToLive == 2_000_000_000)
        }
    }

    @Test(arguments: [
        #""subject":"a 1 0\r\n""#, #""subject":"""#, #""subject":"s","data":"!""#,
        #""subject":"s","seq":18446744073709551615"#,
        #""subject":"s","time":"2500-01-01T00:00:00Z""#,
        #""subject":"\#(String(repeating: "s", count: 70_000))""#,
    ])
    func `a message that no topic could have is refused`(fields: String) {
        #expect(throws: APIError.self) { try read(fields) }
    }

    @Test func `only the error for a missing message counts as a gap`() throws {
        func error(_ code: Int) -> [UInt8] { Array(#"{"error":{"err_code":\#(code)}}"#.utf8) }
        #expect(try RemoteMessage(response: error(10_037)) == nil)
        #expect(throws: APIError.self) { try RemoteMessage(response: error(10_008)) }
        #expect(throws: APIError.self) { try RemoteMessage(response: []) }
    }

    private func direct(_ stored: String, stream: String = "S", after: UInt64) -> RemoteMessage? {
        let added = [
            "Stream: \(stream)", "Subject: s.a", "Sequence: 7", "Time-Stamp: 2026-01-02T03:04:05Z",
            "Num-Pending: 0", "Last-Sequence: 5",
        ]
        let block = "NATS/1.0\r\n" + stored + added.map { "Nats-\($0)\r\n" }.joined() + "\r\n"
        return Array(block.utf8).withUnsafeBytes { headers in
            let nothing = UnsafeRawBufferPointer(start: nil, count: 0)
            let reply = NATSPublish(subject: nothing, headers: headers, payload: nothing)
            return RemoteMessage(direct: reply, of: "S", after: after)
        }
    }

    @Test func `a direct get keeps the stored headers, even those that look like its own`() throws {
        #expect(try #require(direct("", after: 5)).headers.isEmpty)
        let message = try #require(direct("Nats-Subject: own\r\n", after: 5))
        #expect(message.headers == Array("NATS/1.0\r\nNats-Subject: own\r\n\r\n".utf8))
        #expect(message.subject == Array("s.a".utf8) && message.sequence == 7)
    }

    @Test func `a direct get is refused after a lost reply, and from a mirror`() {
        #expect(direct("", after: 4) == nil && direct("", stream: "M", after: 5) == nil)
    }
}
