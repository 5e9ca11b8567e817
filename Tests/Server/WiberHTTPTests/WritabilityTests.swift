import NIOCore
import NIOEmbedded
import Testing

@testable import WiberHTTP

@Suite("A response that waits for a full socket", .timeLimit(.minutes(1)))
struct WritabilityTests {
    private let channel = NIOAsyncTestingChannel()
    /// Waits, and returns whether the channel was writable or closed afterwards.
    private let waiter: Task<Bool, any Error>

    init() async throws {
        let connection = HTTPConnection(channel)
        try await channel.eventLoop.submit { [channel] in
            let handler = HTTPConnections.Handler(HTTPConnections { 1 }, connection)
            try channel.pipeline.syncOperations.addHandler(handler)
        }.get()
        try await channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 1))
        channel.isWritable = false
        waiter = Task { [channel] in
            try await connection.waitUntilWritable()
            return channel.isWritable || !channel.isActive
        }
        // These events must not end the wait, and give the task time to begin it.
        for _ in 0..<20 { try await set(isWritable: false) }
        for _ in 0..<20 { try await channel.eventLoop.submit {}.get() }
    }

    private func set(isWritable: Bool) async throws {
        try await channel.eventLoop.submit { [channel] in
            channel.isWritable = isWritable
            channel.pipeline.fireChannelWritabilityChanged()
        }.get()
    }

    /// The waiter's result, which the time limit can interrupt.
    private func result() async throws -> Bool {
        try await withTaskCancellationHandler {
            try await waiter.value
        } onCancel: {
            waiter.cancel()
        }
    }

    @Test func `the wait ends when the socket becomes writable`() async throws {
        try await set(isWritable: true)
        #expect(try await result())
    }

    @Test func `the wait ends when the connection closes`() async throws {
        try await channel.close()
        #expect(try await result())
    }

    @Test func `the wait ends when the server shuts down`() async {
        waiter.cancel()
        await #expect(throws: CancellationError.self) { try await result() }
    }
}
