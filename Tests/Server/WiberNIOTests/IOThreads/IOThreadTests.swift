import Dispatch
import NIOCore
import Testing
import WiberNode
import WiberShardContext

@testable import WiberNIO

@Suite("I/O threads", .serialized, .timeLimit(.minutes(5)))
struct IOThreadTests {
    @Test func `half of the cores get a thread, from four cores on`() {
        #expect([1, 3, 4, 7, 16, 96].map(IOThreadCount.automatic) == [0, 0, 2, 3, 8, 8])
    }

    @Test func `a request and its reply never pause a connection`() {
        var (window, share) = (InputWindow(), InputWindow.Share())
        for _ in 0..<10_000 {
            let mayRead = window.post(1_000, from: &share)
            #expect(mayRead)
            window.release(through: window.position)
        }
    }

    @Test func `a connection pauses until the shard has taken its large read`() {
        var (window, large, small) = (InputWindow(), InputWindow.Share(), InputWindow.Share())
        let mayRead = [window.post(100, from: &small), window.post(64 << 10, from: &large)]
        #expect(mayRead == [true, false])
        window.release(through: window.position - 1)
        #expect(!window.mayResume(large))
        window.release(through: window.position)
        #expect(window.mayResume(large))
    }

    @Test func `little input follows a login before the shard can pause its connection`() {
        var (window, share) = (InputWindow(), InputWindow.Share())
        let early = [window.post(1_024, from: &share), window.post(4_096, from: &share)]
        #expect(early == [true, false])
        _ = window.post(InputWindow.start.length, from: &share)
        window.release(through: window.position)
        let later = [window.post(1_024, from: &share), window.post(4_096, from: &share)]
        #expect(later == [true, true])
    }

    @Test func `input waits once for a full window, even if another is full by then`() async throws
    {
        let test = try await TestHost(ioThreads: 2)
        let clients = try (0..<2).map { _ in try subscriber(of: test) }
        let isTaken = try await test.host.loop.submit { () -> [Bool] in
            guard let io = test.host.io else { return [] }
            let ids = io.threads.compactMap { thread in
                io.clients.first { $0.value.channel.eventLoop === thread.sockets.loop }?.key
            }
            let length = OutputWindow.standardLimit
            func fill(_ index: Int) {
                _ = io.forward(.write(ids[index], [UInt8](repeating: 10, count: length)))
            }
            func take() -> Bool {
                let before = Self.receivedBytes(in: test.host.core)
                io.takeInput(for: test.host)
                return Self.receivedBytes(in: test.host.core) > before
            }
            fill(0)
            _ = io.enqueue(
                InputBatch(events: [.bytes(ids[1], Array("PONG\r\n".utf8))]),
                fromThread: 1
            )
            let whileFull = take()
            fill(1)
            _ = io.enqueue(InputBatch(written: OutputWindow.cost(ofWrite: length)), fromThread: 0)
            return [whileFull, take()]
        }.get()
        #expect(isTaken == [false, true])
        await test.host.close(drainTime: .zero)
        withExtendedLifetime(clients) {}
    }

    @Test func `a full window pauses every connection, until half of it is free`() {
        var (window, first) = (InputWindow(), InputWindow.Share())
        _ = window.post(100, from: &first)
        let afterFirst = window.position
        while !window.isFull {
            var share = InputWindow.Share()
            let mayRead = window.post(1_000, from: &share)
            #expect(mayRead != window.isFull)
        }
        window.release(through: afterFirst)
        #expect(!window.mayResume(first))
        window.release(through: window.position - UInt64(InputWindow.limit / 2))
        #expect(window.mayResume(first))
    }

    @Test func `messages between clients of different threads keep their order`() async throws {
        let test = try await TestHost(ioThreads: 3)
        let clients = try (0..<6).map { _ in try subscriber(of: test) }
        let padding = String(repeating: "x", count: 200)
        for (number, client) in clients.enumerated() {
            let lines = (1_000..<1_500).map { "PUB x 206\r\n\(number) \($0)\(padding)\r\n" }
            try client.send(lines.joined())
        }
        for client in clients {
            var next = [Int](repeating: 1_000, count: clients.count)
            for _ in 0..<500 * clients.count {
                let words = try nextPayload(of: client).prefix(6).split(separator: " ")
                let sender = try #require(Int(words[0]))
                #expect(Int(words[1]) == next[sender])
                next[sender] += 1
            }
        }
        await test.host.close()
    }

    @Test func `a publisher waits for a subscriber's thread, and nothing is lost`() async throws {
        let test = try await TestHost(ioThreads: 2)
        let reader = try subscriber(of: test)
        let writer = try test.client()
        try writer.send("CONNECT {\"verbose\":false}\r\nPING\r\n")
        #expect(try writer.line() == "PONG")
        // Connections go to the threads in turn, so only the reader's thread is blocked.
        let release = DispatchSemaphore(value: 0)
        let loop = try await test.host.loop.submit {
            test.host.io?.clients.min { $0.key.rawValue < $1.key.rawValue }?.value.channel.eventLoop
        }.get()
        try #require(loop).execute { release.wait() }

        let payload = String(repeating: "x", count: 10_000)
        let message = Array("PUB x 10000\r\n\(payload)\r\n".utf8)
        var count = 0
        while try await !test.host.loop.submit({ test.host.io?.isBehind == true }).get() {
            try writer.send(message)
            count += 1
        }
        let before = try await receivedBytes(of: test)
        #expect(before < OutputWindow.standardLimit + (1 << 20))
        try writer.send(message)
        #expect(try await receivedBytes(of: test) == before)

        release.signal()
        for _ in 0...count { #expect(try nextPayload(of: reader) == payload) }
        await test.host.close()
    }

    private func subscriber(of test: TestHost) throws -> RawClient {
        let client = try test.client()
        try client.send("CONNECT {\"verbose\":false}\r\nSUB x 1\r\nPING\r\n")
        #expect(try client.line() == "PONG")
        return client
    }

    private func nextPayload(of client: RawClient) throws -> String {
        while let line = try client.line(), !line.hasPrefix("MSG ") {}
        return try #require(try client.line())
    }

    private func receivedBytes(of test: TestHost) async throws -> Int {
        try await test.host.inspect(Self.receivedBytes)
    }

    @Sendable private static func receivedBytes(in core: ShardCore) -> Int {
        Int(core.metrics().first { $0.name == "wiber_client_bytes_received_total" }?.value ?? 0)
    }
}
