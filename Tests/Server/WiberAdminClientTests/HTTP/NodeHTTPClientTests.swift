import Glibc
import Testing

@testable import WiberNodeClient

@Suite("The HTTP client", .timeLimit(.minutes(1)))
struct NodeHTTPClientTests {
    /// A server that gives `answer` at the end of the request's headers.
    private func server(_ answer: FakeServer.Answer) throws -> (FakeServer, ServerAddress) {
        let server = try FakeServer(handshake: nil) { line, _ in line.isEmpty ? answer : .lines([])
        }
        return (server, try ServerAddress.list(server.address)[0])
    }

    private func failure(_ body: () async throws -> Void) async -> String {
        await #expect(throws: ClientError.self) { try await body() }?.description ?? ""
    }

    @Test func `a request keeps its encoding, and identifies the command`() async throws {
        let (server, address) = try server(.close(["HTTP/1.1 404 Not Found", "X-A: b", "", "no"]))
        let response = try await NodeHTTPClient(address).send("GET", "/a%2Fb/%C3%A9?c=%26|&d=+")
        #expect(response.status == 404)
        #expect(response.header("x-a") == "b")
        #expect(try await response.text() == "no\r\n")
        #expect(server.lines.first == "GET /a%2Fb/%C3%A9?c=%26%7C&d=+ HTTP/1.1")
        #expect(server.lines.contains { $0.hasPrefix("Sec-Wiber-Client: ") })
    }

    @Test(arguments: ["@example.invalid/", "/a/%ff", "/a%"])
    func `a path that cannot be sent unchanged is refused`(path: String) async throws {
        let client = NodeHTTPClient(ServerAddress(host: "127.0.0.1", port: 1))
        let text = await failure { _ = try await client.send("GET", path) }
        #expect(text.hasPrefix("Invalid HTTP path"))
    }

    @Test(arguments: ["127.0.0.1", "localhost"])
    func `a refused connection fails without retries`(host: String) async throws {
        let (socket, port) = try FakeServer.listen()
        close(socket)
        let client = NodeHTTPClient(ServerAddress(host: host, port: port))
        let start = ContinuousClock.now
        let text = await failure { _ = try await client.send("GET", "/") }
        #expect(text.hasPrefix("Cannot connect to \(host):\(port): "))
        #expect(host == "localhost" || text.contains("Connection refused."))
        // Retries would last for the whole connect timeout.
        #expect(ContinuousClock.now - start < .seconds(5))
    }

    @Test(arguments: [[], ["HTTP/1.1 200 OK", "Content-Length: 100", "", "part"]])
    func `a server that hangs causes a timeout`(lines: [String]) async throws {
        let (_, address) = try server(.lines(lines))
        let client = NodeHTTPClient(address, timeout: 1)
        let text = await failure { _ = try await client.send("GET", "/").text() }
        #expect(text.hasPrefix("No reply from \(address) within 1 s."))
    }

    @Test(arguments: [
        [], ["HTTP/1.1 200 OK", "Content-Length: 100", "", "part"],
        ["HTTP/1.1 200 OK", "Transfer-Encoding: chunked", "", "4", "part"],
    ])
    func `an early close is an error, and the request is not repeated`(lines: [String]) async throws
    {
        // The server accepts one connection, so a second attempt would be refused.
        let (_, address) = try server(.close(lines))
        let text = await failure { _ = try await NodeHTTPClient(address).send("POST", "/").text() }
        #expect(text == "The server at \(address) closed the connection.")
    }

    @Test func `an oversized body is refused before it ends`() async throws {
        let head = ["HTTP/1.1 200 OK", "Content-Length: 1000000000000", ""]
        let (_, address) = try server(.lines(head + [String(repeating: "x", count: 2_000)]))
        let response = try await NodeHTTPClient(address).send("GET", "/")
        let text = await failure { _ = try await response.bytes(limit: 1_000) }
        #expect(text.contains("more than 1000 bytes"))
    }

    @Test func `a reply in another protocol is an error`() async throws {
        let (_, address) = try server(.lines(["-ERR 'Unknown Protocol Operation'"]))
        let text = await failure { _ = try await NodeHTTPClient(address).send("GET", "/") }
        #expect(text.contains("not an HTTP response"))
    }

    @Test func `a server that speaks first is an error`() async throws {
        let server = try FakeServer { _, _ in .close([]) }
        let client = NodeHTTPClient(try ServerAddress.list(server.address)[0])
        _ = await failure { _ = try await client.send("GET", "/") }
    }

    @Test func `a redirect is followed only on request`() async throws {
        let (replica, next) = try server(.close(["HTTP/1.1 200 OK", ""]))
        let redirect = FakeServer.Answer.close([
            "HTTP/1.1 307 Temporary Redirect", "Location: http://\(next)/b%20?c=%26", "",
        ])
        #expect(try await NodeHTTPClient(server(redirect).1).send("GET", "/a").status == 307)
        #expect(try await NodeHTTPClient(server(redirect).1).follow("/a").status == 200)
        #expect(replica.lines.first == "GET /b%20?c=%26 HTTP/1.1")
    }

    @Test func `cancellation ends the wait for a response`() async throws {
        let requests = AsyncStream<Void>.makeStream()
        let server = try FakeServer(handshake: nil) { _, _ in
            requests.continuation.finish()
            return .lines([])
        }
        let client = NodeHTTPClient(try ServerAddress.list(server.address)[0], timeout: 600)
        let task = Task { try await client.send("GET", "/").status }
        for await _ in requests.stream {}
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
    }
}
