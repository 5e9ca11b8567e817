package import WiberBase
import WiberLog
import WiberRaft
import WiberRepair
import WiberReplica
import WiberShard
import WiberStorage
import WiberTopic
import WiberTransport

/// Applies the limits of topics, and deletes the segments that have expired.
///
/// Retention: the leader decides in the log, message by message; files follow once every replica
/// whose node is there has their entries (docs/invariants.md, "Log trimming").
package final class Retention {
    private let shard: ShardContext
    private let log: LogScheduler
    private let diskReads: DiskReads
    private let peers: PeerTable
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let consensus: RaftDriver
    private let eraser: Eraser
    private let commits: CommitQueue
    private let backups: Backups
    private let archiver: Archiver

    /// The state of each group, by slot.
    private var states: ContiguousArray<State> = []

    private final class State {
        /// Whether the oldest chunks are being read.
        var isReadingHead = false
        /// Every replica holds the log up to here, as the leader announced in the log.
        var replicatedTo = LogIndex.zero
        var announcedFirst = Sequence(1)
        var lastAnnouncement = Instant.zero
    }
    private var counters = Counters()

    private struct Counters {
        var messagesExpired: UInt64 = 0
        var trims: UInt64 = 0
    }

    init(
        _ lower: BrokerDependencies,
        _ commits: CommitQueue,
        _ backups: Backups,
        _ archiver: Archiver
    ) {
        shard = lower.shard
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        peers = lower.transport.peers
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        consensus = lower.replicas.consensus
        eraser = lower.repair.eraser
        self.commits = commits
        self.backups = backups
        self.archiver = archiver
    }

    /// Proposes an expiry that no publish has carried, and loads what the next one needs.
    package func sweep(_ slot: Int) {
        guard groups[slot].isLeader, groups[slot].id != .meta, !shard.isStopping,
            !groups[slot].configuration.isRestoring
        else { return }
        let expired = clocks.expireMessages(slot)
        counters.messagesExpired += UInt64(expired)
        guard
            groups[slot].topic.mayTrim || groups[slot].topic.idCount > 0
                || groups[slot].topic.removalQueueCount > 0
                || groups[slot].topic.firstSequence > states[slot].announcedFirst
        else { return }
        loadHead(slot)
        archiver.exportIfDue(slot)
        guard groups[slot].raft?.refusal == nil else { return }
        if groups[slot].topic.firstSequence > states[slot].announcedFirst,
            shard.now.since(states[slot].lastAnnouncement) > .seconds(2)
        {
            return announceReplicated(slot)
        }
        guard groups[slot].topic.isBuilderEmpty, let raft = groups[slot].raft,
            groups[slot].applied == raft.lastIndex
        else { return }
        let entry = EntryID(index: raft.lastIndex.next, term: raft.currentTerm)
        let chunk = groups[slot].topic.trimChunk(
            group: groups[slot].id,
            entry: entry,
            wall: clocks.logTime(slot),
            expiry: clocks.expiryTime(slot)
        )
        if let chunk {
            counters.trims += 1
            consensus.propose(slot, chunk)
        }
    }

    /// Tells every replica, in the log, how far all of them hold it: below that files may go.
    ///
    /// Who is absent for long, or has had no room for long, does not count, and gets a snapshot later.
    private func announceReplicated(_ slot: Int) {
        states[slot].lastAnnouncement = shard.now
        // Under load something is always open, or on its way.
        commits.seal(slot)
        guard let raft = groups[slot].raft else { return }
        var lowest = groups[slot].applied
        for node in groups[slot].members
        where node.node != shard.selfID && !isAbsent(node, slot) && !peers.isStuck(node) {
            lowest = min(lowest, raft.progress(of: node)?.match ?? .zero)
        }
        // Who is behind is asked again; what it lacks may be what the others could delete.
        if lowest == groups[slot].applied {
            states[slot].announcedFirst = groups[slot].topic.firstSequence
        }
        guard lowest > states[slot].replicatedTo else { return }
        var bytes: [UInt8] = []
        bytes.appendInteger(lowest.rawValue)
        consensus.propose(
            slot,
            groups[slot].topic.control(
                .trim,
                bytes,
                group: groups[slot].id,
                entry: EntryID(index: raft.lastIndex.next, term: raft.currentTerm),
                wall: clocks.logTime(slot)
            )
        )
    }

    /// Whether nothing was heard of a replica's node for long, since this node leads at least.
    private func isAbsent(_ node: NodeID, _ slot: Int) -> Bool {
        let elected = groups[slot].electedAt ?? shard.now
        let heard = max(peers.liveness[node] ?? elected, elected)
        return shard.now.since(heard) > shard.limits.replicaAbsence
    }

    /// Deletes files that were still needed when the leader announced how far all hold the topic: by ids
    /// that are forgotten now.
    package func deleteExpiredFiles(_ slot: Int) {
        if groups[slot].raft != nil, states[slot].replicatedTo > .zero { trimFiles(slot) }
        consensus.compact(slot)
    }

    /// Gives the topic the oldest messages' sizes and times, as its leader; goes on with each commit and
    /// each read, so that as much can leave as comes.
    func loadHead(_ slot: Int) {
        // Many small chunks, or some large ones.
        var budget = 16 << 20
        while budget > 0, !states[slot].isReadingHead,
            let sequence = groups.withTopic(slot, { $0.headNeeds })
        {
            budget -= 4 << 10
            switch groups.locate(of: sequence, slot) {
            case .chunk(let chunk):
                budget -= chunk.bytes.count
                groups[slot].topic.feedHead(chunk)
            case .plan(let plan):
                readHead(plan, slot)
            case .gap, .end: return
            }
        }
    }

    private func feedHead(_ chunks: [Chunk], _ slot: Int) {
        states[slot].isReadingHead = false
        for chunk in chunks where chunk.header.count > 0 { groups[slot].topic.feedHead(chunk) }
        if groups[slot].isLeader, !chunks.isEmpty { loadHead(slot) }
    }

    /// Applies what the leader announced, and deletes the files that nobody needs any more.
    package func applyTrim(_ slot: Int, _ chunk: Chunk) {
        guard chunk.header.removalCount == 0 else { return }
        let announced = chunk.bytes.withUnsafeBytes { bytes -> UInt64 in
            var reader = ByteReader(bytes, at: ChunkHeader.size)
            return (try? reader.integer(UInt64.self)) ?? 0
        }
        let through = LogIndex(min(announced, groups[slot].applied.rawValue))
        guard through > states[slot].replicatedTo else { return }
        states[slot].replicatedTo = through
        trimFiles(slot)
    }

    /// Deletes the files that nobody needs any more, as far as the leader has announced it.
    func trimFiles(_ slot: Int) {
        eraser.willTrim(slot)
        let through = states[slot].replicatedTo
        // Ids that are still remembered are read again at a restart: their entries stay.
        let oldest = Mutant.idsTrimmed.isOn ? nil : groups[slot].topic.oldestIDIndex
        let kept = oldest?.previous ?? through
        log.store.trim(
            groups[slot].id,
            below: min(groups[slot].topic.firstSequence, backups.firstBackedUp(groups[slot].id)),
            index: min(through, kept)
        )
    }

    /// Forgets the state of a slot, which now holds another group or none.
    func reset(_ slot: Int) { states.store(State(), at: slot) }

    private func readHead(_ plan: ReadPlan, _ slot: Int) {
        let id = groups[slot].id
        states[slot].isReadingHead = true
        diskReads.start(plan) { [unowned self] event in
            guard let slot = groups.slotOfGroup[id] else { return }
            switch event {
            case .done(let chunks, _): feedHead(chunks, slot)
            case .failed, .trimmed: states[slot].isReadingHead = false
            case .reissued: states[slot].isReadingHead = true
            case .waitingForRepair: break
            }
        }
    }

    /// Forgets the progress of a retired replica.
    func didRetire(_ slot: Int) {
        states[slot].replicatedTo = .zero
        states[slot].isReadingHead = false
    }

    var metrics: [Metric] {
        [
            .counter("wiber_trims_total", "Retention trims proposed by this node.", counters.trims),
            .counter(
                "wiber_messages_expired_total",
                "Messages whose TTL this node expired as leader.",
                counters.messagesExpired
            ),
        ]
    }
}
