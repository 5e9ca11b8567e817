import Glibc
import Synchronization
import Testing
import WiberBase
import WiberShardContext

@testable import WiberNIO
@testable import WiberNode

@Suite("A shard on real sockets and a real disk", .serialized, .timeLimit(.minutes(5)))
struct ShardHostTests {
    @Test(arguments: TestHost.threadCounts)
    func `a client that half-closes still gets its replies`(ioThreads: Int) async throws {
        let test = try await TestHost(ioThreads: ioThreads)
        let client = try test.client()
        try client.send("PUB notes a\r\nPUB notes b\r\nHISTORY notes 1 1\r\nPING\r\n")
        client.endInput()
        let lines = try client.linesToEnd()
        #expect(lines.count == 4 && lines.prefix(2) == ["OK 1", "OK 2"] && lines.last == "PONG")
        await test.host.close()
    }

    @Test(arguments: TestHost.threadCounts)
    func `a client that half-closes gets all of a long reply`(ioThreads: Int) async throws {
        let test = try await TestHost(ioThreads: ioThreads)
        let client = try test.client()
        let text = String(repeating: "x", count: 1_000_000)
        for sequence in 1...8 {
            try client.send("PUB notes \(text)\n")
            #expect(try client.line() == "OK \(sequence)")
        }
        try client.send("HISTORY notes 1 8\nPING\n")
        client.endInput()
        let lines = try client.linesToEnd()
        #expect(lines.count == 2 && lines.last == "PONG")
        #expect(lines.first?.utf8.count ?? 0 > 8_000_000 && lines.first?.hasSuffix("]}") == true)
        await test.host.close()
    }

    @Test(arguments: TestHost.threadCounts)
    func `an incomplete line at the end of the input is ignored`(ioThreads: Int) async throws {
        let test = try await TestHost(ioThreads: ioThreads)
        let client = try test.client()
        try client.send("PING\nPUB notes a")
        client.endInput()
        #expect(try client.linesToEnd() == ["PONG"])
        let other = try test.client()
        try other.send("PUB notes b\n")
        #expect(try other.line() == "OK 1")
        await test.host.close()
    }

    @Test(arguments: TestHost.threadCounts)
    func `a client that keeps sending after QUIT still reads the reply`(ioThreads: Int) async throws
    {
        let test = try await TestHost(ioThreads: ioThreads)
        let client = try test.client()
        try client.send("PUB notes a\nQUIT\n" + String(repeating: "PING\n", count: 20_000))
        client.endInput()
        #expect(try client.linesToEnd() == ["OK 1", "OK bye"])
        await test.host.close()
    }

    @Test(arguments: TestHost.threadCounts)
    func `many requests in one burst are answered in order`(ioThreads: Int) async throws {
        let test = try await TestHost(ioThreads: ioThreads)
        let clients = try (0..<4).map { _ in try test.client() }
        for (number, client) in clients.enumerated() {
            let burst = (1...500).map { "PUB topic\(number) text \($0)\n" }.joined()
            try client.send(burst + "PING\n")
        }
        for client in clients {
            for sequence in 1...500 { #expect(try client.line() == "OK \(sequence)") }
            #expect(try client.line() == "PONG")
        }
        await test.host.close()
    }

    @Test(arguments: TestHost.threadCounts)
    func `a client over the limit is told why, and a freed slot is reused`(
        ioThreads: Int
    ) async throws {
        let test = try await TestHost(clientsMax: 2, ioThreads: ioThreads)
        let first = try test.client()
        var second: RawClient? = try test.client()
        try second?.send("PING\n")
        #expect(try second?.line() == "PONG")
        let refused = try RawClient(port: test.port)
        #expect(try refused.line()?.hasPrefix("INFO {") == true)
        #expect(try refused.linesToEnd() == ["-ERR 'maximum connections exceeded'"])
        let told = await test.event { $0 != .stopped && "\($0)".contains("too many") }
        #expect(told != nil)

        let closures = try await test.closures()
        try second?.send("QUIT\n")
        second?.endInput()
        #expect(try second?.linesToEnd() == ["OK bye"])
        second = nil
        // The client sees the end of its connection before the host's thread has counted it.
        for await _ in closures { break }
        try first.send("PING\n")
        #expect(try first.line() == "PONG")
        let next = try test.client()
        try next.send("PING\n")
        #expect(try next.line() == "PONG")
        await test.host.close()
    }

    @Test(arguments: TestHost.threadCounts)
    func `a client that resets with much pending output does not affect others`(
        ioThreads: Int
    ) async throws {
        let test = try await TestHost(ioThreads: ioThreads)
        let burst = Array(String(repeating: "PUB x 0\r\n\r\n", count: 40_000).utf8)
        for _ in 0..<30 {
            let client = try test.client()
            try client.send("CONNECT {}\r\n")
            for number in 1...4 { try client.send("SUB x \(number)\r\n") }
            try client.send(burst)
            client.reset()
        }
        let other = try test.client()
        try other.send("PING\n")
        #expect(try other.line() == "PONG")
        await test.host.close()
    }

    @Test func `the error for a port in use names the port and its setting`() async throws {
        let one = try await TestHost()
        let two = try await TestHost()
        let address = ListenAddress(host: "127.0.0.1", port: one.port, purpose: .nodes)
        let error = await #expect(throws: ListenError.self) {
            try await two.host.start(client: address, peer: nil)
        }
        let text = error?.description ?? ""
        #expect(text.contains("Port \(one.port)") && text.contains("in use by another program"))
        #expect(text.contains("`rpc_port`"))
        await one.host.close()
        await two.host.close()
    }

