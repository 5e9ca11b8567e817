package import WiberBase
import WiberLog
package import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Sends snapshots to followers whose logs end before the leader's starts, and installs them.
///
/// A snapshot (Raft §7) is only the first entry of the leader's log, with its configuration. That
/// is enough because the log is the topic, and each chunk header records the topic's state. The
/// rest follows by normal replication (docs/design/repair.md#snapshots).
package final class SnapshotTransfer {
    private let shard: ShardContext
    private let log: LogScheduler
    private let maintenance: SegmentMaintenance
    private let diskReads: DiskReads
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let lifecycle: ReplicaLifecycle
    private let segmentRepair: SegmentRepair
    private let walRepair: WALRepair

    /// When each peer was last sent a snapshot, by peer index and group.
    private var sentAt: [PeerIndex: [GroupID: Instant]] = [:]
    private var counters = Counters()

    private struct Counters {
        var sent: UInt64 = 0
        var installed: UInt64 = 0
    }

    init(_ lower: RepairDependencies, _ segmentRepair: SegmentRepair, _ walRepair: WALRepair) {
        shard = lower.shard
        maintenance = lower.maintenance
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        lifecycle = lower.replicas.lifecycle
        self.segmentRepair = segmentRepair
        self.walRepair = walRepair
    }

    // MARK: Sending

    /// Reads the start of the log, and sends it to a replica as a snapshot.
    ///
    /// It does nothing if the link is not writable, or if the replica was sent a snapshot recently.
    package func send(_ slot: GroupSlot, to node: NodeID) {
        let node = node.node
        guard let peerIndex = peers.index(of: node), peers[peerIndex].openLink != nil,
            peers[peerIndex].isWritable, !peers[peerIndex].isRepairing(groups[slot].id),
            shard.now.since(sentAt[peerIndex]?[groups[slot].id] ?? .zero)
                >= shard.limits.snapshotPause,
            let raft = groups[slot].raft,
            let plan = log.groups.snapshotPlan(groups[slot].id)
        else { return }
        let (id, term) = (groups[slot].id, raft.currentTerm)
        sentAt[peerIndex, default: [:]][id] = shard.now
        diskReads.read(plan) { [unowned self] chunks in
            // After a failed read, Raft asks again.
            if let chunks { finishRead(id, node, term, chunks) }
        }
    }

    /// Sends the snapshot that starts with the first of `chunks`, unless the term has changed.
    private func finishRead(
        _ group: GroupID,
        _ node: NodeID,
        _ term: Term,
        _ chunks: [Chunk]
    ) {
        guard let slot = groups.slotOfGroup[group], groups[slot].raft?.currentTerm == term,
            let peerIndex = peers.index(of: node),
            var snapshot = chunks.first.flatMap({ log.groups.snapshot(group, from: $0) })
        else { return }
        if Mutant.snapshotOfUncommitted.isOn {
            snapshot = snapshot.withNewestConfiguration(of: groups[slot])
        }
        counters.sent += 1
        shard.trace(
            .info,
            "snapshot sent",
            [
                ("topic", groups[slot].qualifiedName), ("node", peers.name(of: node)),
                ("first", "\(snapshot.entry)"),
            ]
        )
        links.send(.installSnapshot(InstallSnapshot(snapshot, of: group, term)), to: peerIndex)
    }

    /// Forgets the snapshots that were sent for a replica that is being removed.
    func forget(_ group: GroupID) {
        for peerIndex in sentAt.keys.sorted() { sentAt[peerIndex]?[group] = nil }
    }

    // MARK: Installing

    /// Installs a snapshot if the local replica needs it, or repairs the start of the log with it.
    package func receive(_ message: InstallSnapshot, from node: NodeID) {
        guard let slot = groups.slotOfGroup[message.group],
            groups[slot].wasActivated || message.group == .meta
        else { return }
        guard let snapshot = LogSnapshot(message) else {
            links.countBadFrame()
            return shard.trace(
                .warning,
                "corrupt snapshot dropped",
                [("node", peers.name(of: node))]
            )
        }
        let raft = groups[slot].raft
        if let raft {
            guard raft.role != .leader, message.term >= raft.currentTerm else { return }
        }
        if !log.groups.isImpaired(message.group) {
            // This includes a replica that is inactive because it cannot read earlier entries.
            replaceLog(slot, raft?.commitIndex ?? log.groups.commitIndex(message.group), snapshot)
        } else if !segmentRepair.repairStart(snapshot, of: message.group),
            !segmentRepair.isRecovering(message.group),
            maintenance.install(snapshot)
        {
            traceInstalling(slot, snapshot)
        }
    }

    /// Reactivates a replica once its snapshot is durable, or continues its repair.
    package func didInstall(_ group: GroupID) {
        counters.installed += 1
        // The damaged entries are no longer part of the log.
        segmentRepair.cancelRepairs(of: group)
        if log.groups.recovery(of: group) != nil { return segmentRepair.startRecovery(group) }
        guard let summary = log.groups.describe(group) else {
            return walRepair.retrySoon(group)
        }
        walRepair.forget(group)
        lifecycle.setRecovered(summary, for: group)
        lifecycle.activate(group: group)
    }

    private func replaceLog(_ slot: GroupSlot, _ commit: LogIndex, _ snapshot: LogSnapshot) {
        // An active replica needs no snapshot if it has the entry before it, because appends then
        // fit. An inactive one accepts no appends, and can skip damage only if it has the
        // snapshot's own entry.
        let entry = groups[slot].raft == nil ? snapshot.entry : snapshot.previous
        let localTerm = log.groups.term(groups[slot].id, at: entry.index)
        var isNeeded = localTerm != entry.term && snapshot.previous.index >= commit
        if Mutant.snapshotTakenAnyway.isOn { isNeeded = true }
        guard isNeeded else { return }
        guard maintenance.install(snapshot) else {
            return shard.trace(.error, "cannot install snapshot", [("group", "\(groups[slot].id)")])
        }
        lifecycle.retire(slot)
        traceInstalling(slot, snapshot)
    }

    private func traceInstalling(_ slot: GroupSlot, _ snapshot: LogSnapshot) {
        shard.trace(
            .info,
            "replacing log with snapshot",
            [("topic", groups[slot].qualifiedName), ("first", "\(snapshot.entry)")]
        )
    }

    // MARK: Metrics

    var metrics: [Metric] {
        [
            .counter(
                "wiber_snapshots_sent_total",
                "Snapshots sent to followers that were behind the start of the log.",
                counters.sent
            ),
            .counter(
                "wiber_snapshots_installed_total",
                "Snapshots installed from a leader.",
                counters.installed
            ),
        ]
    }
}
