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

    /// Returns whether an entry of the meta log cannot be decoded because of ``oldArchiveError``.
    public static func hasOldArchive(_ chunk: Chunk) -> Bool {
        chunk.bytes.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes, at: ChunkHeader.size)
            do throws(CodecError) {
                if chunk.header.kind == .checkpoint {
                    _ = try CheckpointPiece.decode(&reader)
                } else {
                    _ = try decode(&reader)
                }
                return false
            } catch {
                return error == oldArchiveError
            }
        }
    }
}
