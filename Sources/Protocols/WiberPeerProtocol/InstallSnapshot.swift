public import WiberBase

/// Gives a follower the start of the leader's log when the follower's log ends before it (Raft §7).
///
/// Retention has deleted all earlier messages, so the snapshot carries no other state.
public struct InstallSnapshot: Sendable, Equatable {
    /// The maximum size of the first chunk, in bytes.
    public static let bytesMax = ChunkHeader.lengthMax

    /// The Raft group.
    public var group: GroupID
    /// The leader's term.
    public var term: Term
    /// The term of the entry before ``first``.
    public var previousTerm: Term
    /// The first chunk of the leader's log.
    public var first: [UInt8]
    /// The last configuration chunk before ``first``; empty if there is none.
    public var configuration: [UInt8]

    /// Creates a snapshot.
    public init(
        group: GroupID,
        term: Term,
        previousTerm: Term,
        first: [UInt8],
        configuration: [UInt8]
    ) {
        self.group = group
        self.term = term
        self.previousTerm = previousTerm
        self.first = first
        self.configuration = configuration
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> InstallSnapshot {
        InstallSnapshot(
            group: try reader.identifier(),
            term: try reader.identifier(),
            previousTerm: try reader.identifier(),
            first: try reader.blob(limit: bytesMax),
            configuration: try reader.blob(limit: 1 << 20)
        )
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(group.rawValue)
        bytes.appendInteger(term.rawValue)
        bytes.appendInteger(previousTerm.rawValue)
        bytes.appendBlob(first)
        bytes.appendBlob(configuration)
    }
}
