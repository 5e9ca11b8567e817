import WiberBase

/// Why one copy of a record has to be written again.
enum RecordRepair: Equatable {
    /// The copy is intact but older, because the process ended between the two writes.
    case older
    /// The copy is torn or corrupt.
    case damaged
}

/// The combined state of a record's two copies.
enum RecordPair<Record: TwoCopyRecord>: Equatable {
    /// Neither copy was ever written.
    case absent
    /// One copy is bad and the other was never written, so the record never existed.
    ///
    /// Either its first write was torn, or an unused slot is corrupt.
    case torn
    /// The first copy is intact, and the second was never written.
    case firstOnly(Record)
    /// The record is usable.
    ///
    /// The other copy must be written again unless `repair` is `nil`.
    case good(Record, repair: RecordRepair?)
    /// Neither copy can be used, though both were written.
    case damaged

    private enum Copy {
        case zero
        case bad
        case good(Record)
    }

    /// Reads both copies of record `number` from the contents of the file.
    ///
    /// A copy that fails `belongs` comes from a misdirected write, and counts as bad.
    init(_ file: [UInt8], number: Int, where belongs: (Record) -> Bool = { _ in true }) {
        let first = Self.copy(file, Record.offset(of: number, .first), belongs)
        let second = Self.copy(file, Record.offset(of: number, .second), belongs)
        switch (first, second) {
        case (.good(let one), .good(let two)):
            if one == two {
                self = .good(one, repair: nil)
            } else if one.generation == two.generation {
                self = .damaged
            } else {
                self = .good(one.generation > two.generation ? one : two, repair: .older)
            }
        case (.good(let one), .zero): self = .firstOnly(one)
        case (.good(let one), .bad), (.zero, .good(let one)), (.bad, .good(let one)):
            self = .good(one, repair: .damaged)
        case (.zero, .zero): self = .absent
        case (.bad, .zero), (.zero, .bad): self = .torn
        case (.bad, .bad): self = .damaged
        }
    }

    /// One copy of record `number`, or `nil` if it is not intact.
    static func record(_ file: [UInt8], number: Int, _ which: RecordCopy) -> Record? {
        let found = copy(file, Record.offset(of: number, which)) { _ in true }
        if case .good(let record) = found { return record }
        return nil
    }

    private static func copy(_ file: [UInt8], _ offset: Int, _ belongs: (Record) -> Bool) -> Copy {
        let end = min(file.count, offset + Record.recordSize)
        guard offset < end else { return .zero }
        return file.withUnsafeBytes { bytes in
            let slot = UnsafeRawBufferPointer(rebasing: bytes[offset..<end])
            if slot.isZero { return .zero }
            guard let record = try? Record.decode(slot), belongs(record) else { return .bad }
            return .good(record)
        }
    }
}

extension TwoCopyRecord {
    /// Writes one copy of each record, and makes them durable.
    static func steps(
        _ records: [(number: Int, record: Self)],
        _ copy: RecordCopy,
        path: String
    ) -> [DiskStep] {
        guard !records.isEmpty else { return [] }
        var steps: [DiskStep] = records.map { number, record in
            .write(path: path, offset: offset(of: number, copy), bytes: record.encode())
        }
        steps.append(.sync(path: path))
        return steps
    }

    /// Rewrites both copies at startup, whatever their state.
    ///
    /// The bytes that were read may exist only in the page cache, or differ from the disk after a
    /// failed sync. The file is therefore synced first. The copy that was not used is written next,
    /// and the used one last. At every moment, one copy on disk is intact and no older than the
    /// record that was read.
    static func refreshSteps(
        _ records: [(number: Int, record: Self)],
        in file: [UInt8],
        path: String
    ) -> [DiskStep] {
        var steps: [DiskStep] = [.sync(path: path)]
        for isRead in [false, true] {
            for (number, record) in records {
                let bytes = record.encode()
                let first = offset(of: number, .first)
                let isFirstRead =
                    file.count >= first + recordSize
                    && Array(file[first..<first + recordSize]) == bytes
                let copy: RecordCopy = isFirstRead == isRead ? .first : .second
                steps.append(.write(path: path, offset: offset(of: number, copy), bytes: bytes))
            }
            steps.append(.sync(path: path))
        }
        return steps
    }

    /// Writes and syncs the copies one after the other, so that one is always intact on disk.
    static func steps(_ records: [(number: Int, record: Self)], path: String) -> [DiskStep] {
        var first = steps(records, .first, path: path)
        if Mutant.hardStateSyncedOnce.isOn { first = first.dropLast() }
        return first + steps(records, .second, path: path)
    }

    /// Zeroes both copies, as if the record had never been written.
    static func clear(_ number: Int, path: String) -> [DiskStep] {
        let zeros = [UInt8](repeating: 0, count: recordSize)
        return RecordCopy.allCases.map { copy in
            .write(path: path, offset: offset(of: number, copy), bytes: zeros)
        } + [.sync(path: path)]
    }
}
