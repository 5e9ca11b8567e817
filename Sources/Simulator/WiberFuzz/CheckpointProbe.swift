import WiberBase
import WiberTopic

/// Checks properties that must hold for any bytes that a disk gives as a topic's checkpoint.
///
/// 1. Nothing traps.
///
/// 2. A decoded checkpoint has an encoding of the promised size, which survives a round trip.
enum CheckpointProbe {
    /// The start of the inputs that are checkpoints.
    static let prefix = Array("$CP.".utf8)

    static func check(_ bytes: UnsafeRawBufferPointer) {
        guard let checkpoint = try? TopicCheckpoint(decoding: bytes) else { return }
        let encoded = checkpoint.encoded
        invariant(encoded.count <= checkpoint.byteCountMax, "a checkpoint has its promised size")
        let again = encoded.withUnsafeBytes { try? TopicCheckpoint(decoding: $0) }
        invariant(again?.encoded == encoded, "a checkpoint survives a round trip")
        var topic = TopicState(configuration: TopicConfiguration(name: "t", replicas: 1))
        checkpoint.restore(&topic, at: LogIndex(1), start: LogIndex(1))
        let first = topic.firstKept(from: Sequence(1))
        invariant(!topic.isRemoved(first), "the first retained message is not deleted")
        _ = topic.relocations.place(of: first)
    }
}
