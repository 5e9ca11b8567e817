public import WiberBase

/// The applied entries of a topic's log that hold relocated messages
/// (docs/design/segments.md#relocating-old-messages).
///
/// Entries whose ranges continue each other form a *run*. A log has few runs, because each complete
/// one lets retention delete those before it.
public struct RelocationTable: Sendable {
    /// The location of a sequence that an entry covers.
    public enum Place: Equatable, Sendable {
        /// This entry has the message, or else a later one.
        case entry(LogIndex)
        /// No message exists from the sequence up to `next`.
        case gap(next: Sequence)
    }

    /// The segments that the messages of a topic no longer need.
    public struct Release: Equatable, Sendable {
        /// The segments must have no sequences from this one on.
        public let sequence: Sequence
        /// The segments must end before this entry.
        public let index: LogIndex
    }

    private struct Entry {
        let index: LogIndex
        let range: Range<Sequence>
        /// The sequence of the last message, or zero if there is none.
        let last: Sequence
        /// The time of the last row in the run, up to this entry.
        let lastTime: Timestamp
    }

    /// The runs in the order of the log.
    private var runs: [[Entry]] = []

    /// The index of the last entry, or zero if there is none.
    public var lastIndex: LogIndex { runs.last?.last?.index ?? .zero }

    /// The sequence after the highest one that an entry covers, or zero if there is none.
    public var end: Sequence { runs.compactMap(\.last?.range.upperBound).max() ?? .zero }

    /// Finds the newest entry that covers a sequence.
    public func place(of sequence: Sequence) -> Place? {
        for run in runs.reversed() {
            guard let entry = Self.entry(covering: sequence, in: run) else { continue }
            return sequence <= entry.last ? .entry(entry.index) : .gap(next: entry.range.upperBound)
        }
        return nil
    }

    /// Like ``place(of:)``, but names the entry even if it has only digests from `sequence` on.
    public func index(covering sequence: Sequence) -> LogIndex? {
        runs.reversed().lazy.compactMap { Self.entry(covering: sequence, in: $0)?.index }.first
    }

    /// The lowest sequence after `sequence` at which a run starts, if there is one.
    public func start(after sequence: Sequence) -> Sequence? {
        runs.compactMap(\.first?.range.lowerBound).filter { $0 > sequence }.min()
    }

    /// A sequence at or before the first relocated row from `time` on, if there is one.
    public func start(since time: Timestamp) -> Sequence? {
        runs.compactMap { run in
            let position = run.partitionPoint { $0.lastTime < time }
            return position < run.count ? run[position].range.lowerBound : nil
        }.min()
    }

    /// The indexes of all entries that cover a sequence in `start..<end`, in order.
    public func indices(from start: Sequence, to end: Sequence) -> [LogIndex] {
        runs.flatMap { run in
            run[run.partitionPoint { $0.range.upperBound <= start }...]
                .prefix { $0.range.lowerBound < end }.map(\.index)
        }
    }

    /// The highest sequence up to `sequence` at which an entry's range starts or ends, or zero.
    public func boundary(upTo sequence: Sequence) -> Sequence {
        runs.compactMap { run in
            Self.entry(covering: sequence, in: run)?.range.lowerBound ?? run.last?.range.upperBound
        }.filter { $0 <= sequence }.max() ?? .zero
    }

    /// Whether any entry has one of these indexes.
    public func hasEntry(in indices: ClosedRange<LogIndex>) -> Bool {
        runs.contains { run in
            let position = run.partitionPoint { $0.index < indices.lowerBound }
            return position < run.count && run[position].index <= indices.upperBound
        }
    }

    /// The releases of the runs that end by `last`, oldest first, if nothing before `first` is needed.
    ///
    /// A run has every message and digest from `first` to its end, so older segments need not keep them.
    public func releases(from first: Sequence, through last: LogIndex) -> [Release] {
        runs.compactMap { run in
            guard let start = Self.entry(covering: first, in: run), let end = run.last,
                end.index <= last
            else { return nil }
            if Mutant.relocationEndIgnored.isOn {
                return Release(sequence: Sequence(.max), index: start.index)
            }
            return Release(sequence: end.range.upperBound, index: start.index)
        }
    }

    /// The release of the last run, which a leader can extend by continuing it.
    func lastRelease(from first: Sequence) -> Release? {
        guard let run = runs.last, Self.entry(covering: first, in: run) != nil else { return nil }
        return releases(from: first, through: lastIndex).last
    }

    mutating func add(_ relocation: Relocation, at index: LogIndex) {
        let range = relocation.range
        let last = relocation.lastSequence ?? .zero
        if runs.last?.last?.range.upperBound != range.lowerBound { runs.append([]) }
        let time = max(relocation.lastTime ?? .zero, runs.last?.last?.lastTime ?? .zero)
        let entry = Entry(index: index, range: range, last: last, lastTime: time)
        runs[runs.count - 1].append(entry)
    }

    /// Forgets the entries that retention has deleted.
    mutating func drop(before index: LogIndex) {
        guard let oldest = runs.first?.first, oldest.index < index else { return }
        runs = runs.map { run in Array(run.drop { $0.index < index }) }.filter { !$0.isEmpty }
    }

    private static func entry(covering sequence: Sequence, in run: [Entry]) -> Entry? {
        guard let last = run.last, sequence < last.range.upperBound else { return nil }
        let entry = run[run.partitionPoint { $0.range.upperBound <= sequence }]
        return entry.range.lowerBound <= sequence ? entry : nil
    }
}

/// The encoding in a ``TopicCheckpoint``.
extension RelocationTable {
    var entryCount: Int { runs.reduce(0) { $0 + $1.count } }

    init(from reader: inout ByteReader) throws(CodecError) {
        self.init()
        for _ in 0..<(try reader.integer(UInt32.self)) {
            let entry = Entry(
                index: try reader.identifier(),
                range: try reader.sequences(),
                last: try reader.sequence(),
                lastTime: try reader.identifier()
            )
            guard entry.index > lastIndex else {
                throw .invalid(field: "relocation", value: entry.index.rawValue)
            }
            if runs.last?.last?.range.upperBound != entry.range.lowerBound { runs.append([]) }
            runs[runs.count - 1].append(entry)
        }
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(UInt32(entryCount))
        for entry in runs.joined() {
            bytes.appendInteger(entry.index.rawValue)
            bytes.appendInteger(entry.range.lowerBound.rawValue)
            bytes.appendInteger(entry.range.upperBound.rawValue)
            bytes.appendInteger(entry.last.rawValue)
            bytes.appendInteger(entry.lastTime.rawValue)
        }
    }
}

extension TopicState {
    /// The applied entries that hold relocated messages.
    public var relocations: RelocationTable { removals.relocations }

    /// The first sequence that the log must keep, for its message or for its digest.
    public var firstNeeded: Sequence { min(firstSequence, ids.oldestSequence ?? Sequence(.max)) }

    /// Forgets the relocations before `index`, where the log now starts.
    public mutating func trimmed(before index: LogIndex) {
        removals.relocations.drop(before: index)
    }
}