    @Test func `on a full disk pending publishes wait for space, and new ones are refused`()
        async throws
    {
        let test = try await TestHost()
        let client = try test.client()
        try client.send("PUB notes a\n")
        #expect(try client.line() == "OK 1")
        test.disk.fail(with: ENOSPC)
        try client.send("PUB notes b\n")
        let full = await test.event { "\($0)".contains("budget exhausted") }
        #expect(full != nil)
        let other = try test.client()
        try other.send("PUB notes c\n")
        #expect(try other.line()?.hasPrefix("ERR DISK_FULL ") == true)
        test.disk.fail(with: nil)
        #expect(try client.line() == "OK 2")
        await test.host.close()
    }

    @Test(arguments: TestHost.threadCounts)
    func `any other disk error halts the shard with a one-line message`(ioThreads: Int) async throws
    {
        let test = try await TestHost(ioThreads: ioThreads)
        let client = try test.client()
        try client.send("PUB notes a\n")
        #expect(try client.line() == "OK 1")
        test.disk.fail(with: EIO)
        try client.send("PUB notes b\n")
        let event = await test.event { if case .fatal = $0 { true } else { false } }
        guard case .fatal(let reason) = event else {
            Issue.record("the node goes on")
            return
        }
        #expect(reason.contains("Cannot write") && reason.contains("restart the node"))
        #expect(!reason.contains("\n"))
        #expect(test.host.failure?.description == reason)

        // A halted shard answers nothing, even if the disk works again.
        test.disk.fail(with: nil)
        try client.send("PING\n")
        #expect(try await test.host.administer(.confirmState, in: .global) != .done)
        await test.host.close()
        #expect((try? client.line()) == nil)
    }

    @Test func `only the first of several failures is reported`() async throws {
        let test = try await TestHost()
        test.host.fail("first")
        test.host.fail("second")
        test.host.callbacks.stopped()  // Marks the end of the events.
        var reasons: [String] = []
        for await case .fatal(let reason) in test.events.prefix(while: { $0 != .stopped }) {
            reasons.append(reason)
        }
        #expect(reasons == ["first"])
        #expect(test.host.failure?.description == "first")
        await test.host.close()
    }

    @Test(arguments: TestHost.threadCounts)
    func `a client that quits and ends its input gets all of a long reply`(
        ioThreads: Int
    ) async throws {
        let test = try await TestHost(ioThreads: ioThreads)
        let client = try test.client()
        let text = String(repeating: "x", count: 1 << 20)
        for number in 1...7 {
            try client.send("PUB notes \(text)\n")
            #expect(try client.line() == "OK \(number)")
        }
        try client.send("HISTORY notes 1 7\nQUIT\n")
        // Once the reply has begun, the node is closing the connection with most of it unsent.
        try client.waitForInput()
        client.endInput()
        let lines = try client.linesToEnd()
        #expect(lines.count == 2)
        #expect((lines.first?.utf8.count ?? 0) > 7 << 20)
        #expect(lines.last == "OK bye")
        await test.host.close()
    }

    @Test(arguments: TestHost.threadCounts)
    func `a client with many requests does not delay other clients`(ioThreads: Int) async throws {
        let test = try await TestHost(ioThreads: ioThreads)
        let greedy = try test.client()
        try greedy.send("PUB notes a\n")
        #expect(try greedy.line() == "OK 1")
        try greedy.send(String(repeating: "HISTORY notes 1 1\n", count: 50_000))
        let other = try test.client()
        try other.send("PING\n")
        #expect(try other.line() == "PONG")
        let metrics = try await test.host.inspect { $0.metrics() }
        let sent = try #require(metrics.first { $0.name == "wiber_client_bytes_sent_total" }).value
        #expect(sent < 450_000)
        await test.host.close()
    }

    @Test(.timeLimit(.minutes(1)))
    func `a long scan delays no client and no inspection`() async throws {
        let test = try await TestHost(ioThreads: 0)
        let host = test.host
        let (starts, start) = AsyncStream<Void>.makeStream()
        final class Gate: Sendable { let isOpen = Mutex(false) }
        let gate = Gate()
        let begin: @Sendable (NodeScans) -> Scan<String> = { _ in
            start.finish()
            let endless = (0...).lazy.prefix { _ in !gate.isOpen.withLock { $0 } }
            return Scan(endless, into: "done") { _, _ in }
        }
        async let result = host.scan(begin)
        for await _ in starts {}
        defer { gate.isOpen.withLock { $0 = true } }
        let client = try test.client()
        try client.send("PING\n")
        #expect(try client.line() == "PONG")
        try await host.inspect { _ in gate.isOpen.withLock { $0 = true } }
        let value = try await result
        #expect(value == "done")
        await host.close()
    }

    @Test(arguments: TestHost.threadCounts)
    func `a shutdown closes connections without resetting them`(ioThreads: Int) async throws {
        let test = try await TestHost(ioThreads: ioThreads)
        let client = try test.client()
        try client.send("PUB notes a\n")
        #expect(try client.line() == "OK 1")
        test.host.stop()
        let event = await test.event { $0 == .stopped }
        #expect(event == .stopped)
        try client.send("PUB notes b\n")
        await test.host.close()
        #expect(throws: Never.self) { try client.linesToEnd() }
    }
}
