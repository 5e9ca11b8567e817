public import WiberBase

/// The messages that the leader has admitted and not yet finished, and the topic's end after them.
@usableFromInline
struct OpenChunk {
    @usableFromInline private(set) var builder = ChunkBuilder()
    /// The sequence of the next message.
    private(set) var next = Sequence(1)
    /// The latest timestamp that has been assigned.
    @usableFromInline private(set) var time = Timestamp.zero
    /// The total size of the messages' bodies, in bytes.
    private(set) var bodyBytes: UInt64 = 0
    /// The message that rolls up the entire topic, and the size of the bodies before it.
    private(set) var rollup: (sequence: Sequence, bytesBefore: UInt64)?
    /// The ID of the last message, which is unknown once the log has that message.
    private(set) var lastID = LastID()

    @inlinable var isEmpty: Bool { builder.isEmpty }
    var count: Int { builder.count }
    /// The size of the chunk, in bytes.
    var byteCount: Int { builder.byteCount }
    /// The number of removals for which the chunk has space.
    var removalsMax: Int { builder.removalsMax }

    /// The timestamp of the next message, if it arrives at time `wall`.
    func nextTime(at wall: Timestamp) -> Timestamp { max(wall, time.next) }

    /// Whether a body of `length` bytes that arrives at time `wall` fits.
    func fits(length: Int, wall: Timestamp) -> Bool {
        builder.fits(length: length, time: nextTime(at: wall))
    }

    /// Adds a message with the sequence ``next``, and returns the size of its body in bytes.
    mutating func append(
        _ body: MessageBody,
        _ digest: Digest128?,
        _ isOfQueue: Bool,
        time: Timestamp,
        rollsUpAll: Bool
    ) -> Int {
        let length = builder.append(
            body,
            time: time,
            digest: digest,
            form: isOfQueue ? body.jobForm : nil,
            marks: isOfQueue ? JobMarks(of: body) : []
        )
        if rollsUpAll { rollup = (next, bodyBytes) }
        lastID.set(body.id, of: next)
        next = next.next
        self.time = time
        bodyBytes += UInt64(length)
        return length
    }

    /// Adds the messages to a header's statistics, and deletes the earlier ones after a rollup.
    mutating func account(in header: inout ChunkHeader) {
        header.liveMessages &+= UInt64(count)
        header.liveBytes &+= bodyBytes
        guard let (sequence, bytesBefore) = rollup.take() else { return }
        header.firstSequence = sequence
        header.liveMessages = next.rawValue - sequence.rawValue
        header.liveBytes = bodyBytes - bytesBefore
    }

    /// Takes the messages out as a chunk.
    mutating func finish(_ header: ChunkHeader, removals: [Removal]) -> Chunk {
        builder.finish(header, removals: removals)
    }

    /// Discards the messages; ``follow(_:at:)`` must be called next.
    mutating func discard() { builder = ChunkBuilder() }

    /// Continues after the end of the log.
    mutating func follow(_ next: Sequence, at time: Timestamp) {
        (self.next, self.time) = (next, time)
        lastID.forget()
        (bodyBytes, rollup) = (0, nil)
    }
}
