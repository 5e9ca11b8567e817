package import WiberBase
import WiberLog
package import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Restores the entries that a damaged write-ahead log has lost.
///
/// The replica takes no part in Raft until its log is intact (docs/design/repair.md#damaged-wal).
/// Entries whose index, term and checksum are known are restored from any replica, committed or
/// not. Replicas that are damaged in different places can therefore repair each other without a
/// leader (docs/design/write-ahead-log.md#torn-writes).
///
/// If an entry is unknown or cannot be restored, the log is *suspect*. It must then be refetched up
/// to a commit index that a leader has confirmed since this process connected
/// (docs/design/repair.md#suspect-logs). On handshake the leader resets this follower's match
/// index, so acknowledgements from before the restart cannot count towards a later commit.
package final class WALRepair {
    private let shard: ShardContext
    private let log: LogScheduler
    private let maintenance: SegmentMaintenance
    private let links: PeerTransport
    private let lifecycle: ReplicaLifecycle
    private let repairClient: RepairClient

    /// The maximum number of lost entries in one request.
    private static let lostEntriesMax = 64

    /// The repairs in progress.
    private var tasks: [GroupID: WALRepairTask] = [:]
    private(set) var counters = Counters()

    struct Counters {
        var repairs: UInt64 = 0
        var groupsRepaired: UInt64 = 0
    }

    init(_ lower: RepairDependencies, _ repairClient: RepairClient) {
        shard = lower.shard
        maintenance = lower.maintenance
        log = lower.storage.log
        links = lower.transport.links
        lifecycle = lower.replicas.lifecycle
        self.repairClient = repairClient
    }

    /// Whether any log is being restored.
    var isRepairing: Bool { !tasks.isEmpty }

    // MARK: Events

    /// Starts restoring the log of a group that is impaired at startup.
    func begin(_ group: GroupID) { tasks[group] = WALRepairTask(at: shard.now) }

    /// Expires unanswered requests, reports stalled repairs, and sends the next requests.
    func sweep() {
        for group in tasks.keys.sorted() {
            guard let task = tasks[group] else { continue }
            guard log.groups.isImpaired(group) else {
                tasks[group] = nil
                continue
            }
            if task.request != nil, shard.now.since(task.requestedAt) > repairClient.replyTimeout {
                tasks[group]?.request = nil
            }
            if shard.now.since(task.since) > shard.limits.repairWait { reportStall(group) }
            advance(group)
        }
    }

    /// Takes a read index, and returns whether a repair had asked for it.
    package func receive(_ reply: ReadIndexReply) -> Bool {
        guard let group = findGroup(awaiting: reply.request) else { return false }
        receiveBarrier(group, reply.index)
        return true
    }

    /// Takes entries, and returns whether a repair had asked for them.
    func receive(_ reply: RepairReply, _ chunks: [Chunk]) -> Bool {
        guard findGroup(awaiting: reply.request) == reply.group else { return false }
        receiveEntries(reply.group, chunks)
        return true
    }

    /// Ends the repair of a group whose log is intact and durable again.
    package func didRepair(_ group: GroupID) {
        tasks[group] = nil
        guard let summary = log.groups.describe(group) else { return }
        counters.groupsRepaired += 1
        shard.trace(.info, "group repaired", [("group", "\(group)"), ("last", "\(summary.last)")])
        lifecycle.setRecovered(summary, for: group)
    }

    /// Sends the next request for a group at the next sweep.
    func retrySoon(_ group: GroupID) { tasks[group]?.nextRequestAt = shard.now }

    /// Ends the work for a group.
    func forget(_ group: GroupID) { tasks[group] = nil }

    // MARK: Requests

    /// Sends a group's next request, unless one is outstanding.
    ///
    /// Each source is asked for the lost entries, then for committed entries at their indices, and
    /// then for a barrier. A suspect log needs only the barrier.
    private func advance(_ group: GroupID) {
        guard let task = tasks[group], task.request == nil, task.nextRequestAt <= shard.now,
            log.groups.recovery(of: group) == nil, !log.groups.isInstalling(group)
        else { return }
        if task.isExtending {
            extend(group, task)
        } else if let source = nextSource(group) {
            if log.groups.isSuspect(group) || task.attempts % 3 == 2 {
                requestBarrier(group, source)
            } else {
                requestLost(group, source, isCommitted: task.attempts % 3 == 1)
            }
        }
    }

    /// Fetches committed entries up to the barrier, and then returns the replica to service.
    private func extend(_ group: GroupID, _ task: WALRepairTask) {
        guard let barrier = task.barrier else { return }
        let last = log.groups.lastIndex(group) ?? log.groups.firstIndexInMemory(group).previous
        if last >= barrier {
            // This fails until the entries are durable, and a later sweep repeats it.
            _ = maintenance.trust(group)
        } else if !log.groups.mustWait(group), let source = nextSource(group) {
            let request = shard.token()
            recordRequest(group, request)
            requestCommitted(group, last.next, barrier, request, source)
        }
    }

    /// The index of the next peer to ask, in round-robin order with a pause after each round.
    private func nextSource(_ group: GroupID) -> PeerIndex? {
        let sources = repairClient.sources(of: group)
        guard let task = tasks[group], !sources.isEmpty else {
            tasks[group]?.nextRequestAt = shard.now + shard.limits.repairPause
            return nil
        }
        let cursor = log.groups.isSuspect(group) ? task.attempts : task.attempts / 3
        tasks[group]?.attempts += 1
        if (cursor + 1) % sources.count == 0 {
            tasks[group]?.nextRequestAt = shard.now + shard.limits.repairPause
        }
        return sources[cursor % sources.count]
    }

    /// Requests the lost entries themselves, or the committed entries at their indices.
    private func requestLost(_ group: GroupID, _ source: PeerIndex, isCommitted: Bool) {
        let lost = log.groups.lostEntries(group, max: Self.lostEntriesMax)
        guard let first = lost.first, let last = lost.last else { return }
        let request = shard.token()
        recordRequest(group, request)
        guard !isCommitted else {
            return requestCommitted(group, first.index, last.index, request, source)
        }
        let entries = lost.map {
            LostEntriesRequest.Entry(index: $0.index, term: $0.term, checksum: $0.checksum)
        }
        repairClient.send(
            .lostEntriesRequest(
                LostEntriesRequest(request: request, group: group, entries: entries)
            ),
            to: source
        )
    }

    private func requestCommitted(
        _ group: GroupID,
        _ first: LogIndex,
        _ last: LogIndex,
        _ request: UInt64,
        _ source: PeerIndex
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
            to: source
        )
    }

    private func requestBarrier(_ group: GroupID, _ source: PeerIndex) {
        let request = shard.token()
        recordRequest(group, request)
        links.send(
            .readIndexRequest(ReadIndexRequest(request: request, group: group)),
            to: source
        )
    }

    private func recordRequest(_ group: GroupID, _ request: UInt64) {
        tasks[group]?.request = request
        tasks[group]?.requestedAt = shard.now
    }

    private func reportStall(_ group: GroupID) {
        tasks[group]?.since = shard.now
        let fields = [
            ("group", "\(group)"), ("lost", "\(log.groups.lostEntries(group, max: 8).count)"),
        ]
        shard.trace(.error, "group waiting for entries that no live node has", fields)
    }

    // MARK: Replies

    private func findGroup(awaiting request: UInt64) -> GroupID? {
        tasks.first { $0.value.request == request }?.key
    }

    /// Handles a leader's commit index.
    ///
    /// `index` is `nil` if the peer could not confirm one.
    private func receiveBarrier(_ group: GroupID, _ index: LogIndex?) {
        tasks[group]?.request = nil
        if let index, tasks[group]?.isExtending == false, maintenance.distrust(group) {
            let needed = log.groups.neededIndex(group)
            tasks[group]?.barrier = max(index, needed)
            if Mutant.barrierSkipped.isOn { tasks[group]?.barrier = needed }
            tasks[group]?.isExtending = true
            tasks[group]?.attempts = 0
            tasks[group]?.nextRequestAt = shard.now
            shard.trace(
                .warning,
                "refetching log tail",
                [("group", "\(group)"), ("through", "\(index)")]
            )
        }
        advance(group)
    }

    /// Adds the entries of a reply to the log.
    ///
    /// The reply may be empty.
    private func receiveEntries(_ group: GroupID, _ chunks: [Chunk]) {
        tasks[group]?.request = nil
        var count = 0
        if tasks[group]?.isExtending == true, let barrier = tasks[group]?.barrier {
            count = maintenance.extend(group, chunks, through: barrier)
        } else {
            for chunk in chunks where maintenance.fill(group, chunk) { count += 1 }
        }
        if count > 0 {
            counters.repairs += UInt64(count)
            tasks[group]?.since = shard.now
            tasks[group]?.nextRequestAt = shard.now
        }
        advance(group)
    }
}
