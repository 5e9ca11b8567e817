package import WiberBase
import WiberLog
package import WiberRaft
import WiberShardContext
import WiberStorage
import WiberTopic
import WiberTransport

/// Steps the Raft state machine of each group, and performs its effects.
///
/// The driver writes entries to the log, sends messages, applies committed entries to the topic,
/// and keeps the deadlines of all groups. It performs effects in order, and reports them to the
/// ``ReplicaDelegate``. Both may step a group again before the first step has returned.
package final class RaftDriver {
    let shard: ShardContext
    let log: LogScheduler
    let writer: LogWriter
    let diskReads: DiskReads
    let peers: PeerTable
    let links: PeerTransport
    let groups: GroupTable
    private let clocks: TopicClocks
    unowned var delegate: (any ReplicaDelegate)?

    /// The maximum number of campaigns that start in 10 ms.
    ///
    /// The same number again is allowed for groups with waiting clients. Without a limit, thousands
    /// of groups that lose their leaders together would delay each other's elections.
    private static let campaignsMax = 16
    /// How long a node with an outlier clock delays its campaign: two more election timeouts.
    private static let outlierPatience = Instant.Span.milliseconds(1_600)

    private var watcher: ((RaftStep) -> Void)?
    /// An empty array, whose capacity the next step uses for its effects.
    private var spareEffects: [Effect] = []
    /// The slot at which ``runDeadlines()`` resumes, so that all groups get to campaign in turn.
    private var nextCampaignSlot: GroupSlot?
    /// The next Raft deadline of each group, by slot.
    ///
    /// It is the distant future if there is none.
    private var deadlines = TypedArray<GroupSlot, Instant>()
    /// A lower bound for the time at which ``runDeadlines()`` next has work to do.
    package var nextDeadline: Instant { earliestDeadline }
    private var earliestDeadline = Instant.zero
    /// The appends that wait for a peer's link to become writable, by peer index and group.
    ///
    /// Raft has one outstanding per group and term, and the latest term wins.
    var heldReplications: [PeerIndex: [GroupID: Replication]] = [:]
    /// The time that this node's proposals took to commit.
    package private(set) var commitLatency = CommitLatency()
    var counters = Counters()

    struct Counters {
        var chunksApplied: UInt64 = 0
        var messagesApplied: UInt64 = 0
        var chunksAppended: UInt64 = 0
        var truncations: UInt64 = 0
        var roleChanges: UInt64 = 0
        var elections: UInt64 = 0
        var appendsEmptied: UInt64 = 0
        var appendsSent: UInt64 = 0
    }

    init(_ lower: ReplicaDependencies, _ groups: GroupTable, _ clocks: TopicClocks) {
        shard = lower.shard
        writer = lower.writer
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        peers = lower.transport.peers
        links = lower.transport.links
        self.groups = groups
        self.clocks = clocks
    }

    // MARK: Stepping

    /// Steps a group and performs the effects.
    ///
    /// It does nothing without an active replica.
    ///
    /// If `input` is an append from the leader, `chunks` are its entries.
    package func step(_ slot: GroupSlot, _ input: Input, chunks: [Chunk] = []) {
        let group = groups[slot]
        guard group.hasReplica else { return }
        if case .transfer = input { delegate?.willTransfer(slot) }
        var effects: [Effect] = []
        swap(&effects, &spareEffects)
        defer { swap(&effects, &spareEffects) }
        let (wasLeader, deadline) = (group.isLeader, group.deadline)
        if let watcher {
            step(slot, input, &effects, watchedBy: watcher)
        } else {
            group.step(input, shard.now, liveness(for: input, slot), &effects)
        }
        if group.deadline != deadline { deadlines[slot] = group.deadline }
        earliestDeadline = min(earliestDeadline, group.deadline)
        // Waiters must fail first, because the effects may replace their entries.
        if wasLeader, !group.isLeader { delegate?.didLoseLeadership(slot) }
        guard !effects.isEmpty else { return }
        var isDirty = slot == .meta
        for effect in effects {
            if !effect.isReplication { isDirty = true }
            perform(effect, slot, chunks)
        }
        if isDirty { groups.markDirty(slot) } else { groups.markActive(slot) }
        effects.removeAll(keepingCapacity: true)
    }

    /// Calls `watcher` after each step and before its effects, for the simulator's checkers.
    package func watch(with watcher: ((RaftStep) -> Void)?) { self.watcher = watcher }

    /// Steps every group that has an active replica on this node.
    package func stepAll(_ input: Input) {
        for slot in groups.indices { step(slot, input) }
    }

    /// Steps every group that this node leads.
    package func stepLeaders(_ input: Input) {
        for slot in groups.indices where groups[slot].isLeader { step(slot, input) }
    }

    /// Appends a chunk that this node created as the leader, and starts its replication.
    package func propose(_ slot: GroupSlot, _ chunk: Chunk) {
        if chunk.header.kind == .messages {
            delegate?.didProposeMessages(at: chunk.header.index, in: slot)
            commitLatency.appended(chunk.header.index, inGroupAt: slot, at: shard.now)
        }
        groups[slot].proposedBytes &+= UInt64(chunk.bytes.count)
        append(slot, chunk)
        step(slot, .proposed(kind: .normal, bytes: chunk.bytes.count))
    }

    /// Tells Raft that retention has deleted the start of the log.
    ///
    /// A follower that needs the deleted entries then gets a snapshot.
    package func compact(_ slot: GroupSlot) {
        let id = groups[slot].id
        guard let first = log.groups.firstIndex(id), first.previous > .zero,
            let base = groups[slot].raft?.log.base.index, first.previous > base
        else { return }
        step(slot, .compacted(through: first.previous))
    }

    private func step(
        _ slot: GroupSlot,
        _ input: Input,
        _ effects: inout [Effect],
        watchedBy watcher: (RaftStep) -> Void
    ) {
        let group = groups[slot]
        let before = group.raft
        group.step(input, shard.now, liveness(for: input, slot), &effects)
        guard let before, let after = group.raft else { return }
        watcher(
            RaftStep(
                group: group.id,
                count: group.stepCount,
                input: input,
                effects: effects,
                before: before,
                after: after
            )
        )
    }

    /// Steps a group, if this node knows it.
    package func step(group: GroupID, _ input: Input) {
        if let slot = groups.slotOfGroup[group] { step(slot, input) }
    }

    // MARK: Deadlines

    /// Steps the groups whose deadlines have passed, and recomputes ``nextDeadline``.
    ///
    /// Campaigns that may not start yet are postponed by 10 ms. While all peers are heard, the timers
    /// of idle groups only renew themselves, so they wait for the next sweep (decision 19).
    package func runDeadlines() {
        earliestDeadline = .distantFuture
        var campaigns = 0
        var awaited = 0
        // Each node starts at a different slot, so that nodes do not split each other's votes.
        let share = GroupSlot(offset: groups.count / max(1, peers.count) * ownRank)
        let first = min(nextCampaignSlot ?? share, groups.endIndex)
        nextCampaignSlot = nil
        let (now, soon) = (shard.now, shard.now + .milliseconds(10))
        let idleBound = hearsAllPeers ? max(soon, shard.nextSweep) : soon
        for slots in [first..<groups.endIndex, groups.startIndex..<first] {
            for slot in slots {
                let deadline = deadlines[slot]
                guard deadline <= now else {
                    let bound = deadline < idleBound && groups.isActive(slot) ? soon : idleBound
                    earliestDeadline = min(earliestDeadline, max(deadline, bound))
                    continue
                }
                let mayStart = delegate?.mayCampaign == true && !abstains(slot)
                if groups[slot].isLeader {
                    step(slot, .deadline)
                } else if mayStart, campaigns < Self.campaignsMax {
                    step(slot, .deadline)
                    guard groups[slot].isCampaigning else { continue }
                    campaigns += 1
                    nextCampaignSlot = slot.advanced(by: 1)
                } else if mayStart, awaited < Self.campaignsMax,
                    delegate?.isAwaited(slot) == true
                {
                    step(slot, .deadline)
                    awaited += 1
                } else {
                    earliestDeadline = min(earliestDeadline, soon)
                }
            }
        }
    }

    /// Whether every peer was heard so recently that no timeout for it can end before the next sweep.
    private var hearsAllPeers: Bool {
        peers.present.allSatisfy { peer in
            peer.id == shard.selfID
                || peers.liveness[peer.id].map { shard.now.since($0) < .milliseconds(150) } == true
        }
    }

    /// Records the time at which a group must next be stepped.
    func setDeadline(_ slot: GroupSlot, _ deadline: Instant) {
        deadlines[slot] = deadline
        earliestDeadline = min(earliestDeadline, deadline)
    }

    /// Forgets the deadline of a slot, whose replica is new or no longer active.
    func clearDeadline(_ slot: GroupSlot) { deadlines.store(.distantFuture, at: slot) }

    /// This node's position among the peers, estimated from its ID.
    private var ownRank: Int { max(0, min(Int(shard.selfID.rawValue), peers.count) - 1) }

    /// Whether this node leaves an election to the others because its clock is an outlier.
    ///
    /// Consensus must not depend on clocks. The node therefore waits only if a voter with a good
    /// clock is up, and only before its first attempt.
    private func abstains(_ slot: GroupSlot) -> Bool {
        guard shard.clock.isUnfitToLead(shard.selfID), !groups[slot].isCampaigning else {
            return false
        }
        if let leader = groups[slot].leader, peers.isUp(leader) { return false }
        let voters = groups[slot].raft?.configuration.voters ?? []
        let hasBetterCandidate = voters.contains {
            peers.isUp($0) && !shard.clock.isUnfitToLead($0.node)
        }
        return hasBetterCandidate && shard.now < deadlines[slot] + Self.outlierPatience
    }

    // MARK: Effects

    private func perform(_ effect: Effect, _ slot: GroupSlot, _ chunks: [Chunk]) {
        switch effect {
        case .persist(let state):
            writer.persist(groups[slot].id, term: state.term, votedFor: state.votedFor)
        case .appendControl(let entry, let kind):
            appendControl(slot, entry, kind)
        case .accept(let first, let last):
            accept(slot, first...last, chunks)
        case .send(let message, let node):
            send(message, slot, to: node)
        case .replicate(let node, let request, let first, let last, let budget):
            replicate(
                slot,
                Replication(
                    node: node,
                    request: request,
                    first: first,
                    last: last,
                    byteBudget: budget
                )
            )
        case .committed(let through): applyCommitted(slot, through: through)
        case .role(let change): roleChanged(slot, change)
        case .readReady(let context, let index):
            delegate?.readIndexConfirmed(index, context: context, in: slot)
        case .readFailed(let context): delegate?.readIndexFailed(context: context, in: slot)
        case .configuration: break
        case .transferEnded(let succeeded):
            delegate?.transferEnded(in: slot)
            shard.trace(
                .info,
                "leadership transfer ended",
                [("topic", groups[slot].qualifiedName), ("succeeded", "\(succeeded)")]
            )
        case .snapshotNeeded(let node):
            delegate?.needsSnapshot(node, in: slot)
        }
    }

    private func applyCommitted(_ slot: GroupSlot, through: LogIndex) {
        let group = groups[slot]
        let (id, delegate) = (group.id, delegate)
        delegate?.willCommit(through: through, in: slot)
        if group.isLeader {
            commitLatency.committed(through: through, inGroupAt: slot, at: shard.now)
        }
        while group.applied < through {
            let index = group.applied.next
            guard let chunk = log.groups.chunk(id, at: index) else {
                invariant(false, "entry \(index) of group \(id) is committed and not in memory")
                return
            }
            group.apply(chunk, at: shard.now)
            counters.chunksApplied += 1
            counters.messagesApplied += UInt64(chunk.header.count)
            delegate?.didApply(chunk, in: slot)
        }
        group.checkMissing()
        writer.commit(id, through: through)
        if id == .meta { announceCommit(slot) }
        delegate?.didCommit(in: slot)
    }

    private func appendControl(_ slot: GroupSlot, _ entry: EntryID, _ kind: EntryKind) {
        var control: [UInt8] = []
        let chunkKind: ChunkKind
        switch kind {
        case .noOp, .normal: chunkKind = .noOp
        case .configuration(let configuration):
            chunkKind = .configuration
            configuration.encode(into: &control)
        }
        let chunk = groups[slot].topic.control(
            chunkKind,
            control,
            group: groups[slot].id,
            entry: entry,
            wall: clocks.logTime(slot)
        )
        append(slot, chunk)
    }

    /// Appends a chunk that this node created as the leader, without telling Raft.
    private func append(_ slot: GroupSlot, _ chunk: Chunk) {
        groups[slot].topic.appended(chunk, digester: shard.digester)
        clocks.mergeLogEnd(slot)
        writer.append(groups[slot].id, [chunk], tag: groups[slot].term ?? .zero)
        counters.chunksAppended += 1
    }

    /// Appends a leader's entries to a follower's log, replacing any that conflict.
    private func accept(_ slot: GroupSlot, _ indices: ClosedRange<LogIndex>, _ chunks: [Chunk]) {
        // The accepted entries end with the append, and are normally all of it.
        let isWhole = chunks.first?.header.index == indices.lowerBound
        let accepted = isWhole ? chunks : chunks.filter { indices.contains($0.header.index) }
        invariant(
            UInt64(accepted.count) == indices.upperBound.rawValue - indices.lowerBound.rawValue + 1,
            "\(accepted.count) chunks for \(indices)"
        )
        let id = groups[slot].id
        if let last = log.groups.lastIndex(id), indices.lowerBound <= last {
            groups[slot].topic.truncated(
                from: indices.lowerBound,
                last: chunkBefore(slot, indices.lowerBound)
            )
            counters.truncations += 1
        }
        for chunk in accepted { groups[slot].topic.appended(chunk, digester: shard.digester) }
        clocks.updatedClock(slot)
        if let last = accepted.last?.header, last.kind == .messages {
            delegate?.didAcceptMessages(at: last.index, in: slot)
        }
        writer.append(id, accepted, tag: groups[slot].term ?? .zero)
        counters.chunksAppended += UInt64(accepted.count)
    }

    /// The chunk before `index`, which becomes the last one after a truncation.
    ///
    /// It is normally in memory. The read blocks only if it is the last chunk in the segments.
    private func chunkBefore(_ slot: GroupSlot, _ index: LogIndex) -> Chunk? {
        let id = groups[slot].id
        guard index > LogIndex(1) else { return nil }
        if let chunk = log.groups.chunk(id, at: index.previous) { return chunk }
        guard let plan = log.groups.plan(id, from: index.previous, byteBudget: 1) else {
            return nil
        }
        return (try? log.readBlocking(plan))?.first { $0.header.index == index.previous }
    }

    private func roleChanged(_ slot: GroupSlot, _ change: RoleChange) {
        let group = groups[slot]
        shard.trace(
            .info,
            "role changed",
            [
                ("topic", group.qualifiedName), ("role", "\(change.role)"),
                ("term", "\(change.term)"),
                ("leader", change.leader.map { peers.name(of: $0) } ?? "unknown"),
            ]
        )
        counters.roleChanges += 1
        commitLatency.forgetAppends(inGroupAt: slot)
        if change.role == .leader { counters.elections += 1 }
        groups[slot].leaderlessSince = change.leader == nil ? shard.clock.estimate : nil
        groups[slot].electedAt = change.role == .leader ? shard.now : nil
        groups[slot].electionTime = change.role == .leader ? shard.clock.estimate : nil
        if change.role == .leader {
            groups[slot].topic.beginLeading()
            // Report unreachable peers, or Raft would probe them repeatedly.
            for peer in peers.present where peer.id != shard.selfID && peer.openLink == nil {
                step(slot, .linkEnded(peer.id))
            }
        }

        delegate?.roleChanged(change, in: slot)
        groups.markDirty(slot)
    }
}
