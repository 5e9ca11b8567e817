package import WiberBase
import WiberLog
import WiberReplica
import WiberShard
import WiberStorage
import WiberTransport
package import WiberWire

/// What is done for a group whose log has lost its end.
struct WALRepairTask {
    /// The answer that is awaited.
    var request: UInt64?
    var askedAt = Instant.zero
    /// When the next node may be asked.
    var nextAsk: Instant
    /// How often nodes were asked since something came.
    var asked = 0
    /// Everything up to here was committed when this process had started, as a leader says that was
    /// elected without this replica's help.
    var barrier: LogIndex?
    /// The log begins anew after its segments.
    var isExtending = false
    /// When something came last, or when its absence was reported.
    var since: Instant

    init(at now: Instant) {
        nextAsk = now
        since = now
    }
}

/// Restores the entries that the write-ahead log has lost.
///
/// Groups whose write-ahead log was damaged (docs/invariants.md, "Torn writes", "Suspect logs"):
/// silent until they are whole again.
///
/// Lost entries with a name are put back as they were, by whoever has them, committed or not; so
/// replicas that are damaged in different places heal each other without a leader. What cannot be
/// put back, or has no name, makes the group suspect: then its log must hold all that a leader
/// has committed after this process greeted it. The leader forgets at the greeting what
/// the process before had acknowledged, so nothing can be committed later by such a word.
package final class WALRepair {
    private let shard: ShardContext
    private let log: LogScheduler
    private let links: PeerTransport
    private let lifecycle: ReplicaLifecycle
    private let repairClient: RepairClient

    /// What is done for groups that are not in use because they were damaged.
    private var walDamages: [GroupID: WALRepairTask] = [:]
    private(set) var counters = Counters()

    struct Counters {
        var repairs: UInt64 = 0
        var groupsHealed: UInt64 = 0
    }

    init(_ lower: RepairDependencies, _ repairClient: RepairClient) {
        shard = lower.shard
        log = lower.storage.log
        links = lower.transport.links
        lifecycle = lower.replicas.lifecycle
        self.repairClient = repairClient
    }

    /// The most lost entries that are asked for at once.
    private static let lostEntriesMax = 64

    private func walDamage(awaiting request: UInt64) -> GroupID? {
        walDamages.first { $0.value.request == request }?.key
    }

    func sweep() {
        for group in walDamages.keys.sorted() {
            guard let task = walDamages[group] else { continue }
            guard log.store.isImpaired(group) else {
                walDamages[group] = nil
                continue
            }
            if task.request != nil, shard.now.since(task.askedAt) > repairClient.repairAnswerWait {
                walDamages[group]?.request = nil
            }
            if shard.now.since(task.since) > shard.limits.repairWait { reportStall(group) }
            treat(group)
        }
    }

    private func reportStall(_ group: GroupID) {
        walDamages[group]?.since = shard.now
        let facts = [
            ("group", "\(group)"), ("lost", "\(log.store.lostEntries(group, max: 8).count)"),
        ]
        shard.trace(.error, "group waiting for entries that no live node has", facts)
    }

    /// Does the next thing for a group, unless an answer is due.
    private func treat(_ group: GroupID) {
        guard let task = walDamages[group], task.request == nil, task.nextAsk <= shard.now,
            log.store.recovery(of: group) == nil, !log.store.isInstalling(group)
        else { return }
        if task.isExtending {
            extend(group, task)
        } else if let holder = nextHolder(group) {
            if log.store.isSuspect(group) || task.asked % 3 == 2 {
                askBarrier(group, holder)
            } else {
                askLost(group, holder, isCommitted: task.asked % 3 == 1)
            }
        }
    }

    /// The node to ask; there is a pause after each round.
    private func nextHolder(_ group: GroupID) -> Int? {
        let holders = repairClient.holders(of: group)
        guard let task = walDamages[group], !holders.isEmpty else {
            walDamages[group]?.nextAsk = shard.now + shard.limits.repairPause
            return nil
        }
        let place = log.store.isSuspect(group) ? task.asked : task.asked / 3
        walDamages[group]?.asked += 1
        if (place + 1) % holders.count == 0 {
            walDamages[group]?.nextAsk = shard.now + shard.limits.repairPause
        }
        return holders[place % holders.count]
    }

    private func sent(_ group: GroupID, _ request: UInt64) {
        walDamages[group]?.request = request
        walDamages[group]?.askedAt = shard.now
    }

    /// Asks for lost entries by their names, or for what is committed in their place.
    private func askLost(_ group: GroupID, _ holder: Int, isCommitted: Bool) {
        let lost = log.store.lostEntries(group, max: Self.lostEntriesMax)
        guard let first = lost.first, let last = lost.last else { return }
        let request = shard.token()
        sent(group, request)
        guard !isCommitted else {
            return askCommitted(group, first.index, last.index, request, holder)
        }
        let entries = lost.map {
            LostEntriesRequest.Entry(index: $0.index, term: $0.term, checksum: $0.checksum)
        }
        repairClient.send(
            .lostEntriesRequest(
                LostEntriesRequest(request: request, group: group, entries: entries)
            ),
            to: holder
        )
    }

    private func askCommitted(
        _ group: GroupID,
        _ first: LogIndex,
        _ last: LogIndex,
        _ request: UInt64,
        _ holder: Int
    ) {
        repairClient.send(
            .repairRequest(
                RepairRequest(
                    request: request,
                    group: group,
                    first: first,
                    last: last,
                    byteBudget: UInt32(RepairTask.byteBudget)
                )
            ),
            to: holder
        )
    }

    private func askBarrier(_ group: GroupID, _ holder: Int) {
        let request = shard.token()
        sent(group, request)
        links.send(
            .readIndexRequest(ReadIndexRequest(request: request, group: group)),
            to: holder
        )
    }

    /// A leader has said how far the log is committed, or a node that it does not lead.
    private func barrierReply(_ group: GroupID, _ index: LogIndex?) {
        walDamages[group]?.request = nil
        if let index, walDamages[group]?.isExtending == false, log.store.distrust(group) {
            let needed = log.store.neededIndex(group)
            walDamages[group]?.barrier = Mutant.barrierSkipped.isOn ? needed : max(index, needed)
            walDamages[group]?.isExtending = true
            walDamages[group]?.asked = 0
            walDamages[group]?.nextAsk = shard.now
            shard.trace(
                .warning,
                "refetching log tail",
                [("group", "\(group)"), ("through", "\(index)")]
            )
        }
        treat(group)
    }

    /// Fetches committed entries up to the barrier; then the group is whole.
    private func extend(_ group: GroupID, _ task: WALRepairTask) {
        guard let barrier = task.barrier else { return }
        let last = log.store.lastIndex(group) ?? log.store.firstIndexInMemory(group).previous
        if last >= barrier {
            _ = log.store.trust(group)  // Until all of it is durable: at one of the next sweeps.
        } else if !log.store.mustWait(group), let holder = nextHolder(group) {
            let request = shard.token()
            sent(group, request)
            askCommitted(group, last.next, barrier, request, holder)
        }
    }

    /// Entries came, or none.
    private func receiveEntries(_ group: GroupID, _ chunks: [Chunk]) {
        walDamages[group]?.request = nil
        var count = 0
        if walDamages[group]?.isExtending == true, let barrier = walDamages[group]?.barrier {
            count = log.store.extend(group, chunks, through: barrier)
        } else {
            for chunk in chunks where log.store.fill(group, chunk) { count += 1 }
        }
        if count > 0 {
            counters.repairs += UInt64(count)
            walDamages[group]?.since = shard.now
            walDamages[group]?.nextAsk = shard.now
        }
        treat(group)
    }

    /// All of a group's log is durable again.
    package func didRepair(_ group: GroupID) {
        walDamages[group] = nil
        guard let summary = log.store.describe(group) else { return }
        counters.groupsHealed += 1
        shard.trace(.info, "group repaired", [("group", "\(group)"), ("last", "\(summary.last)")])
        lifecycle.setRecovered(summary, for: group)
    }

    /// Starts restoring the log of a group that is impaired at the start.
    func begin(_ group: GroupID) { walDamages[group] = WALRepairTask(at: shard.now) }

    /// Ends the work for a group.
    func forget(_ group: GroupID) { walDamages[group] = nil }

    /// Sends the next request for a group at the next sweep.
    func askSoon(_ group: GroupID) { walDamages[group]?.nextAsk = shard.now }

    /// Whether any log is being restored.
    var isRepairing: Bool { !walDamages.isEmpty }

    /// Takes a read index, and returns whether a repair had asked for it.
    package func receive(_ reply: ReadIndexReply) -> Bool {
        guard let group = walDamage(awaiting: reply.request) else { return false }
        barrierReply(group, reply.index)
        return true
    }

    /// Takes entries, and returns whether a repair had asked for them.
    func receive(_ reply: RepairReply, _ chunks: [Chunk]) -> Bool {
        guard walDamage(awaiting: reply.request) == reply.group else { return false }
        receiveEntries(reply.group, chunks)
        return true
    }
}
