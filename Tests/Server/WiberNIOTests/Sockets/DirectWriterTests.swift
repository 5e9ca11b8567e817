import Glibc
import NIOCore
import NIOPosix
import Testing

@testable import WiberNIO

struct DirectWriterTests {
    /// Runs `body` on the loop of a channel, with the other end of its socket.
    private func withChannel(
        _ body: @escaping @Sendable (any Channel, inout DirectWriter, CInt) -> [Int]
    ) async throws -> [Int]? {
        var ends: [CInt] = [0, 0]
        try #require(socketpair(AF_UNIX, CInt(SOCK_STREAM.rawValue), 0, &ends) == 0)
        let other = ends[1]
        defer { close(other) }
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .withConnectedSocket(ends[0]).get()
        defer { channel.close(promise: nil) }
        return try await channel.eventLoop.submit {
            guard var writer = DirectWriter(channel) else { return nil }
            return body(channel, &writer, other)
        }.get()
    }

    @Test func `does not overtake queued output`() async throws {
        let results = try await withChannel { channel, writer, other in
            var counts = [writer.send([10])]
            channel.write(ByteBuffer(bytes: [20]), promise: nil)
            writer.didQueue()
            counts.append(writer.send([99]))
            channel.flush()
            counts.append(writer.send([30]))
            var bytes = [UInt8](repeating: 0, count: 8)
            let length = read(other, &bytes, 8)
            return counts + bytes.prefix(length).map(Int.init)
        }
        #expect(results == [1, 0, 1, 10, 20, 30])
    }

    @Test func `leaves the rest to the caller when the socket is full`() async throws {
        let bytes = [UInt8](repeating: 1, count: 16 << 20)
        let results = try await withChannel { _, writer, _ in
            [writer.send(bytes), writer.send(bytes)]
        }
        let counts = try #require(results)
        #expect((1..<bytes.count).contains(counts[0]))
        #expect(counts[1] == 0)
    }

    @Test func `writes many arrays in order, and stops when the socket is full`() async throws {
        let short: [[UInt8]] = (0..<150).map { [UInt8($0)] }
        let long = [UInt8](repeating: 1, count: 16 << 20)
        let results = try await withChannel { _, writer, other in
            let count = writer.send(parts: short + [long] + short)
            var bytes = [UInt8](repeating: 0, count: 150)
            let length = recv(other, &bytes, 150, Int32(MSG_WAITALL))
            return [count] + bytes.prefix(length).map(Int.init)
        }
        let numbers = try #require(results)
        #expect((151..<long.count).contains(numbers[0]))
        #expect(numbers.dropFirst().elementsEqual(0..<150))
    }

    @Test func `writes nothing after the channel has closed`() async throws {
        let counts = try await withChannel { channel, writer, _ in
            let first = writer.send([1])
            channel.close(promise: nil)
            return [first, writer.send([2])]
        }
        #expect(counts == [1, 0])
    }
}
