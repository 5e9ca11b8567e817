public import WiberBase

/// The facts about a topic's last message that outlive its entry
/// (docs/design/deduplication.md#stored-digests).
///
/// Each ``TrimAnnouncement`` repeats them. A segment is deleted only after a later announcement, so
/// every log has either the message's entry or these facts.
///
///     byte  size  field
///     0     8     sequence
///     8     8     time
///     16    16    digest    zeros if there is none
public struct LastMessage: Equatable, Sendable {
    private static let noDigest = Digest128(high: 0, low: 0)

    /// The message's sequence.
    public let sequence: Sequence
    /// The message's timestamp.
    public let time: Timestamp
    /// The digest by which the message is deduplicated, if it has one.
    public let digest: Digest128?

    /// Describes a message.
    public init(sequence: Sequence, time: Timestamp, digest: Digest128? = nil) {
        self.sequence = sequence
        self.time = time
        self.digest = digest == Self.noDigest ? nil : digest
    }

    /// Describes the last message of a chunk in constant time, or fails if it has no messages.
    public init?(of chunk: Chunk) {
        let header = chunk.header
        guard header.count > 0 else { return nil }
        let digest = chunk.bytes.withUnsafeBytes { bytes -> Digest128? in
            guard header.hasDigests else { return nil }
            var reader = ByteReader(bytes, at: header.bodiesOffset - Digest128.size)
            return try? Digest128(high: reader.integer(), low: reader.integer())
        }
        self.init(sequence: header.nextSequence.previous, time: chunk.lastTime, digest: digest)
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        self.init(
            sequence: try reader.identifier(),
            time: try reader.identifier(),
            digest: Digest128(high: try reader.integer(), low: try reader.integer())
        )
    }

    func encode(into bytes: inout [UInt8]) {
        let digest = digest ?? Self.noDigest
        for field in [sequence.rawValue, time.rawValue, digest.high, digest.low] {
            bytes.appendInteger(field)
        }
    }
}
