import Testing
import WiberAppProtocol
import WiberBase
import WiberJSON

@Suite("The routes and the fields of the application port")
struct CallTests {
    private func request(_ line: String, _ fields: String = "") throws -> RequestHead {
        try #require(try head("\(line) HTTP/1.1\nHost: x\n\(fields)\n"))
    }

    @Test(arguments: Route.allCases)
    func `each route matches its own path`(route: Route) throws {
        #expect(try Call(request("\(route.method) \(route.path)")).route == route)
    }

    @Test func `arguments and parameters are decoded`() throws {
        let key = try Call(request("GET /v1/buckets/b%2Dc/keys/a/b.c"))
        #expect((key.arguments.first.shown, key.arguments.second.shown) == ("b-c", "a/b.c"))
        let events = try Call(request("GET /v1/topics/t/events?subject=a.%3E&subject=b%2B+"))
        #expect(events.values(of: .subject).map { $0[...].shown } == ["a.>", "b+ "])
        let next = try Call(request("POST /v1/topics/t/consumers/c/next?wait=3"))
        #expect(try next.duration(.wait, atMost: .seconds(3)) == .seconds(3))
        #expect(throws: Problem.self) { try next.duration(.wait, atMost: .seconds(2)) }
    }

    @Test(arguments: [
        ("GET /v1/publish/a", 405), ("POST /v1/publish/", 404), ("GET /", 404),
        ("POST /v1/publishx/a", 404), ("POST /v1/receipts//ack", 404), ("get /openapi.json", 405),
        ("POST /v1/receipts/a/acks", 404), ("POST /v1/receipts/a/ac", 404),
        ("GET /v1/topics/t/events?subjct=a", 400), ("GET /v1/topics/t/events?from=1&from=2", 400),
        ("POST /v1/publish/a%2", 400), ("POST /v1/publish/a?access_token=x", 400),
        ("GET /v1/queues/q/jobs/a/cancel", 405), ("GET /v1/queues/q/jobs/a?key=b&key=c", 400),
        ("GET /v1/queues/q/workflows/a/cancel", 405), ("GET /v1/queues/q/jobs", 405),
        ("GET /v1/queues/q/jobs/a/erase", 405), ("POST /v1/queues/q/jobs/a/cancel?state=dead", 400),
    ])
    func `a request that fits no route is refused`(line: String, status: Int) throws {
        let head = try request(line)
        #expect(#expect(throws: Problem.self) { try Call(head) }?.status == status)
    }

    @Test func `fields become the headers that the broker reads`() throws {
        let fields = "idempotency-key: \"a\"\nwiber-delay: 1s\nCookie: x\nWiber-Header-Shop: 7\n"
        let lines = try MessageFields.lines(of: request("POST /", fields), isKey: false)
        #expect(lines[...].shown == "Nats-Msg-Id: a\r\nWiber-Delay: 1s\r\nShop: 7\r\n")
    }

    @Test func `a publish keeps baggage, and the headers of workflows`() throws {
        let fields = "Baggage: a=1\nwiber-workflow: w\nwiber-step: 2\n"
        let lines = try MessageFields.lines(of: request("POST /", fields), isKey: false)
        #expect(lines[...].shown == "baggage: a=1\r\nWiber-Workflow: w\r\nWiber-Step: 2\r\n")
    }

    @Test(arguments: [
        "Wiber-Dealy: 1s", "Nats-Batch-Id: 1", "Wiber-Header-Nats-Rollup: all", "Idempotency-Key:",
        "Wiber-Header-KV-Operation: DEL", "If-Match: \"1\"",
    ])
    func `a field that would be ignored or misread is refused`(field: String) throws {
        let head = try request("POST /", field + "\n")
        #expect(throws: Problem.self) { try MessageFields.lines(of: head, isKey: false) }
    }

    @Test func `a publisher cannot set the fields of a response`() {
        let block = "NATS/1.0\r\nSet-Cookie: a\r\nWiber-Receipt: b\rc\r\nA B: c\r\n\r\n"
        let fields = MessageFields.response(headers: Array(block.utf8), payload: []).fields
        let lines = String(decoding: fields, as: UTF8.self).split(separator: "\r\n")
        #expect(
            lines.prefix(3) == [
                "Wiber-Header-Set-Cookie: a", "Wiber-Header-Wiber-Receipt: b c",
                "Wiber-Header-A%20B: c",
            ]
        )
    }

    @Test func `a response has one type, and every value of a publisher's own header`() {
        let block = "NATS/1.0\r\nA: 1\r\ncontent-type: a\r\nContent-Type: b\r\nA: 2\r\n\r\n"
        let response = MessageFields.response(headers: Array(block.utf8), payload: [])
        let lines = String(decoding: response.fields, as: UTF8.self).split(separator: "\r\n")
        #expect(lines.prefix(3) == ["Wiber-Header-A: 1", "Content-Type: a", "Wiber-Header-A: 2"])
        #expect(response.type == nil)
    }

    @Test func `conditions follow RFC 9110, but a weak tag matches too`() throws {
        let listed = try Precondition(request("PUT /", "If-Match: \"3\", W/\"4\", \"x\"\n"))
        #expect([3, 4, 5, nil].map(listed.matches) == [true, true, false, false])
        let new = try Precondition(request("PUT /", "If-None-Match: *\n"))
        #expect(new.isCreation && new.differs(from: nil) && !new.differs(from: 1))
        for field in ["If-Match: 3\n", "If-Match:\n"] {
            let head = try request("PUT /", field)
            #expect(throws: Problem.self) { try Precondition(head) }
        }
    }

    @Test(arguments: [UInt64(0), 35, 36, .max])
    func `an event follows the earlier output`(topic: UInt64) {
        var output: [UInt8] = Array("x".utf8)
        EventWriter.append("gap", id: EventID(topic: topic, sequence: 7), to: &output) {
            $0.field("a", "b")
        }
        let expected = "xevent: gap\nid: \(String(topic, radix: 36))-7\ndata: {\"a\":\"b\"}\n\n"
        #expect(output == Array(expected.utf8))
    }

    @Test func `an event ID reads back`() {
        let id = EventID(topic: .max, sequence: 7)
        #expect(EventID(Array("\(id)".utf8)[...]) == id)
        for text in ["", "7", "a-", "a-b", "a-1-2"] {
            #expect(EventID(Array(text.utf8)[...]) == nil)
        }
    }

    @Test func `the description is JSON`() throws {
        try OpenAPI.document(version: "1").body.withUnsafeBytes { bytes in
            var json = JSONReader(bytes)
            try json.skip()
            try json.end()
        }
    }
}
