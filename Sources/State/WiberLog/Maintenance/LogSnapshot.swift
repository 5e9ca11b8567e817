public import WiberBase

/// The first retained entry of another replica's log, which serves as a Raft snapshot.
///
/// All earlier messages have left the topic or follow in relocations, and the chunk's header
/// carries the topic's state (docs/design/repair.md#snapshots).
public struct LogSnapshot: Sendable {
    /// No real index or sequence reaches this limit, which keeps later arithmetic from overflowing.
    private static let most: UInt64 = 1 << 62

    let header: SegmentHeader
    /// The first entry of the new log.
    public let first: Chunk

    /// The index and term of the first entry.
    public var entry: EntryID { first.id }
    /// The index and term of the entry before the first.
    public var previous: EntryID { header.previous }
    /// The group's last configuration chunk before the first entry, or empty if there was none.
    public var configuration: [UInt8] { header.configuration }

    /// Creates a snapshot, or returns `nil` if the parts are inconsistent.
    ///
    /// - Parameters:
    ///   - first: The first entry, whose index must be above 1.
    ///   - previousTerm: The term of the entry before it.
    ///   - configuration: The group's last configuration chunk before it, if any.
    public init?(first: Chunk, previousTerm: Term, configuration: Chunk?) {
        let entry = first.header
        guard entry.index > LogIndex(1), previousTerm > .zero, previousTerm <= entry.term,
            entry.index.rawValue < Self.most, entry.baseSequence.rawValue < Self.most
        else { return nil }
        if let configuration = configuration?.header {
            guard configuration.kind == .configuration, configuration.group == entry.group,
                configuration.index < entry.index, configuration.term <= previousTerm
            else { return nil }
        }
        header = SegmentHeader(
            group: entry.group,
            baseIndex: entry.index,
            baseSequence: entry.baseSequence,
            previousTerm: previousTerm,
            previousChecksum: entry.previousChecksum,
            configuration: configuration?.bytes ?? []
        )
        guard header.length <= SegmentHeader.lengthMax else { return nil }
        self.first = first
    }

    init(first: Chunk, _ header: SegmentHeader) {
        self.first = first
        self.header = header
    }
}

extension GroupLog {
    /// The header of the segment that contains `index`, if there is one.
    ///
    /// The result is `nil` if a configuration chunk within that segment may precede the entry.
    func header(holding index: LogIndex) -> SegmentHeader? {
        if let active, index >= active.header.baseIndex {
            let isFirst = index == active.header.baseIndex
            return isFirst || !active.hasConfiguration ? active.header : nil
        }
        guard let segment = closed.last(where: { $0.header.baseIndex <= index }),
            index <= segment.trailer.lastIndex
        else { return nil }
        let isFirst = index == segment.header.baseIndex
        return isFirst || segment.trailer.configurationOffset == 0 ? segment.header : nil
    }
}
