public import WiberBase

/// The ID of a topic's last message.
///
/// Chunk headers do not carry this ID. A replica whose replay started after the last message must
/// read that message's chunk to learn it.
struct LastID {
    /// The sequence of the message that the ID belongs to.
    private(set) var sequence = Sequence.zero
    private var bytes: [UInt8] = []
    /// Whether the message has an ID.
    private var hasID = false

    func `is`(_ other: [UInt8]) -> Bool { hasID && bytes == other }

    mutating func set(_ id: UnsafeRawBufferPointer?, of sequence: Sequence) {
        self.sequence = sequence
        hasID = id != nil
        bytes.removeAll(keepingCapacity: true)
        if let id { bytes.appendBytes(id) }
    }

    var text: String { String(decoding: bytes, as: UTF8.self) }

    /// Marks the ID as unknown.
    mutating func forget() { sequence = Sequence(.max) }
}

extension Chunk {
    /// Calls `visit` with the last message's ID, and decodes nothing if the chunk has no IDs.
    func withLastID(_ visit: (UnsafeRawBufferPointer?) -> Void) {
        guard header.kind == .messages, header.hasIDs, header.count > 0 else { return visit(nil) }
        bytes.withUnsafeBytes { raw in
            let row = ChunkHeader.size + (Int(header.count) - 1) * ChunkHeader.rowSize
            var table = ByteReader(raw, at: row)
            // The last body ends at the end of the chunk.
            guard let length = try? table.integer(UInt32.self), length <= raw.count else {
                return visit(nil)
            }
            let body = UnsafeRawBufferPointer(rebasing: raw[(raw.count - Int(length))...])
            visit((try? MessageBody.decode(body))?.id)
        }
    }
}

extension TopicState {
    /// The ID of the last message in the open chunk, or else in the log.
    var newestID: LastID {
        openChunk.lastID.sequence == openChunk.next.previous ? openChunk.lastID : tailID
    }

    /// Whether the ID of the last message, including the open chunk, is known.
    public var knowsLastID: Bool { newestID.sequence == openChunk.next.previous }

    /// The ID of the last message, including the open chunk; empty if it has none.
    public var lastID: String { newestID.text }

    /// Learns the last message's ID from the chunk that contains the message.
    ///
    /// - Parameter chunk: That chunk, or `nil` if the log no longer has it. The message then counts
    ///   as having no ID.
    public mutating func findLastID(in chunk: Chunk?) {
        let last = tail.nextSequence.previous
        guard !knowsLastID, openChunk.isEmpty else { return }
        if let chunk {
            guard chunk.header.count > 0, chunk.header.nextSequence == tail.nextSequence else {
                return
            }
            chunk.withLastID { tailID.set($0, of: last) }
        } else {
            tailID.set(nil, of: last)
        }
    }

    /// Updates the last ID for a chunk that was appended to the log.
    mutating func followLastID(_ chunk: Chunk) {
        guard chunk.header.kind == .messages, chunk.header.count > 0 else { return }
        let last = chunk.header.nextSequence.previous
        chunk.withLastID { tailID.set($0, of: last) }
    }

    /// Updates the last ID after a truncation that left `last` as the final chunk, if any.
    mutating func truncateLastID(_ last: Chunk?) {
        if let last {
            tailID.forget()
            followLastID(last)
        } else {
            tailID = LastID()
        }
    }
}
