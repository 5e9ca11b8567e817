package import WiberBase
package import WiberRaft

/// A step of a group's Raft core, for who wants to see each of them.
package struct RaftStep {
    /// Whose.
    package let group: GroupID
    /// One more than that of the step before, unless the core is another one since.
    package let count: UInt64
    /// What happened.
    package let input: Input
    /// What followed.
    package let effects: [Effect]
    /// The core before it.
    package let before: Raft
    /// The core after it.
    package let after: Raft
}

extension EntryKind {
    /// What the core must know about a chunk.
    package init(_ chunk: Chunk) {
        switch chunk.header.kind {
        case .messages, .meta, .trim, .time: self = .normal
        case .noOp: self = .noOp
        case .configuration:
            let decoded = chunk.bytes.withUnsafeBytes { bytes -> Configuration? in
                var reader = ByteReader(bytes, at: ChunkHeader.size)
                return try? Configuration.decode(&reader)
            }
            self = decoded.map { .configuration($0) } ?? .normal
        }
    }
}
