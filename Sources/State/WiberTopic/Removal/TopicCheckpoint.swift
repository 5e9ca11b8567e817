public import WiberBase

/// Everything that a replay of a topic's removals yields, up to one applied entry
/// (docs/design/write-ahead-log.md#short-starts).
///
/// A checkpoint shares its storage with the topic, so it is cheap to take, and another thread can
/// encode it. Integers are little-endian, and have 64 bits unless stated. Ranges exclude their end.
///
///     version      u8: 3
///     deleted      the first sequence that the set tracks
///                  count u32, then ranges of full blocks of 4,096 sequences: first, end
///                  count u32, then other blocks in order: number, count u8 of the sequences that it
///                  lacks, and their offsets as u16; or with a count of 0, a bitmap of 512 bytes
///     forms        for delayed jobs, dead jobs, schedules, results and jobs that state a deadline:
///                  count u32, then runs in order: first, count u32, size of each message u32
///     relocations  count u32, then entries: index, first, end, last sequence, last time
///     erasures     count u16, then ranges: first, end, index
///     rollups      the open range: term, first, end, or zeros; count u8, then ranges: first, end
///     archive      the index of the last entry that made an object out of date
///     swept limit  index, limit, start of the hold, or zeros if it is unknown
///     copies       only if the topic has redriven copies or later forms: their runs, as for forms
///     later forms  only if it has any: blocked jobs, jobs of workflows, outcomes, history and runs
public struct TopicCheckpoint: Sendable {
    private static let version: UInt8 = 3

    let deleted: SequenceSet
    private var forms: StoredForms
    let copies: HiddenCopies
    let relocations: RelocationTable
    let erasures: Erasures
    let lastArchivedDeletion: LogIndex
    private let rollups: UnfinishedRollups
    private let swept: LimitSweep.Record?

    /// Takes the checkpoint of a topic whose last applied entry is at `index`.
    public init(of topic: TopicState, at index: LogIndex) {
        deleted = topic.removals.committed
        forms = topic.forms
        var copies: HiddenCopies = topic.removals.copies
        copies.truncate(from: topic.committed.nextSequence)
        self.copies = copies
        relocations = topic.removals.relocations
        erasures = topic.removals.loggedErasures
        rollups = topic.unfinishedRollups
        lastArchivedDeletion = topic.removals.archive.lastDeletion
        swept = topic.limitSweep.logged.flatMap { $0.index <= index ? $0 : nil }
    }

    /// Decodes a checkpoint.
    ///
    /// - Throws: ``CodecError`` for an unknown version, an invalid field, or missing or extra bytes.
    public init(decoding bytes: UnsafeRawBufferPointer) throws(CodecError) {
        var reader = ByteReader(bytes)
        let version = try reader.integer(UInt8.self)
        guard version == Self.version else {
            throw .invalid(field: "version", value: UInt64(version))
        }
        deleted = try SequenceSet(from: &reader)
        forms = try StoredForms(from: &reader)
        relocations = try RelocationTable(from: &reader)
        erasures = try Erasures(from: &reader)
        rollups = try UnfinishedRollups(from: &reader)
        lastArchivedDeletion = try reader.identifier()
        let index = try reader.identifier(LogIndex.self)
        let limit = SweptLimit(limit: try reader.integer(), heldFrom: try reader.identifier())
        swept = index > .zero ? LimitSweep.Record(index: index, limit: limit) : nil
        copies = HiddenCopies(
            stored: reader.remaining > 0 ? try SequenceRuns(from: &reader) : SequenceRuns()
        )
        if reader.remaining > 0 { try forms.readLaterSets(from: &reader) }
        guard reader.remaining == 0 else {
            throw .invalid(field: "length", value: UInt64(reader.remaining))
        }
    }

    /// An upper bound on the size of ``encoded``, in bytes.
    public var byteCountMax: Int {
        384 + deleted.byteCount + forms.byteCount + 40 * relocations.entryCount
            + 24 * erasures.count + copies.stored.byteCount
    }

    /// The encoded checkpoint.
    public var encoded: [UInt8] {
        var bytes = [Self.version]
        bytes.reserveCapacity(byteCountMax)
        deleted.encode(into: &bytes)
        forms.encode(into: &bytes)
        relocations.encode(into: &bytes)
        erasures.encode(into: &bytes)
        rollups.encode(into: &bytes)
        bytes.appendInteger(lastArchivedDeletion.rawValue)
        bytes.appendInteger(swept?.index.rawValue ?? 0)
        bytes.appendInteger(swept?.limit.limit ?? 0)
        bytes.appendInteger(swept?.limit.heldFrom.rawValue ?? 0)
        if !copies.isEmpty || forms.hasLaterSets { copies.stored.encode(into: &bytes) }
        if forms.hasLaterSets { forms.encodeLaterSets(into: &bytes) }
        return bytes
    }

    /// Gives an empty topic the removals through `index`, before its log is replayed from `start` on.
    ///
    /// - Precondition: The entry at `index` is committed, and the log has all later entries.
    public func restore(_ topic: inout TopicState, at index: LogIndex, start: LogIndex) {
        topic.removals.restore(self, at: index, start: start)
        if topic.subjects.jobs != nil { topic.forms = forms }
        topic.unfinishedRollups = rollups
        topic.unfinishedRollups.finished = .zero
        topic.limitSweep = LimitSweep(logged: swept)
    }
}

extension ByteReader {
    /// Reads a sequence that a log can contain.
    mutating func sequence() throws(CodecError) -> Sequence {
        let value = try integer(UInt64.self)
        guard value <= UInt64.max / 2 else { throw .invalid(field: "sequence", value: value) }
        return Sequence(value)
    }

    /// Reads the start and the end of a range of sequences.
    mutating func sequences() throws(CodecError) -> Range<Sequence> {
        let start = try sequence()
        let end = try sequence()
        guard start <= end else { throw .invalid(field: "end", value: end.rawValue) }
        return start..<end
    }
}
