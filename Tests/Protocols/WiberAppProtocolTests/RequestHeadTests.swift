import Testing
import WiberAppProtocol
import WiberBase

/// Parses a head whose lines end in `\n`, which becomes CRLF.
func head(_ text: String) throws(Problem) -> RequestHead? {
    try head(bytes: text.utf8.flatMap { $0 == 10 ? [13, 10] : [$0] })
}

func head(bytes: [UInt8]) throws(Problem) -> RequestHead? {
    try bytes.withUnsafeBytes { input in Result { () throws(Problem) in try RequestHead(input) } }
        .get()
}

@Suite("The head and the body of an HTTP request (RFC 9112)")
struct RequestHeadTests {
    @Test func `a head is read only once it is complete`() throws {
        let bytes = Array("POST /a?b=c HTTP/1.1\r\nhOst: x\r\nContent-Length:  5 \r\n\r\n".utf8)
        for count in 0..<bytes.count { #expect(try head(bytes: Array(bytes[..<count])) == nil) }
        let read = try #require(try head(bytes: bytes + "hello".utf8))
        #expect((read.method.shown, read.path.shown, read.query.shown) == ("POST", "/a", "b=c"))
        #expect((read.framing, read.length, read["host"]?.shown) == (.length(5), bytes.count, "x"))
    }

    @Test(arguments: [
        "Content-Length: 1\nTransfer-Encoding: chunked", "Content-Length: 1\nContent-Length: 1",
        "Content-Length: +1", "Content-Length: 1, 1", "Content-Length : 1", "Content-Length:",
        "Transfer-Encoding: gzip, chunked", "A: b\n c", "A: b\rContent-Length: 1", ": b", "A: \0",
        "Authorization: a\nauthorization: b", "Host: y", "Content-Length: 99999999999999999999",
    ])
    func `a field that a proxy could read differently is refused`(field: String) {
        let problem = #expect(throws: Problem.self) {
            try head("POST / HTTP/1.1\nHost: x\n\(field)\n\n")
        }
        #expect(problem?.status == 400)
    }

    @Test(arguments: [0, 40])
    func `only the bytes of RFC 9110 can be in a name and in a value`(padding: Int) {
        let start = Array("GET / HTTP/1.1\r\nHost: x\r\n".utf8)
        let rest = [UInt8](repeating: 0x62, count: padding + 1)
        for byte in UInt8.min...UInt8.max where byte != UInt8(ascii: ":") {
            let isToken = byte.isAlphanumeric || "!#$%&'*+-.^_`|~".utf8.contains(byte)
            let named = try? head(bytes: start + [0x61, byte] + rest + ": c\r\n\r\n".utf8)
            #expect((named != nil) == isToken, "\(byte)")
            let value = [0x62, byte] + rest
            let valued = try? head(bytes: start + "a:\t ".utf8 + value + " \t\r\n\r\n".utf8)
            let isText = byte == 9 || byte >= 0x20 && byte != 0x7f
            #expect(valued?["A"] == (isText ? value[...] : nil), "\(byte)")
        }
    }

    @Test(arguments: [
        "GET", "GET ", "GET /", "GET / ", " / HTTP/1.1", "GET\t/ HTTP/1.1", "GET /\ta HTTP/1.1",
        "GET /\ra HTTP/1.1", "GET / HTTP/1.1 ", "GET / a HTTP/1.1", "GET / http/1.1",
    ])
    func `a request line has three words`(line: String) {
        #expect(#expect(throws: Problem.self) { try head("\(line)\nHost: x\n\n") }?.status == 400)
    }

    @Test func `a malformed start is refused`() {
        for text in [
            "GET / HTTP/1.1\nHost: x\n\n", "\u{16}\u{3}", "\r\n\r\n", "GET  / HTTP/1.1\r\n\r\n",
        ] {
            #expect(throws: Problem.self) { try head(bytes: Array(text.utf8)) }
        }
        #expect(throws: Problem.self) { try head("GET / HTTP/1.1\n\n") }
        #expect(#expect(throws: Problem.self) { try head("PRI * HTTP/2.0\n\n") }?.status == 505)
    }

    @Test(arguments: [
        String(repeating: "a", count: 32 << 10), String(repeating: "a: b\n", count: 129),
    ])
    func `a head that is too long is refused before it ends`(rest: String) {
        #expect(
            #expect(throws: Problem.self) { try head("GET / HTTP/1.1\n" + rest) }?.status == 431
        )
    }

    @Test func `the version and the field Connection decide whether a connection stays`() throws {
        #expect(try head("GET / HTTP/1.1\nHost: x\n\n")?.keepsAlive == true)
        #expect(try head("GET / HTTP/1.1\nHost: x\nConnection: TE, Close\n\n")?.keepsAlive == false)
        #expect(try head("GET / HTTP/1.0\n\n")?.keepsAlive == false)
        #expect(try head("GET http://x/a HTTP/1.0\n\n")?.path.shown == "/a")
    }

    @Test(arguments: [1, 2, 7, 100])
    func `chunks are joined however they arrive`(pieceLength: Int) throws {
        let input = Array("5;a=b\r\nhello\r\nA\r\n, \r\nworld!\r\n0\r\nA: b\r\n\r\nNEXT".utf8)
        var (body, waiting) = (ChunkedBody(lengthMax: 15), [UInt8]())
        for start in stride(from: 0, to: input.count, by: pieceLength) {
            waiting += input[start...].prefix(pieceLength)
            waiting.removeFirst(try waiting.withUnsafeBytes { try body.read($0) })
        }
        #expect(body.isComplete)
        #expect((body.bytes[...].shown, waiting[...].shown) == ("hello, \r\nworld!", "NEXT"))
    }

    @Test(arguments: [
        "g\r\n", "1\r\nab\r\n", "1\na\r\n", "10\r\n", "ffffffffffffffff\r\n", "1 \r\n",
    ])
    func `malformed or oversized chunks are refused`(text: String) {
        var body = ChunkedBody(lengthMax: 15)
        #expect(throws: Problem.self) { try Array(text.utf8).withUnsafeBytes { try body.read($0) } }
    }

    @Test func `a date has the form of RFC 9110`() {
        let date = Response.date(Timestamp(784_111_777_000_000_000))
        #expect(date[...].shown == "Sun, 06 Nov 1994 08:49:37 GMT")
    }
}
