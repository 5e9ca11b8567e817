import NIOCore
import NIOPosix
import Testing
import WiberAuth
import WiberCredentials
import WiberShardContext

@testable import WiberNIO

@Suite("WebSocket frames (RFC 6455 §5, RFC 7692 §7)")
struct WebSocketReaderTests {
    private struct Result: Equatable {
        var payload: [UInt8] = []
        var controls: [WebSocketReader.Step] = []
    }

    /// "Hello" in one compressed block (RFC 7692 §7.2.3.1).
    private static let hello: [UInt8] = [0xf2, 0x48, 0xcd, 0xc9, 0xc9, 0x07, 0x00]

    private static func frame(_ first: UInt8, _ payload: [UInt8] = []) -> [UInt8] {
        var buffer = ByteBuffer(bytes: [first])
        switch payload.count {
        case ..<126: buffer.writeInteger(0x80 | UInt8(payload.count))
        case ..<65_536: buffer.writeMultipleIntegers(UInt8(0xfe), UInt16(payload.count))
        case _: buffer.writeMultipleIntegers(UInt8(0xff), UInt64(payload.count))
        }
        let mask: [UInt8] = [0x37, 0xfa, 0x21, 0x3d]
        return Array(buffer.readableBytesView) + mask
            + payload.enumerated().map { $1 ^ mask[$0 % 4] }
    }

    /// Feeds the bytes in pieces of `size`.
    private func read(_ bytes: [UInt8], by size: Int = .max) throws -> Result {
        var reader = WebSocketReader(allowsCompression: true)
        var (input, output, result) = (ByteBuffer(), ByteBuffer(), Result())
        for start in stride(from: 0, to: bytes.count, by: size) {
            input.writeBytes(bytes[start...].prefix(size))
            while case let step = try reader.step(&input, into: &output), step != .needsInput {
                #expect(output.readableBytes <= WebSocketReader.outputMax)
                result.payload += output.readableBytesView
                output.clear()
                if case .advanced = step { continue }
                result.controls.append(step)
            }
        }
        return result
    }

    @Test(arguments: [1, 3, 13, 1_000, .max])
    func `the payload does not depend on how the input is cut`(size: Int) throws {
        let long = (0..<(size > 13 ? 70_001 : 301)).map { UInt8($0 % 251) }
        let frames = [
            Self.frame(0x01, [1, 2, 3]), Self.frame(0x89, [9]), Self.frame(0x80, long),
            Self.frame(0x82), Self.frame(0x8a), Self.frame(0x42, Array(Self.hello[..<3])),
            Self.frame(0x80, Array(Self.hello[3...])),
            // A block that is marked as final (RFC 7692 §7.2.3.4).
            Self.frame(0xc1, [0xf3] + Self.hello.dropFirst() + [0x00]),
            Self.frame(0x88, [0x03, 0xe8]),
        ]
        let expected = Result(
            payload: [1, 2, 3] + long + "HelloHello".utf8,
            controls: [.ping(ByteBuffer(bytes: [9])), .close(status: 1_000)]
        )
        #expect(try read(frames.flatMap { $0 }, by: size) == expected)
    }

    @Test func `a payload is passed on before its frame is complete`() throws {
        let header: [UInt8] = [
            0x82, 0xff, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0,
        ]
        #expect(try read(header + [7, 8]).payload == [7, 8])
    }

    @Test(arguments: [65_535, 65_536, 65_537, 131_072])
    func `a compressed message expands in bounded pieces`(count: Int) async throws {
        let loop = MultiThreadedEventLoopGroup.singleton.any()
        let message = [UInt8](repeating: 7, count: count)
        let compressed = try await loop.submit {
            WebSocketPort(WebSocketSettings(), [], TLSContexts(), loop: loop) { _ in }
                .compress(ByteBuffer(bytes: message))
        }.get()
        let frame = Self.frame(0xc2, Array(try #require(compressed).readableBytesView))
        #expect(try read(frame + frame).payload == message + message)
    }

    @Test func `a violation of the protocol is named`() {
        let cases: [([UInt8], WebSocketReader.Violation)] = [
            ([0x82, 0x00], .unmasked), (Self.frame(0x83), .reserved), (Self.frame(0xa2), .reserved),
            (Self.frame(0xc9), .reserved), (Self.frame(0x02) + Self.frame(0xc0), .reserved),
            (Self.frame(0x09), .control), (Self.frame(0x88, [3]), .control),
            (Self.frame(0x88, [0x03, 0xed]), .control),
            (Self.frame(0x89, [UInt8](repeating: 0, count: 126)), .control),
            (Self.frame(0x80), .fragments), (Self.frame(0x02) + Self.frame(0x82), .fragments),
            ([0x82] + [UInt8](repeating: 0xff, count: 13), .length),
            (Self.frame(0xc2, [0xff, 0xff]), .compression),
        ]
        for (bytes, violation) in cases { #expect(throws: violation) { try read(bytes) } }
    }

    @Test func `no flipped bit traps or loops`() {
        let bytes = Self.frame(0x42, Self.hello) + Self.frame(0x89, [1]) + Self.frame(0x80, [0])
        for bit in 0..<bytes.count * 8 {
            var damaged = bytes
            damaged[bit / 8] ^= 1 << (bit % 8)
            _ = try? read(damaged, by: 5)
        }
    }
}
