public import WiberBase

extension MetaCommand {
    /// Decodes an entry of the meta log; `nil` if it is not a command that this version knows.
    public init?(_ chunk: Chunk) {
        guard chunk.header.kind == .meta else { return nil }
        let command = chunk.bytes.withUnsafeBytes { bytes -> MetaCommand? in
            var reader = ByteReader(bytes, at: ChunkHeader.size)
            return try? MetaCommand.decode(&reader)
        }
        guard let command else { return nil }
        self = command
    }
}
