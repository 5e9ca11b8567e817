package import WiberBase
package import WiberRaft

extension EntryKind {
    /// Classifies a chunk for Raft.
    ///
    /// A configuration that cannot be decoded counts as a normal entry.
    package init(_ chunk: Chunk) {
        switch chunk.header.kind {
        case .messages, .meta, .trim, .time, .state, .relocation, .checkpoint, .archive:
            self = .normal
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
