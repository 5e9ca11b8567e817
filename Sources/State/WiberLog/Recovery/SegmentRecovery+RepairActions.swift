import WiberBase

/// Derives repair actions for damaged headers, footers and missing files.
///
/// A header follows from the previous file, and a footer from the file's chunks.
extension SegmentRecovery {
    /// Reads a file's header, or throws with a repair action derived from the previous file.
    func header(_ file: File, _ reader: inout SegmentReader) throws(LogError) -> SegmentHeader {
        do throws(LogError) {
            return try reader.header()
        } catch {
            // If the block table is unreadable, the header's location is unknown.
            if case .disk = error, reader.isCompressed { throw error }
            guard var header = expectedHeader(file.base, file.name.baseSequence) else {
                guard result.closed.isEmpty, file.base == hard.logStart else { throw error }
                throw error.cured(by: start, path: file.path, offset: 0)
            }
            header.generation = file.name.generation
            header.isCompressed = file.name.isCompressed
            let repairAction =
                reader.repairAction(of: group.group, at: 0, with: header.encode())
                ?? replacement(header)
            throw error.cured(by: repairAction, path: file.path, offset: 0)
        }
    }

    /// The damage if a file is missing before `file`.
    func missingFile(before file: File) -> Damage? {
        let next = result.closed.isEmpty ? hard.logStart : result.last.index.next
        return file.base > next
            ? missingFile(next, what: "a file is missing before \(file.path)") : nil
    }

    /// The damage for a missing file that starts at `base`.
    ///
    /// The repair recreates its header, and its chunks are fetched afterwards.
    func missingFile(_ base: LogIndex, what: String) -> Damage? {
        if result.closed.isEmpty, hard.logStart > LogIndex(1) {
            return Damage(path: directory, offset: 0, what: what, repairAction: start)
        }
        let sequence = result.closed.last?.trailer.nextSequence ?? Sequence(1)
        guard let header = expectedHeader(base, sequence) else { return nil }
        let path = directory + "/" + header.name
        let repairAction = RepairAction.bytes(group.group, offset: 0, header.encode())
        return Damage(path: path, offset: 0, what: what, repairAction: repairAction)
    }

    private var start: RepairAction { .start(group.group, hard.logStart) }

    private func expectedHeader(
        _ base: LogIndex,
        _ sequence: Sequence
    ) -> SegmentHeader? {
        if result.closed.isEmpty {
            guard base == LogIndex(1), sequence == Sequence(1) else { return nil }
            return SegmentHeader(
                group: group.group,
                baseIndex: base,
                baseSequence: sequence,
                previousTerm: .zero,
                previousChecksum: 0
            )
        }
        guard base == result.last.index.next else { return nil }
        return SegmentHeader(
            group: group.group,
            baseIndex: base,
            baseSequence: sequence,
            previousTerm: result.last.term,
            previousChecksum: lastChecksum,
            configuration: result.configuration
        )
    }

    /// Turns the repair of an entry in a compacted file into a replacement of the whole file.
    ///
    /// Another replica's copy of the entry would not fit the file's offsets.
    func replacingFile(_ error: LogError) -> LogError {
        guard case .damaged(var list) = error, case .entry? = list.first?.repairAction,
            let header = compacted[list[0].path]
        else { return error }
        list[0].repairAction = replacement(header)
        return .damaged(list)
    }

    private func replacement(_ header: SegmentHeader) -> RepairAction {
        var header = header
        header.generation = 0
        header.isCompressed = false
        return .file(group.group, path: directory + "/" + header.name, header.encode())
    }

    /// The damage of a closed segment with a bad footer.
    ///
    /// It is the first corrupt chunk if there is one, or else the footer, rebuilt from the chunks.
    func footerDamage(
        _ file: File,
        _ header: SegmentHeader,
        through last: LogIndex,
        _ reader: inout SegmentReader
    ) throws(LogError) -> LogError {
        var segment = ActiveSegment(header, directory: directory)
        var position = ChunkPosition(header, through: last)
        while position.index <= last {
            let chunk = try reader.verify(position, of: group.group, withBodies: true)
            segment.add(chunk, sparseInterval: sparseInterval)
            position = position.after(chunk)
        }
        var damage = Damage(path: file.path, offset: segment.end, what: "the footer is damaged")
        if let (bytes, trailer) = segment.footer() {
            // Repair can truncate an uncompressed file after the footer, but not a compressed one.
            let isFitting = !reader.isCompressed || trailer.fileSize >= reader.size
            let repairAction =
                isFitting ? reader.repairAction(of: group.group, at: segment.end, with: bytes) : nil
            damage.repairAction = repairAction ?? replacement(header)
        }
        return .damaged([damage])
    }
}
