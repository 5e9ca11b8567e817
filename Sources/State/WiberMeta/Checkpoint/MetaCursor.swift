import WiberAuth
public import WiberBase

/// Applies the entries of the meta log to a ``MetaState``, and bridges a gap with a checkpoint.
///
/// A checkpoint changes nothing in a state that has seen every entry. After a gap, the state stays
/// as it was until a checkpoint is complete, and is then replaced
/// (docs/design/metadata.md#checkpoints).
public struct MetaCursor: Sendable {
    /// A checkpoint in the log.
    public struct Checkpoint: Sendable {
        /// The index of the first piece.
        public let first: LogIndex
        /// The index of the last piece.
        public fileprivate(set) var last: LogIndex
        /// Whether so many topics were deleted before it that their slots should be reused soon.
        public fileprivate(set) var followsManyDeletions = false
        fileprivate var pieceCount: UInt32 = 0
        fileprivate var bytes = 0
        /// The part of ``bytes`` that stored users take.
        fileprivate var userBytes = 0
        fileprivate var groups: Set<GroupID> = []

        /// Whether the topic had been created and deleted before this checkpoint.
        public func isForgotten(_ group: GroupID) -> Bool {
            group != .meta && group.rawValue < first.rawValue && !groups.contains(group)
        }
    }

    /// The part of a checkpoint that has been read after a gap.
    private struct Load: Sendable {
        var state = MetaState()
        var deletedNames: [TopicName] = []
        /// The commands between the pieces, which the checkpoint does not include.
        var commands: [(command: MetaCommand, header: ChunkHeader)] = []
    }

    /// The number of deleted topics that justifies a checkpoint, however small their entries are.
    private static let deletionsMin = 64

    /// The last entry that was passed to ``apply(_:to:)``.
    public private(set) var index = LogIndex.zero
    /// The last complete checkpoint.
    public private(set) var checkpoint: Checkpoint?
    /// The latest removals of users.
    public private(set) var removals = RecentRemovals(after: .zero)
    private var unfinished: Checkpoint?
    private var load: Load?
    /// The size of the entries after ``checkpoint``, in bytes.
    private var growth = 0
    /// The number of topics that those entries have deleted.
    private var deletions = 0

    /// Creates a cursor before the first entry.
    public init() {}

    /// Whether entries were skipped, so that the state is older than ``index``.
    public var awaitsCheckpoint: Bool { load != nil }

    /// Whether the log has grown by `minimum` bytes or many deletions, and a checkpoint would about
    /// halve it.
    public func isCheckpointDue(for state: MetaState, minimum: Int) -> Bool {
        guard growth >= minimum || deletions >= Self.deletionsMin else { return false }
        guard let checkpoint else { return true }
        let (count, accountBytes) = (checkpoint.groups.count, state.accounts.byteCount)
        let topicBytes =
            max(0, checkpoint.bytes - accountBytes - checkpoint.userBytes) / max(1, count)
        let estimate = topicBytes * min(count, state.topicCount) + accountBytes
        return checkpoint.bytes + growth >= 2 * (estimate + state.users.total.bytes)
    }

    /// Applies a committed entry of any kind, unless it has been applied before.
    ///
    /// - Returns: The changes of `state`, or `nil` if this release cannot decode the entry.
    public mutating func apply(_ chunk: Chunk, to state: inout MetaState) -> [MetaChange]? {
        let header = chunk.header
        guard header.index > index else { return [] }
        if header.index > index.next { (load, unfinished) = (Load(), nil) }
        index = header.index
        growth += chunk.bytes.count
        if header.kind == .checkpoint { return applyPiece(chunk, to: &state) }
        guard header.kind == .meta else { return [] }
        guard let command = MetaCommand(chunk) else { return nil }
        guard awaitsCheckpoint else {
            let changes = state.apply(command, at: header.index, time: header.baseTime)
            for case .topicDeleted in changes { deletions += 1 }
            if case .changeUsers(let change) = command { removals.note(change, at: header.index) }
            return changes
        }
        if unfinished != nil { load?.commands.append((command, header)) }
        return []
    }

    private mutating func applyPiece(_ chunk: Chunk, to state: inout MetaState) -> [MetaChange]? {
        guard let position = CheckpointPiece.position(of: chunk) else { return nil }
        if position.number == 0 {
            unfinished = Checkpoint(first: index, last: index, groups: state.groups)
            unfinished?.userBytes = state.users.total.bytes
        }
        guard position.number == unfinished?.pieceCount else {
            unfinished = nil
            return []
        }
        unfinished?.last = index
        unfinished?.pieceCount += 1
        unfinished?.bytes += chunk.bytes.count
        if awaitsCheckpoint {
            guard let piece = CheckpointPiece(chunk) else { return nil }
            if let cluster = piece.cluster { load = Load(state: cluster) }
            for topic in piece.topics { _ = load?.state.insert(topic) }
            load?.deletedNames += piece.deletedNames
            for account in piece.accounts { _ = load?.state.accounts.store(account) }
            for note in piece.notes { load?.state.notes.store(note) }
            for (account, role) in piece.roles { load?.state.roles[account] = role }
            for user in piece.users { load?.state.users.insert(user) }
            if let revision = piece.usersRevision { load?.state.usersRevision = revision }
        }
        guard position.isLast else { return [] }
        unfinished?.followsManyDeletions = deletions >= Self.deletionsMin
        (checkpoint, unfinished, growth, deletions) = (unfinished, nil, 0, 0)
        return finishLoad(into: &state)
    }

    private mutating func finishLoad(into state: inout MetaState) -> [MetaChange] {
        guard let load else { return [] }
        self.load = nil
        checkpoint?.groups = load.state.groups
        checkpoint?.userBytes = load.state.users.total.bytes
        removals = RecentRemovals(after: index)
        let old = state
        state = load.state
        var deletedNames = load.deletedNames
        for (command, header) in load.commands {
            let changes = state.apply(command, at: header.index, time: header.baseTime)
            for case .topicDeleted(let topic) in changes {
                deletedNames.append(topic.configuration.qualifiedName)
            }
        }
        return state.changes(since: old, deletedNames: deletedNames)
    }
}
