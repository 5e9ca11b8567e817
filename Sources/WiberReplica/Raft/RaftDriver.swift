package import WiberBase
import WiberLog
package import WiberRaft
import WiberShard
import WiberStorage
import WiberTopic
import WiberTransport

/// Steps the Raft state machine of each group, and carries out its effects.
///
/// What drives the groups' consensus: inputs to the core, and what its effects ask for.
package final class RaftDriver {
    let shard: ShardContext
    let log: LogScheduler
    let diskReads: DiskReads
    let peers: PeerTable
    let links: PeerTransport
    let groups: GroupTable
    private let clocks: TopicClocks
    unowned var delegate: (any ReplicaDelegate)?

    /// Sees each step of each Raft core, before what follows from it is done; the simulator's.
    package var watcher: ((RaftStep) -> Void)?
    /// The first slot that may campaign next, while many want to.
    private var nextCampaign: Int?
    /// When consensus of each group wants to be stepped, by slot; ``Instant/distantFuture`` without one.
    private var deadlines: ContiguousArray<Instant> = []
    /// Not later than the earliest deadline of any group.
    package private(set) var nextDeadline = Instant.zero
    /// The appends that wait for a peer's link to become writable, by peer index and group.
    ///
    /// Raft has one outstanding per group and term, and the latest term wins.
    var heldReplications: [Int: [GroupID: Replication]] = [:]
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
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        peers = lower.transport.peers
        links = lower.transport.links
        self.groups = groups
        self.clocks = clocks
    }

    private func committed(_ slot: Int, _ through: LogIndex) {
        let id = groups[slot].id
        delegate?.willCommit(through: through, in: slot)
        if groups[slot].isLeader {
            commitLatency.committed(through: through, inGroupAt: slot, at: shard.now)
        }
        while groups[slot].applied < through {
            let index = groups[slot].applied.next
            guard let chunk = log.withStore({ $0.chunk(id, at: index) }) else {
                invariant(false, "entry \(index) of group \(id) is committed and not in memory")
                return
            }
            groups[slot].applied = index
            groups[slot].topic.applied(chunk)
            counters.chunksApplied += 1
            counters.messagesApplied += UInt64(chunk.header.count)
            if groups[slot].isLeader, groups[slot].topic.mayTrim {
                groups[slot].topic.feedHead(chunk)
            }
            groups[slot].topic.countPublishes(UInt64(chunk.header.count), now: shard.now)
            groups[slot].lastMessageTime = Self.lastTime(chunk) ?? groups[slot].lastMessageTime
            delegate?.didApply(chunk, in: slot)
        }
        log.store.commit(id, through: through)
        delegate?.didCommit(in: slot)
        groups.markDirty(slot)
    }

    /// The time of a chunk's last message, from the last row of its table.
    static func lastTime(_ chunk: Chunk) -> Timestamp? {
        guard chunk.header.count > 0 else { return nil }
        let row = ChunkHeader.size + (Int(chunk.header.count) - 1) * ChunkHeader.rowSize
        let delta = chunk.bytes.withUnsafeBytes { bytes -> UInt32 in
            var reader = ByteReader(bytes, at: row + 4)
            return (try? reader.integer(UInt32.self)) ?? 0
        }
        return Timestamp(chunk.header.baseTime.rawValue &+ UInt64(delta))
    }

    /// Steps a group and does what follows.
    ///
    /// `chunks` came beside the append message in `input`.
    package func step(_ slot: Int, _ input: Input, chunks: [Chunk] = []) {
        guard groups[slot].raft != nil else { return }
        var effects: [Effect] = []
        groups[slot].stepCount &+= 1
        if let watcher {
            step(slot, input, &effects, watchedBy: watcher)
        } else {
            noteDeadline(slot, groups[slot].step(input, shard.now, peers.liveness, &effects))
        }
        // Before anything of another leader is taken in: what waits may be replaced by it.
        if !groups[slot].isLeader { delegate?.isNotLeading(slot) }
        for effect in effects { perform(effect, slot, chunks) }
        if !effects.isEmpty { groups.markDirty(slot) }
    }

    private func step(
        _ slot: Int,
        _ input: Input,
        _ effects: inout [Effect],
        watchedBy watcher: (RaftStep) -> Void
    ) {
        let group = groups[slot]
        let before = group.raft
        noteDeadline(slot, group.step(input, shard.now, peers.liveness, &effects))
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

    /// Consensus of a group may want to be stepped at another time.
    func noteDeadline(_ slot: Int, _ deadline: Instant) {
        deadlines[slot] = deadline
        nextDeadline = min(nextDeadline, deadline)
    }

    /// Steps every group that has a replica here.
    package func stepAll(_ input: Input) {
        for slot in groups.indices { step(slot, input) }
    }

    private func perform(_ effect: Effect, _ slot: Int, _ chunks: [Chunk]) {
        let id = groups[slot].id
        switch effect {
        case .persist(let state):
            log.store.persist(id, term: state.term, votedFor: state.votedFor)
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
        case .committed(let through): committed(slot, through)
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
                [("topic", groups[slot].configuration.name), ("succeeded", "\(succeeded)")]
            )
        case .snapshotNeeded(let node):
            delegate?.needsSnapshot(node, in: slot)
        }
    }

    private func appendControl(_ slot: Int, _ entry: EntryID, _ kind: EntryKind) {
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

    /// Appends a chunk that this node made as the leader; the core must be told separately.
    private func append(_ slot: Int, _ chunk: Chunk) {
        groups[slot].topic.appended(chunk, digester: shard.digester)
        clocks.mergeLogEnd(slot)
        log.store.append(groups[slot].id, [chunk], tag: groups[slot].raft?.currentTerm ?? .zero)
        counters.chunksAppended += 1
    }

    /// Appends a chunk that this node made as the leader, and starts its replication.
    package func propose(_ slot: Int, _ chunk: Chunk) {
        if chunk.header.kind == .messages {
            delegate?.didProposeMessages(at: chunk.header.index, in: slot)
            commitLatency.appended(chunk.header.index, inGroupAt: slot, at: shard.now)
        }
        groups[slot].proposedBytes &+= UInt64(chunk.bytes.count)
        append(slot, chunk)
        step(slot, .proposed(kind: .normal, bytes: chunk.bytes.count))
    }

    private func accept(_ slot: Int, _ indices: ClosedRange<LogIndex>, _ chunks: [Chunk]) {
        let accepted = chunks.filter { indices.contains($0.header.index) }
        invariant(
            UInt64(accepted.count) == indices.upperBound.rawValue - indices.lowerBound.rawValue + 1,
            "\(accepted.count) chunks for \(indices)"
        )
        let id = groups[slot].id
        if let last = log.withStore({ $0.lastIndex(id) }), indices.lowerBound <= last {
            groups[slot].topic.truncated(
                from: indices.lowerBound,
                last: chunkBefore(slot, indices.lowerBound)
            )
            counters.truncations += 1
        }
        for chunk in accepted { groups[slot].topic.appended(chunk, digester: shard.digester) }
        clocks.topicClock(slot)
        if let last = accepted.last?.header, last.kind == .messages {
            delegate?.didAcceptMessages(at: last.index, in: slot)
        }
        log.store.append(id, accepted, tag: groups[slot].raft?.currentTerm ?? .zero)
        counters.chunksAppended += UInt64(accepted.count)
    }

    /// The chunk before an index: in memory, since a truncated tail never reaches a segment's end
    /// but by one entry, whose chunk the log keeps.
    private func chunkBefore(_ slot: Int, _ index: LogIndex) -> Chunk? {
        let id = groups[slot].id
        guard index > LogIndex(1) else { return nil }
        if let chunk = log.store.chunk(id, at: index.previous) { return chunk }
        guard let plan = log.store.plan(id, from: index.previous, byteBudget: 1) else { return nil }
        return (try? log.readBlocking(plan))?.first { $0.header.index == index.previous }
    }

    private func roleChanged(_ slot: Int, _ change: RoleChange) {
        let group = groups[slot]
        shard.trace(
            .info,
            "role changed",
            [
                ("topic", group.configuration.name), ("role", "\(change.role)"),
                ("term", "\(change.term)"),
                ("leader", change.leader.map { peers.name(of: $0) } ?? "unknown"),
            ]
        )
        counters.roleChanges += 1
        commitLatency.forgetAppends(inGroupAt: slot)
        if change.role == .leader { counters.elections += 1 }
        groups[slot].leaderlessSince = change.leader == nil ? shard.clock.estimate : nil
        groups[slot].electedAt = change.role == .leader ? shard.now : nil
        if change.role == .leader {
            groups[slot].topic.beginLeading()
            // It would ask them again and again.
            for peer in peers.present where peer.id != shard.selfID && peer.openLink == nil {
                step(slot, .linkEnded(peer.id))
            }
        }
        groups[slot].topic.forgetArchived()
        delegate?.roleChanged(change, in: slot)
        groups.markDirty(slot)
    }

    /// What files have gone is no part of the log any more: who needs it gets a snapshot.
    package func compact(_ slot: Int) {
        let id = groups[slot].id
        guard let first = log.withStore({ $0.firstIndex(id) }), let raft = groups[slot].raft,
            first.previous > raft.log.base.index
        else { return }
        step(slot, .compacted(through: first.previous))
    }

    /// The most campaigns that begin in 10 ms, and as many for topics in which somebody waits: thousands
    /// that lose their leaders at once would otherwise keep each other from getting new ones.
    private static let campaignsAtOnce = 16

    package func runDeadlines() {
        nextDeadline = .distantFuture
        var campaigns = 0
        var awaited = 0
        // Each node begins at another topic, so that they do not run against each other.
        let first = min(nextCampaign ?? groups.count / max(1, peers.count) * ownPlace, groups.count)
        nextCampaign = nil
        for slots in [first..<groups.count, 0..<first] {
            for slot in slots where deadlines[slot] != .distantFuture {
                let deadline = deadlines[slot]
                let mayStart =
                    deadline <= shard.now && delegate?.mayCampaign == true && !abstains(slot)
                if deadline <= shard.now, groups[slot].isLeader {
                    step(slot, .deadline)
                } else if mayStart, campaigns < Self.campaignsAtOnce {
                    step(slot, .deadline)
                    guard groups[slot].isCampaigning else { continue }
                    campaigns += 1
                    nextCampaign = slot + 1
                } else if mayStart, awaited < Self.campaignsAtOnce,
                    delegate?.isAwaited(slot) == true
                {
                    step(slot, .deadline)
                    awaited += 1
                } else {
                    nextDeadline = min(
                        nextDeadline,
                        max(deadline, shard.now + .milliseconds(10))
                    )
                }
            }
        }
    }

    /// This node's place in `peers`.
    private var ownPlace: Int { max(0, min(Int(shard.selfID.rawValue), peers.count) - 1) }

    /// How long an outlier lets the other replicas try before it campaigns: two more timeouts.
    private static let outlierPatience = Instant.Span.milliseconds(1_600)

    /// Whether this node leaves an election to the others because its clock is an outlier.
    ///
    /// Consensus must not depend on clocks. The node therefore waits only if a voter with a good
    /// clock is up, and only before its first attempt.
    private func abstains(_ slot: Int) -> Bool {
        guard shard.clock.shuns(shard.selfID), !groups[slot].isCampaigning else { return false }
        if let leader = groups[slot].leader, peers.isUp(leader) { return false }
        let voters = groups[slot].raft?.configuration.voters ?? []
        let hasBetter = voters.contains { peers.isUp($0) && !shard.clock.shuns($0.node) }
        return hasBetter && shard.now < deadlines[slot] + Self.outlierPatience
    }

    /// Forgets the deadline of a slot, whose replica is new or no longer active.
    func clearDeadline(_ slot: Int) { deadlines.store(.distantFuture, at: slot) }

    /// Steps every group that this node leads.
    package func stepLeaders(_ input: Input) {
        for slot in groups.indices where groups[slot].isLeader { step(slot, input) }
    }

    /// Steps a group, if this node knows it.
    package func step(group: GroupID, _ input: Input) {
        if let slot = groups.slotOfGroup[group] { step(slot, input) }
    }
}
