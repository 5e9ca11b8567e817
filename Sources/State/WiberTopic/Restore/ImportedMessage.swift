public import WiberBase

/// A message from a backup, with its original sequence and timestamp.
public struct ImportedMessage: Equatable, Sendable {
    /// The end of the sequences and timestamps that the format of an import can hold.
    ///
    /// It is far above those that a user may choose, so a topic cannot grow out of its backups.
    public static let numberEnd: UInt64 = 3 << 61

    /// The original sequence.
    public var sequence: Sequence
    /// The original timestamp.
    public var time: Timestamp
    /// The original Lamport value.
    public var lamport: UInt64
    /// An encoded ``MessageBody``.
    public var body: ArraySlice<UInt8>

    /// Creates a message without validating its body.
    public init(sequence: Sequence, time: Timestamp, lamport: UInt64, body: ArraySlice<UInt8>) {
        self.sequence = sequence
        self.time = time
        self.lamport = lamport
        self.body = body
    }

    /// Whether the message is deleted, and the body has only its ID.
    public var isRemnant: Bool {
        body.last == .max
            && body.withUnsafeBytes { (try? MessageBody.decode($0))?.isRemnant == true }
    }
}

/// The reason why a restore cannot import a message.
public enum ImportError: Error, Equatable, Sendable {
    /// The topic is not being restored.
    case notRestoring
    /// The sequence or timestamp does not follow that of the previous message.
    case outOfOrder(Sequence)
    /// The body is malformed or too long for a chunk, or the timestamp is out of range.
    case badBody(Sequence)
    /// Tracking the gap before this sequence would exceed ``TopicState/importedRemovalBytesMax``.
    case tooMuchGone(before: Sequence)
}
