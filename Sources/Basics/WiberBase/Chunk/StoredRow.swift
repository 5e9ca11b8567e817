/// The row of one message in an entry, whose body may be erased or left out.
///
/// A row borrows its chunk's memory, and is valid only during the visit.
public struct StoredRow {
    /// The message's sequence.
    public let sequence: Sequence

    /// The message's timestamp.
    public let time: Timestamp

    /// The message's Lamport value.
    public let lamport: UInt64

    /// The digest by which the message is deduplicated, if it has one.
    public let digest: Digest128?

    /// The row's byte in the column of forms, or 0.
    let formByte: UInt8

    /// The encoded body, unless the chunk lacks it.
    public let body: UnsafeRawBufferPointer?

    /// The form of the message, if it is one in a job queue.
    public var form: JobForm? { JobForm(rawValue: formByte & ~JobMarks.all.rawValue) }

    /// The message, unless the chunk lacks its body.
    public var message: Message? {
        guard let body, let fields = MessageBody.decode(stored: body) else { return nil }
        return Message(
            sequence: sequence,
            time: time,
            lamport: lamport,
            length: body.count,
            body: fields
        )
    }
}

/// Reads chunks of messages and relocations alike, for the callers that need deleted messages too.
extension Chunk {
    /// The sequence at which a reader continues, after it has visited the rows from `first` on.
    public func end(ofRowsFrom first: Sequence) -> Sequence {
        guard let range = Relocation(self)?.range, range.contains(first) else {
            return max(first, header.nextSequence)
        }
        return range.upperBound
    }

    /// Calls `visit` with each row from the sequence `first` on, until it returns `false`.
    ///
    /// A relocation that does not cover `first` yields nothing. A reader that follows the log meets
    /// such entries between the chunks that it wants.
    ///
    /// - Precondition: The chunk was verified, or was built by this process.
    public func forEachStoredRow(
        from first: Sequence = .zero,
        _ visit: (StoredRow) throws -> Bool
    ) rethrows {
        let relocation = Relocation(self)
        guard relocation?.range.contains(first) ?? (header.nextSequence > first) else { return }
        try bytes.withUnsafeBytes { raw in
            var offset = header.bodiesOffset
            for index in 0..<header.rowCount {
                let row = ChunkHeader.size + index * ChunkHeader.rowSize
                let field = raw.loadUnaligned(fromByteOffset: row, as: UInt32.self).littleEndian
                let length = field & ChunkHeader.erasedRow == 0 ? Int(field) : 0
                let body = UnsafeRawBufferPointer(rebasing: raw[offset..<offset + length])
                offset += length
                let delta = raw.loadUnaligned(fromByteOffset: row + 4, as: UInt32.self).littleEndian
                let sequence =
                    relocation?.sequence(ofRow: index)
                    ?? Sequence(header.baseSequence.rawValue &+ UInt64(index))
                guard sequence >= first else { continue }

                let stored = StoredRow(
                    sequence: sequence,
                    time: relocation?.time(ofRow: index)
                        ?? Timestamp(header.baseTime.rawValue &+ UInt64(delta)),
                    lamport: relocation?.lamport(ofRow: index)
                        ?? header.baseLamport &+ UInt64(index),
                    digest: digest(ofRow: index, in: raw),
                    formByte: formByte(ofRow: index),
                    body: length > 0 ? body : nil
                )
                guard try visit(stored) else { return }
            }
        }
    }

    /// Calls `visit` with each row that has a form, and with the size of its body in bytes.
    ///
    /// It needs no bodies, so the replay of a log can use it.
    public func forEachForm(
        _ visit: (Sequence, JobForm, _ length: UInt32, _ isMarked: Bool) -> Void
    ) {
        forEachFormByte { sequence, byte, length in
            guard let form = JobForm(rawValue: byte & ~JobMarks.all.rawValue) else { return }
            visit(sequence, form, length, JobMarks(rawValue: byte).contains(.special))
        }
    }

    /// Calls `visit` with each job whose headers state a ``JobDeadline``, without reading bodies.
    public func forEachStatedDeadline(_ visit: (Sequence) -> Void) {
        forEachFormByte { sequence, byte, _ in
            let isDead: Bool = byte & ~JobMarks.all.rawValue == JobForm.dead.rawValue
            if JobMarks(rawValue: byte).contains(.special), !isDead { visit(sequence) }
        }
    }

    /// Calls `visit` with each job that has a ``WorkflowPlace``, without reading bodies.
    public func forEachWorkflowJob(_ visit: (Sequence) -> Void) {
        forEachFormByte { sequence, byte, _ in
            guard byte != ChunkHeader.copyForm else { return }
            if JobMarks(rawValue: byte).contains(.ofWorkflow) { visit(sequence) }
        }
    }

    /// Calls `visit` with each ``RedrivenCopy`` and its size in bytes, without reading bodies.
    public func forEachRedrivenCopy(_ visit: (Sequence, _ length: UInt32) -> Void) {
        forEachFormByte { sequence, byte, length in
            if byte == ChunkHeader.copyForm { visit(sequence, length) }
        }
    }

    private func forEachFormByte(_ visit: (Sequence, UInt8, _ length: UInt32) -> Void) {
        guard header.hasForms else { return }
        let relocation = Relocation(self)
        for index in 0..<header.rowCount where formByte(ofRow: index) != 0 {
            let row = ChunkHeader.size + index * ChunkHeader.rowSize
            let field = bytes.withUnsafeBytes {
                $0.loadUnaligned(fromByteOffset: row, as: UInt32.self).littleEndian
            }
            let sequence =
                relocation?.sequence(ofRow: index)
                ?? Sequence(header.baseSequence.rawValue &+ UInt64(index))
            visit(sequence, formByte(ofRow: index), field & ~ChunkHeader.erasedRow)
        }
    }

    private func formByte(ofRow index: Int) -> UInt8 {
        header.hasForms ? bytes[header.formsOffset + index] : 0
    }

    private func digest(ofRow index: Int, in raw: UnsafeRawBufferPointer) -> Digest128? {
        guard header.hasDigests else { return nil }
        let offset = header.digestsOffset + index * Digest128.size
        let digest = Digest128(
            high: raw.loadUnaligned(fromByteOffset: offset, as: UInt64.self).littleEndian,
            low: raw.loadUnaligned(fromByteOffset: offset + 8, as: UInt64.self).littleEndian
        )
        return digest == .absent ? nil : digest
    }
}
