import WiberBase
import WiberPeerProtocol

/// Checks properties that must hold for any bytes on a peer link.
///
/// An input is a frame's kind followed by its body. The probe adds a header with valid checksums,
/// which a fuzzer would never find. It also reads the input as it is.
///
/// 1. Nothing traps.
///
/// 2. The result does not depend on how the stream is split.
///
/// 3. A decoded frame can be encoded, and then decodes as a frame with the same encoding.
public enum PeerFrameProbe {
    /// Traps if a property fails.
    public static func check(_ bytes: UnsafeRawBufferPointer) {
        check(stream: Array(bytes))
        guard let kind = bytes.first else { return }
        check(stream: FrameWriter.frame(kind: kind, body: Array(bytes.dropFirst().prefix(1 << 20))))
    }

    private static func check(stream: [UInt8]) {
        let whole = read(stream, pieceLength: max(1, stream.count))
        let pieces = read(stream, pieceLength: 7 + stream.count / 4)
        invariant(whole.frames == pieces.frames, "splitting changes no frame")
        invariant(whole.damage == pieces.damage, "splitting changes no error")
        for frame in whole.frames {
            checkRoundTrip(frame)
            readMessages(in: frame)
        }
    }

    private static func checkRoundTrip(_ frame: Frame) {
        let encoded = encode(frame)
        let again = read(encoded, pieceLength: encoded.count)
        guard again.frames.map(encode) != [encoded] else { return }
        // Decoding replaces invalid UTF-8, which can make a text longer than its limit.
        invariant(encoded.firstRange(of: Array("\u{FFFD}".utf8)) != nil, "a frame round-trips")
    }

    /// Decodes the messages that a frame carries as plain bytes.
    private static func readMessages(in frame: Frame) {
        if case .routed(let messages) = frame {
            messages.withUnsafeBytes { bytes in
                var reader = ByteReader(bytes)
                while (try? RoutedMessage.decode(&reader)) != nil {}
            }
        } else if case .originReply(let reply) = frame {
            reply.messages.withUnsafeBytes { bytes in
                var reader = ByteReader(bytes)
                while (try? OriginReply.message(&reader)) != nil {}
            }
        } else if case .repairReply(let reply) = frame {
            _ = reply.start
            _ = reply.chunks.withUnsafeBytes { try? Chunk.decode($0, at: 0) }
        }
    }

    private static func encode(_ frame: Frame) -> [UInt8] {
        var bytes: [UInt8] = []
        FrameWriter.write(frame, sequence: 0, into: &bytes)
        return bytes
    }

    private static func read(
        _ stream: [UInt8],
        pieceLength: Int
    ) -> (frames: [Frame], damage: CodecError?) {
        var reader = FrameReader()
        var frames: [Frame] = []
        for start in stride(from: 0, to: stream.count, by: pieceLength) {
            let piece = stream[start...].prefix(pieceLength)
            _ = piece.withUnsafeBytes { reader.read($0, into: &frames) }
        }
        return (frames, reader.damage)
    }
}
