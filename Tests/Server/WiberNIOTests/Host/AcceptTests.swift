import Dispatch
import NIOCore
import NIOPosix
import Testing

@testable import WiberNIO

@Suite("Accepting connections", .timeLimit(.minutes(5)))
struct AcceptTests {
    @Test func `waiting clients are accepted within a few iterations of the loop`() async throws {
        let count = FileLimit.raise().accepted
        let host = try await TestHost()
        let (loop, shard) = (host.host.loop, host.host)
        // This listener accepts one connection in each iteration, and so counts the iterations.
        let (counts, report) = AsyncStream.makeStream(of: Int.self)
        let counter = try await ServerBootstrap(group: loop)
            .serverChannelOption(.maxMessagesPerRead, value: 1)
            .childChannelInitializer { channel in
                report.yield(shard.sockets.connections.count)
                return channel.eventLoop.makeSucceededVoidFuture()
            }
            .bind(host: "127.0.0.1", port: 0).get()
        let counterPort = try #require(counter.localAddress?.port)

        let clients = try whilePaused(loop) {
            try (0..<count).map { _ in try RawClient(port: host.port) }
                + (0..<3).map { _ in try RawClient(port: counterPort) }
        }
        #expect(await counts.dropFirst(2).first { _ in true } == count)
        withExtendedLifetime(clients) {}
        try await counter.close()
        await shard.close()
    }

    private func whilePaused<Value>(
        _ loop: any EventLoop,
        do work: () throws -> Value
    ) rethrows
        -> Value
    {
        let (paused, resumed) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
        loop.execute {
            paused.signal()
            resumed.wait()
        }
        paused.wait()
        defer { resumed.signal() }
        return try work()
    }
}
