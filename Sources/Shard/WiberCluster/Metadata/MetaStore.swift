package import WiberBase
import WiberLog
package import WiberMeta
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// The cluster's metadata, as the meta log records it.
///
/// The store applies committed entries on every node, and proposes new ones on the meta leader.
package final class MetaStore {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let consensus: RaftDriver

    /// The maximum number of unapplied entries that ``stateInLog`` includes.
    ///
    /// There are only a few such entries before the meta group has a stable leader.
    static let unappliedEntriesMax: UInt64 = 1_024
    /// The most unapplied entries that ``stateWithNodesInLog`` inspects, which are two batches.
    private static let topicEntriesMax: UInt64 = 128

    /// The result of all meta entries that this node has applied.
    package private(set) var state = MetaState()
    /// Whether ``state`` is a plan's copy, because ``rehearse(on:_:)`` is running.
    private(set) var isRehearsing = false
    /// The position of ``state`` in the log.
    package private(set) var cursor = MetaCursor()
    package private(set) var userJournal = UserJournal()
    /// The last value of ``stateInLog``, with the log positions for which it is valid.
    private var cachedStateInLog: (applied: LogIndex, end: EntryID, state: MetaState)?
    /// The last log entries that were found to change only topics.
    private var topicEntries: (after: LogIndex, end: EntryID)?
    /// Whether the meta leader must reconsider its proposals.
    private var mustDecide = true
    private var checkPacer = CheckPacer()

    init(_ lower: ClusterDependencies) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        consensus = lower.replicas.consensus
    }

    // MARK: Reading

    /// The highest feature level at which this node may write and send.
    package var level: FeatureLevel { max(state.level, log.superblock.level) }

    /// The default replica count: 3, or 1 with fewer than three nodes
    /// (docs/design/membership.md#default-replicas).
    package var defaultReplicas: Int {
        let nodes = state.isFormed ? state.stayingNodes.count : shard.configuration.nodes.count
        return nodes >= 3 ? 3 : 1
    }

    /// Whether this node has applied an entry of the current meta leader's term.
    ///
    /// If so, ``state`` includes everything that earlier leaders committed.
    package var isCurrent: Bool {
        guard let raft = groups.first?.raft, raft.leader != nil, !cursor.awaitsCheckpoint else {
            return false
        }
        let applied = groups.meta.applied
        return log.groups.term(.meta, at: applied) == raft.currentTerm
    }

    /// Whether the applied metadata names this node's data directory.
    package var isStoreRegistered: Bool {
        state.node(shard.selfID)?.storeID == log.superblock.storeID
    }

    /// The state that results if this node's whole meta log commits.
    ///
    /// Every vote reads this, so it is cached until the log's end or the applied index changes.
    package var stateInLog: MetaState {
        let applied = groups.meta.applied
        let end = groups.meta.lastEntry
        // While an activation replays the log, the state is not at the applied index yet.
        guard applied < end.index, applied == cursor.index else { return state }
        if let cached = cachedStateInLog, cached.applied == applied, cached.end == end {
            return cached.state
        }
        let state = stateInLog(after: applied)
        cachedStateInLog = (applied, end, state)
        return state
    }

    /// A state with the same nodes as ``stateInLog``, whose topics may be older.
    ///
    /// Every new topic's election reads this while the next topics are being created. Applying
    /// those entries would copy the table of topics.
    var stateWithNodesInLog: MetaState {
        let applied = groups.meta.applied
        let last = groups.meta.lastEntry
        let end = last.index
        guard end > applied, end.rawValue - applied.rawValue <= Self.topicEntriesMax else {
            return stateInLog
        }
        if let known = topicEntries, known.after <= applied, known.end == last { return state }
        let areNodesUnchanged = (applied.rawValue + 1...end.rawValue).allSatisfy { index in
            let chunk = log.groups.chunk(.meta, at: LogIndex(index))
            return chunk.flatMap { MetaCommand($0) }?.changesOnlyTopic == true
        }
        guard areNodesUnchanged else { return stateInLog }
        topicEntries = (applied, last)
        return state
    }

    private func stateInLog(after applied: LogIndex) -> MetaState {
        var (state, cursor) = (state, cursor)
        var index = applied
        let last = min(
            groups.meta.raft?.lastIndex ?? .zero,
            LogIndex(index.rawValue &+ Self.unappliedEntriesMax)
        )
        while index < last {
            index = index.next
            guard let chunk = log.groups.chunk(.meta, at: index) else { break }
            _ = cursor.apply(chunk, to: &state)
        }
        return state
    }

    /// Lets the rules that `body` calls read a plan's copy as ``state``
    /// (docs/design/metadata.md#checking-a-plan).
    ///
    /// `body` must change nothing, and must not read ``stateInLog``.
    package func rehearse<Value>(
        on copy: MetaState,
        _ body: () throws(CommandRefusal) -> Value
    ) throws(CommandRefusal) -> Value {
        let real = state
        state = copy
        isRehearsing = true
        defer {
            state = real
            isRehearsing = false
        }
        return try body()
    }

    // MARK: Applying

    /// Applies a committed entry of the meta log, and returns the resulting changes.
    package func apply(_ chunk: Chunk) -> [MetaChange] {
        mustDecide = true
        let users = state.users
        let changes = cursor.apply(chunk, to: &state)
        if shard.limits.checksConsistency, checkPacer.isDue(size: state.checkSize) {
            state.checkConsistency()
        }
        userJournal.note(changes ?? [], from: users, to: state)
        groups.setAwaitsCheckpoint(cursor.awaitsCheckpoint)
        guard let changes else {
            // Skipping the entry would make this node's metadata diverge from the other nodes'.
            shard.emit(.fatal(undecodableText(chunk)))
            return []
        }
        cachedStateInLog = nil
        return changes
    }

    private func undecodableText(_ chunk: Chunk) -> String {
        "This version (wiber \(shard.configuration.version)) cannot decode entry"
            + " \(chunk.header.index) of the meta log. Start node"
            + " \(shard.configuration.nodeName) with the same release as the other nodes."
    }

    /// Discards the cached ``stateInLog``, because a log has been replaced.
    package func invalidateCache() {
        cachedStateInLog = nil
        topicEntries = nil
    }

    // MARK: Proposing

    /// Whether this node leads the meta group, accepts proposals and can write its log.
    var isLeading: Bool {
        guard let raft = groups.first?.raft, disk.fullDisk?.isLogOpen ?? true else { return false }
        if Mutant.doneInTransfer.isOn, raft.role == .leader { return true }
        return raft.refusal == nil
    }

    /// Whether this node leads and has applied its whole log, so that ``state`` is safe to act on.
    ///
    /// A proposal makes this `false` until the entry is applied.
    var mayDecide: Bool {
        isLeading && groups.meta.visible == groups.first?.raft?.lastIndex
    }

    /// Appends a command to the meta log.
    ///
    /// This does nothing unless this node accepts proposals.
    func propose(_ command: MetaCommand) {
        let slot = GroupSlot.meta
        guard let raft = groups[slot].raft, raft.role == .leader, raft.refusal == nil else {
            return
        }
        guard command.level <= state.level else {
            return shard.trace(.error, "command needs a higher feature level")
        }
        append(.meta, command.encoded)
    }

    /// Appends an entry to the meta log.
    ///
    /// - Precondition: This node accepts proposals.
    func append(_ kind: ChunkKind, _ bytes: [UInt8]) {
        let slot = GroupSlot.meta
        guard let raft = groups[slot].raft else { return }
        let entry = EntryID(index: raft.lastIndex.next, term: raft.currentTerm)
        let chunk = groups[slot].topic.control(
            kind,
            bytes,
            group: .meta,
            entry: entry,
            wall: clocks.logTime(slot)
        )
        consensus.propose(slot, chunk)
    }

    /// Makes the meta leader reconsider its proposals when the meta group's turn next ends.
    package func requestDecision() { mustDecide = true }

    /// Makes the meta leader reconsider its proposals at the end of this turn.
    package func decideSoon() {
        mustDecide = true
        groups.markDirty(GroupSlot.meta)
    }

    /// Returns whether a decision has been requested, and clears the request.
    func takeDecisionRequest() -> Bool {
        defer { mustDecide = false }
        return mustDecide
    }
}
