import WiberBackup
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberSnapshot

/// Checks properties that must hold for any bytes that a client restores as a snapshot.
///
/// An input that starts with the byte 255 is an S2 stream. Any other is put into one frame with a
/// valid checksum, so that edits reach the formats inside: as a compressed block after the byte 0,
/// and otherwise as it is.
///
/// 1. Nothing traps.
///
/// 2. The topic's leader can decode every block.
///
/// 3. The result does not depend on how the input is split into chunks.
enum SnapshotProbe {
    /// The number of steps after which a highly compressed input is not followed further.
    private static let stepsMax = 64

    static func check(_ bytes: UnsafeRawBufferPointer) {
        let snapshot = bytes.first == 255 ? Array(bytes) : framed(bytes)
        guard let whole = decode(snapshot, chunkSize: max(1, snapshot.count)),
            let pieces = decode(snapshot, chunkSize: 7 + snapshot.count / 16)
        else { return }
        invariant(whole == pieces, "chunks do not change the result")
    }

    private static func framed(_ bytes: UnsafeRawBufferPointer) -> [UInt8] {
        let isCompressed = bytes.first == 0
        let data = UnsafeRawBufferPointer(rebasing: bytes.dropFirst(isCompressed ? 1 : 0))
        var frame = Array([255, 6, 0, 0] + "S2sTwO".utf8)
        frame.appendInteger(
            UInt32(truncatingIfNeeded: data.count + 4) << 8 | (isCompressed ? 0 : 1)
        )
        let sum = CRC32C.checksum(data)
        frame.appendInteger((sum >> 15 | sum << 17) &+ 0xa282_ead8)
        return frame + data
    }

    /// Returns the blocks or the error, or `nil` if there is too much to decode.
    private static func decode(
        _ snapshot: [UInt8],
        chunkSize: Int
    ) -> Result<[[UInt8]], SnapshotError>? {
        var topic = TopicConfiguration(name: "S", replicas: 1)
        topic.allowsTimeToLive = true
        topic.stream.copying.sources = [TopicConfiguration.Origin(name: "O")]
        var decoder = SnapshotDecoder(
            topic: topic,
            state: SnapshotState(),
            limits: SnapshotDecoder.Limits(payload: 1 << 20, consumers: 1 << 20),
            now: Timestamp(1 << 60)
        )
        var (rest, blocks) = (snapshot[...], [[UInt8]]())
        for _ in 0..<Self.stepsMax {
            do {
                switch try decoder.advance() {
                case .working, .queueBlock: continue
                case .needsInput where rest.isEmpty: decoder.endInput()
                case .needsInput:
                    rest.prefix(chunkSize).withUnsafeBytes { decoder.append($0) }
                    rest = rest.dropFirst(chunkSize)
                case .block(let block):
                    invariant((try? check(block: block)) != nil, "the leader can decode a block")
                    blocks.append(block)
                case .done: return .success(blocks)
                }
            } catch {
                return .failure(error)
            }
        }
        return nil
    }

    private static func check(block bytes: [UInt8]) throws {
        let block = try Block.decode(bytes[...])
        switch block.kind {
        case .messages: _ = try MessageBlock(block)
        case .removals: _ = try RemovalBlock(block)
        case .consumers:
            let consumers = try ConsumerBlock(block)
            _ = try consumers.records.withUnsafeBytes {
                try CheckpointPiece($0, nextSequence: consumers.nextSequence)
            }
        case .end, .topic, .contents, .outline, .objects, .users, .userPage, .contentsWithUsers:
            _ = try EndBlock(block)
        }
    }
}
