package import WiberBase
import WiberLog
package import WiberMeta
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTopic

/// The cluster's metadata, as the meta log records it.
package final class MetaStore {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let consensus: RaftDriver

    package private(set) var state = MetaState()
    /// What ``metaInLog`` gave last, and for which log.
    private var metaAhead: (applied: LogIndex, end: EntryID, state: MetaState)?
    /// Whether the meta leader should look again at what is to be proposed.
    private var mustDecideMeta = true

    init(_ lower: ClusterDependencies) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        consensus = lower.replicas.consensus
    }

    /// How many entries of the meta log's end are looked at; there are a few at most before meta has
    /// a leader that everybody follows.
    static let formationEntriesMax: UInt64 = 1_024

    /// The meta group's state as it will be if all of this node's log is committed.
    ///
    /// Every vote asks for it: it is made anew only if the log's end or what is applied has changed.
    package var stateInLog: MetaState {
        let applied = groups.meta.applied
        let end = groups.meta.lastEntry
        guard applied < end.index else { return state }
        if let known = metaAhead, known.applied == applied, known.end == end { return known.state }
        let state = stateInLog(after: applied)
        metaAhead = (applied, end, state)
        return state
    }

    private func stateInLog(after applied: LogIndex) -> MetaState {
        var state = state
        var index = applied
        let last = min(
            groups.meta.raft?.lastIndex ?? .zero,
            LogIndex(index.rawValue &+ Self.formationEntriesMax)
        )
        while index < last {
            index = index.next
            guard let chunk = log.store.chunk(.meta, at: index) else { break }
            if let command = MetaCommand(chunk) { _ = state.apply(command, at: index) }
        }
        return state
    }

    /// The level of all that this node may write and send.
    package var level: FeatureLevel { max(state.level, log.store.superblock.level) }

    /// Appends a command as the meta leader.
    func propose(_ command: MetaCommand) {
        let slot = GroupTable.metaSlot
        guard let raft = groups[slot].raft, raft.role == .leader, raft.refusal == nil else {
            return
        }
        guard command.level <= state.level else {
            return shard.trace(.error, "command needs a higher feature level")
        }
        var bytes: [UInt8] = []
        command.encode(into: &bytes)
        let entry = EntryID(index: raft.lastIndex.next, term: raft.currentTerm)
        let chunk = groups[slot].topic.control(
            .meta,
            bytes,
            group: .meta,
            entry: entry,
            wall: clocks.logTime(slot)
        )
        consensus.propose(slot, chunk)
    }

    /// Whether this node leads meta and takes proposals, and its log can be written.
    var isLeading: Bool {
        guard let raft = groups.first?.raft, disk.fullDisk?.isLogOpen ?? true else { return false }
        return raft.refusal == nil || Mutant.doneInTransfer.isOn && raft.role == .leader
    }

    /// Whether that log is also applied to the end, so that this node may decide.
    var mayDecide: Bool {
        isLeading && groups.meta.applied == groups.first?.raft?.lastIndex
    }

    /// Whether what this node knows of topics is not what it was at some time before its start.
    package var isCurrent: Bool {
        guard let raft = groups.first?.raft, raft.leader != nil else { return false }
        let applied = groups.meta.applied
        return log.withStore { $0.term(.meta, at: applied) } == raft.currentTerm
    }

    /// Applies a committed entry of the meta log, and returns the resulting changes.
    package func apply(_ chunk: Chunk) -> [MetaChange] {
        mustDecideMeta = true
        guard chunk.header.kind == .meta else { return [] }
        let index = chunk.header.index
        guard let command = MetaCommand(chunk) else {
            // Without it this node's nodes and topics would differ from those of the others.
            shard.emit(
                .fatal(
                    "This version (wiber \(shard.configuration.version)) cannot decode entry"
                        + " \(index) of the meta log. Start node \(shard.configuration.nodeName) with"
                        + " the same release as the other nodes."
                )
            )
            return []
        }
        // A start applies one entry after the other, and calls all of them applied.
        metaAhead = nil
        return state.apply(command, at: index)
    }

    /// The default replica count: the largest odd number up to min(3, nodes)
    /// (docs/invariants.md, "Default replicas").
    package var defaultReplicas: Int {
        let nodes = state.isFormed ? state.stayingNodes.count : shard.configuration.nodes.count
        return nodes >= 3 ? 3 : 1
    }

    /// Makes the meta leader reconsider its proposals when the meta group's turn next ends.
    package func requestDecision() { mustDecideMeta = true }

    /// Makes the meta leader reconsider its proposals at the end of this turn.
    package func decideSoon() {
        mustDecideMeta = true
        groups.markDirty(GroupTable.metaSlot)
    }

    /// Returns whether a decision has been requested, and clears the request.
    func takeDecisionRequest() -> Bool {
        defer { mustDecideMeta = false }
        return mustDecideMeta
    }

    /// Discards the cached ``stateInLog``, because a log has been replaced.
    package func invalidateCache() { metaAhead = nil }

    /// Whether the applied metadata names this node's data directory.
    package var isStoreRegistered: Bool {
        state.node(shard.selfID)?.storeID == log.store.superblock.storeID
    }
}
