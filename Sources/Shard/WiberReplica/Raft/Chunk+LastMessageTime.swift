import WiberBase

extension Chunk {
    /// The timestamp in the last row of the message table, or `nil` if there are no messages.
    var lastMessageTime: Timestamp? {
        guard header.count > 0 else { return nil }
        let row = ChunkHeader.size + (Int(header.count) - 1) * ChunkHeader.rowSize
        let delta = bytes.withUnsafeBytes { bytes -> UInt32 in
            var reader = ByteReader(bytes, at: row + 4)
            return (try? reader.integer(UInt32.self)) ?? 0
        }
        return Timestamp(header.baseTime.rawValue &+ UInt64(delta))
    }
}
