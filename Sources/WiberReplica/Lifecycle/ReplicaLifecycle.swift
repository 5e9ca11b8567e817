package import WiberBase
package import WiberLog
import WiberRaft
import WiberShard
import WiberStorage
import WiberTopic
import WiberTransport

/// Creates, activates, retires and removes the replicas on this node.
///
/// The start: what the disk holds becomes groups again.
package final class ReplicaLifecycle {
    let shard: ShardContext
    let log: LogScheduler
    let disk: DiskHealth
    private let diskReads: DiskReads
    private let peers: PeerTable
    let groups: GroupTable
    private let clocks: TopicClocks
    let consensus: RaftDriver
    unowned var delegate: (any ReplicaDelegate)?

    /// What the disk says of groups that are not in use yet, and of those that were taken into use.
    package internal(set) var recoveredGroups: [GroupID: Recovery.Group] = [:]
    /// Replicas that leave this node.
    var removals: [GroupID: ReplicaRemoval] = [:]

    init(
        _ lower: ReplicaDependencies,
        _ groups: GroupTable,
        _ clocks: TopicClocks,
        _ consensus: RaftDriver
    ) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        peers = lower.transport.peers
        self.groups = groups
        self.clocks = clocks
        self.consensus = consensus
    }

    /// Takes the groups that the disk holds. This is the first step of a start.
    package func load(_ recovery: Recovery) {
        if !log.store.isRegistered(.meta) { log.store.register(.meta, name: "meta") }
        for group in recovery.groups { recoveredGroups[group.id] = group }
        if !recovery.impaired.isEmpty, !recovery.impairedBy.isEmpty, peers.present.count == 1 {
            // No other node has a copy, so the damage cannot be repaired.
            shard.emit(.fatal("\(LogError.damaged(recovery.impairedBy))"))
        }
    }

    /// Opens the meta group, whose committed entries in turn open the topics.
    package func openMetaGroup(_ recovery: Recovery) {
        let meta = TopicConfiguration(name: "meta", replicas: shard.configuration.nodes.count)
        _ = addGroup(.meta, meta, replicas: peers.present.map(\.id), first: [])
        for group in log.store.removedGroups { log.store.discard(group) }
        for summary in recovery.groups where summary.id != .meta {
            shard.trace(
                .info,
                "group recovered",
                [
                    ("group", "\(summary.id)"),
                    ("last_index", "\(log.store.lastIndex(summary.id) ?? .zero)"),
                    ("term", "\(summary.term)"),
                ]
            )
        }
    }

    /// Replaces the state on disk from which a group will be activated.
    package func setRecovered(_ summary: Recovery.Group?, for group: GroupID) {
        recoveredGroups[group] = summary
    }

    /// Activates the replica of a group, if this node knows the group.
    package func activate(group: GroupID) {
        if let slot = groups.slotOfGroup[group] { activate(slot) }
    }

    /// What the meta log has committed: everything that reached a segment.
    ///
    /// - Returns: `nil` if a chunk cannot be read; a repair of it is under way then.
    private func committedMeta(through committed: LogIndex) -> [Chunk]? {
        var found: [Chunk] = []
        var index = log.store.firstIndex(.meta) ?? LogIndex(1)
        while index <= committed {
            guard let chunks = chunks(.meta, from: index, through: committed),
                let last = chunks.last
            else { return nil }
            found += chunks
            index = last.header.index.next
        }
        return found
    }

    /// What stands in the meta log behind what is committed, and so is in memory.
    private func metaTail(after committed: LogIndex) -> [Chunk] {
        var chunks: [Chunk] = []
        var index = committed.next
        while chunks.count < 1_024, let chunk = log.store.chunk(.meta, at: index) {
            chunks.append(chunk)
            index = index.next
        }
        return chunks
    }

    /// Reads entries at the start, where blocking is fine.
    private func chunks(
        _ id: GroupID,
        from: LogIndex,
        through: LogIndex,
        bodiesFrom: LogIndex = .zero
    ) -> [Chunk]? {
        if let chunk = log.store.chunk(id, at: from) { return [chunk] }
        guard var plan = log.store.plan(id, from: from, byteBudget: 1 << 20) else { return nil }
        plan.bodiesFrom = bodiesFrom
        guard let chunks = try? log.readBlocking(plan) else {
            // The same again where it does not block, and where damage is repaired.
            diskReads.read(plan) { [unowned self] chunks in
                if chunks == nil { delegate?.activationFailed(id) } else { activate(group: id) }
            }
            return nil
        }
        return chunks.filter { $0.header.index >= from && $0.header.index <= through }
    }

    /// Adds a group; returns its slot.
    ///
    /// `first` are the nodes that may begin without being told who holds it.
    package func addGroup(
        _ id: GroupID,
        _ configuration: TopicConfiguration,
        replicas: [NodeID],
        first: [NodeID]
    ) -> Int {
        let group = Group(
            id: id,
            configuration: configuration,
            replicas: replicas,
            firstReplicas: first,
            topic: emptyTopic(id, configuration)
        )
        group.leaderHint = replicas.first { $0.node != shard.selfID }?.node
        let slot = groups.insert(group)
        consensus.clearDeadline(slot)
        delegate?.slotWasReset(slot)
        if id == .meta { activate(slot) }
        groups.markDirty(slot)
        return slot
    }

    /// Takes this node's replica into use: as soon as all that it needs can be read.
    ///
    /// Until then the node behaves as one without a replica: it neither votes nor acknowledges.
    package func activate(_ slot: Int) {
        let id = groups[slot].id
        // One that leaves while it takes a snapshot is registered until that has ended.
        guard groups[slot].raft == nil, log.store.isRegistered(id), !log.store.isImpaired(id),
            removals[id] == nil
        else { return }
        let recovered = recoveredGroups[id]
        if let error = recovered?.staleHardState { return shard.emit(.fatal("\(error)")) }
        let committed = max(recovered?.segmentEnd ?? .zero, groups[slot].skippedTo)
        groups[slot].applied = committed
        let seed = shard.random.next()
        guard rebuildTopic(slot),
            let commands = id == .meta ? committedMeta(through: committed) : []
        else {
            groups[slot].topic.truncated(from: LogIndex(1), last: nil)
            groups[slot].topic = emptyTopic(id, groups[slot].configuration)
            groups[slot].applied = .zero
            return
        }
        clocks.mergeLogEnd(slot)
        var options = RaftOptions(seed: seed)
        options.uncommittedBytesMax = log.store.uncommittedBytesMax
        groups[slot].raft = Raft(
            id: ownMember(of: id),
            options: options,
            hardState: HardState(
                term: recovered?.term ?? .zero,
                votedFor: recovered?.votedFor ?? .zero
            ),
            log: raftLog(slot, first: firstConfiguration(slot, commands)),
            commit: committed,
            now: shard.now
        )
        if Mutant.appliedPastSnapshot.isOn, recovered?.base ?? .zero > .zero {
            groups[slot].applied = committed.next
        }
        groups[slot].raft?.areTermsDivided = id == .meta && log.store.superblock.clusterID == .zero
        groups[slot].leaderHint = nil
        groups[slot].stepCount &+= 1
        consensus.noteDeadline(slot, groups[slot].raft?.nextDeadline ?? .distantFuture)
        if id == .meta {
            delegate?.didLoadMetaLog(committed: commands, uncommitted: metaTail(after: committed))
        }
        if id == .meta, groups[slot].raft?.configuration.isSoleVoter(shard.selfID) == true {
            consensus.step(slot, .campaign)
        }
        groups.markDirty(slot)
    }

    private func raftLog(_ slot: Int, first: Configuration) -> RaftLog {
        let id = groups[slot].id
        let recovered = recoveredGroups[id]
        let base = recovered?.base ?? .zero
        let configurations = (recovered?.configurations ?? []).compactMap { chunk in
            if case .configuration(let configuration) = EntryKind(chunk) {
                return (chunk.header.index, configuration)
            }
            return nil
        }
        let below = configurations.last { $0.0 <= base.index }?.1
        return RaftLog(
            base: base,
            runs: recovered?.termRuns ?? [],
            last: log.store.lastIndex(id) ?? .zero,
            initial: below ?? first,
            configurations: configurations
        )
    }

    /// Who votes before the log says so: nobody as far as a replica knows that came later; it gets
    /// its configuration with its log (docs/invariants.md, "Replica identity").
    private func firstConfiguration(_ slot: Int, _ committed: [Chunk]) -> Configuration {
        let group = groups[slot]
        if group.id == .meta {
            let entries = committed + metaTail(after: group.applied)
            return delegate?.firstMetaConfiguration(entries) ?? Configuration(voters: [])
        }
        let isFirst = ownMember(of: group.id).since == .zero
        return Configuration(voters: isFirst ? group.firstReplicas : [])
    }

    /// The topic's state from the last committed header and what came after it.
    ///
    /// - Returns: `false` if a chunk cannot be read.
    private func rebuildTopic(_ slot: Int) -> Bool {
        let id = groups[slot].id
        guard let last = log.store.lastIndex(id), let first = log.store.firstIndex(id) else {
            return true
        }
        let committed = groups[slot].applied
        let newest = committed == .zero ? first : committed
        // From here on every entry counts, and before only what removes messages.
        let whole = min(newest, dedupStart(slot, first: first, last: last) ?? newest)
        let bodiesFrom = groups[slot].configuration.dedupKey == .content ? whole : newest
        var index = max(first, groups[slot].skippedTo)
        while index <= last {
            if index < whole { index = min(whole, firstRemovals(id, from: index) ?? whole) }
            guard let chunks = chunks(id, from: index, through: last, bodiesFrom: bodiesFrom),
                let end = chunks.last
            else {
                return false
            }
            for chunk in chunks {
                if chunk.header.index <= committed {
                    groups[slot].topic.recovered(chunk, digester: shard.digester)
                } else {
                    groups[slot].topic.appended(chunk, digester: shard.digester)
                }
            }
            index = end.header.index.next
        }
        findLastMessageTime(slot)
        return true
    }

    private func firstRemovals(_ id: GroupID, from index: LogIndex) -> LogIndex? {
        Mutant.removalsForgotten.isOn ? nil : log.store.firstRemovals(id, from: index)
    }

    /// The last message's time, which later entries without messages do not tell.
    private func findLastMessageTime(_ slot: Int) {
        let next = groups[slot].topic.appliedNextSequence
        guard groups[slot].id != .meta, next > Sequence(1) else { return }
        // After a restore there may be sequences at the end that no message has.
        let newest = groups[slot].topic.start(ofNewest: 1)
        groups[slot].lastMessageTime =
            lastMessageTime(of: next.previous, slot) ?? lastMessageTime(of: newest, slot)
    }

    /// The time of the last message in the chunk that has a sequence; `nil` if none has it.
    private func lastMessageTime(of sequence: Sequence, _ slot: Int) -> Timestamp? {
        switch groups.locate(of: sequence, slot) {
        case .chunk(let chunk): return noteLast(chunk, slot)
        case .plan(let plan):
            let chunk = (try? log.readBlocking(plan))?.first {
                $0.header.nextSequence > sequence
            }
            return chunk.flatMap { noteLast($0, slot) }
        case .gap, .end: return nil
        }
    }

    /// The last message was found: its id is known, too.
    private func noteLast(_ chunk: Chunk, _ slot: Int) -> Timestamp? {
        groups[slot].topic.findLastID(in: chunk)
        return RaftDriver.lastTime(chunk)
    }

    /// The first entry whose ids still matter.
    private func dedupStart(_ slot: Int, first: LogIndex, last: LogIndex) -> LogIndex? {
        let id = groups[slot].id
        // From committed time: a truncated tail must not make the window end earlier.
        let applied = groups[slot].applied
        guard applied > .zero,
            let end = log.store.header(id, at: applied) ?? log.store.lastHeader(id),
            let start = groups[slot].topic.recoveryNeeds(committed: end)
        else { return nil }
        return max(first, log.store.firstIndex(id, since: start) ?? last)
    }

    /// A topic without messages.
    func emptyTopic(_ id: GroupID, _ configuration: TopicConfiguration) -> TopicState {
        var topic = TopicState(
            configuration: withLongestWindow(configuration, id),
            budget: groups.dedupBudget,
            subjects: groups.subjectBudget,
            deadlines: groups.deadlineBudget
        )
        topic.limitsWait = delegate?.areTopicsKnown != true
        return topic
    }

    /// With the longest window that the topic may have by now, so that no id is forgotten too early.
    package func withLongestWindow(
        _ configuration: TopicConfiguration,
        _ id: GroupID
    ) -> TopicConfiguration {
        var configuration = configuration
        let window = delegate?.dedupWindowAtStart(of: id) ?? 0
        configuration.dedupWindow = max(configuration.dedupWindow, window)
        return configuration
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_replicas_removed_total",
                "Replicas removed from this node.",
                log.store.counters.removals
            ),
            .gauge(
                "wiber_replicas_leaving",
                "Replicas being removed from this node, until their files are deleted.",
                removals.count
            ),
        ]
    }
}
