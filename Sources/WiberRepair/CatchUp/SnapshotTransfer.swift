package import WiberBase
import WiberLog
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTransport
package import WiberWire

/// Sends and installs snapshots.
///
/// Followers whose log ends before the leader's begins (Raft §7).
///
/// A snapshot is small: the log is the topic, what retention has removed is gone for good, and a
/// chunk's header says what the topic's state is. So it is the first entry of the leader's log, and
/// the rest comes as entries.
package final class SnapshotTransfer {
    private let shard: ShardContext
    private let log: LogScheduler
    private let diskReads: DiskReads
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let lifecycle: ReplicaLifecycle
    private let segmentRepair: SegmentRepair
    private let walRepair: WALRepair

    /// When each peer was last sent a snapshot, by peer index and group.
    private var sentAt: [Int: [GroupID: Instant]] = [:]
    private var counters = Counters()

    private struct Counters {
        var snapshotsSent: UInt64 = 0
        var snapshotsInstalled: UInt64 = 0
    }

    init(_ lower: RepairDependencies, _ segmentRepair: SegmentRepair, _ walRepair: WALRepair) {
        shard = lower.shard
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        lifecycle = lower.replicas.lifecycle
        self.segmentRepair = segmentRepair
        self.walRepair = walRepair
    }

    /// Reads where the log begins, for a replica that lacks what is before.
    package func send(_ slot: Int, to node: NodeID) {
        let node = node.node
        guard let place = peers.index(of: node), peers[place].openLink != nil,
            peers[place].isWritable,
            shard.now.since(sentAt[place]?[groups[slot].id] ?? .zero)
                >= shard.limits.snapshotPause,
            let raft = groups[slot].raft,
            let plan = log.store.snapshotPlan(groups[slot].id)
        else { return }
        let (id, term) = (groups[slot].id, raft.currentTerm)
        sentAt[place, default: [:]][id] = shard.now
        diskReads.read(plan) { [unowned self] chunks in
            // After a failed read, Raft asks again.
            if let chunks { finishSnapshotRead(id, node, term, chunks) }
        }
    }

    /// What was read: the first entry, and maybe more.
    private func finishSnapshotRead(
        _ group: GroupID,
        _ node: NodeID,
        _ term: Term,
        _ chunks: [Chunk]
    ) {
        guard let slot = groups.slotOfGroup[group], groups[slot].raft?.currentTerm == term,
            let place = peers.index(of: node),
            var snapshot = chunks.first.flatMap({ log.store.snapshot(group, from: $0) })
        else { return }
        if Mutant.snapshotOfUncommitted.isOn { snapshot = withNewestConfiguration(snapshot, slot) }
        counters.snapshotsSent += 1
        shard.trace(
            .info,
            "snapshot sent",
            [
                ("topic", groups[slot].configuration.name), ("node", peers.name(of: node)),
                ("first", "\(snapshot.entry)"),
            ]
        )
        links.send(.installSnapshot(InstallSnapshot(snapshot, of: group, term)), to: place)
    }

    /// What ``Mutant/snapshotOfUncommitted`` sends.
    private func withNewestConfiguration(_ snapshot: LogSnapshot, _ slot: Int) -> LogSnapshot {
        var header = ChunkHeader()
        header.kind = .configuration
        header.group = groups[slot].id
        header.index = snapshot.previous.index
        header.term = snapshot.previous.term
        var bytes: [UInt8] = []
        groups[slot].raft?.configuration.encode(into: &bytes)
        return LogSnapshot(
            first: snapshot.first,
            previousTerm: snapshot.previous.term,
            configuration: Chunk.control(header, bytes: bytes)
        ) ?? snapshot
    }

    package func receive(_ message: InstallSnapshot, from node: NodeID) {
        guard let slot = groups.slotOfGroup[message.group], groups[slot].wasActivated else {
            return
        }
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
        if !log.store.isImpaired(message.group) {
            // Also one that is not in use because it cannot read what is before the snapshot.
            replaceLog(slot, raft?.commitIndex ?? log.store.commitIndex(message.group), snapshot)
        } else if !segmentRepair.repairStart(snapshot, of: message.group),
            !segmentRepair.isRecovering(message.group),
            log.store.install(snapshot)
        {
            noteInstalling(slot, snapshot)
        }
    }

    private func replaceLog(_ slot: Int, _ commit: LogIndex, _ snapshot: LogSnapshot) {
        // With the entry before the snapshot, the leader's entries fit behind what is here. A replica that
        // is not in use takes none: it can pass over damage only if it has the snapshot's own entry.
        let entry = groups[slot].raft == nil ? snapshot.entry : snapshot.previous
        let own = log.store.term(groups[slot].id, at: entry.index)
        let isNeeded = own != entry.term && snapshot.previous.index >= commit
        guard isNeeded || Mutant.snapshotTakenAnyway.isOn else { return }
        guard log.store.install(snapshot) else {
            return shard.trace(.error, "cannot install snapshot", [("group", "\(groups[slot].id)")])
        }
        lifecycle.retire(slot)
        noteInstalling(slot, snapshot)
    }

    private func noteInstalling(_ slot: Int, _ snapshot: LogSnapshot) {
        shard.trace(
            .info,
            "replacing log with snapshot",
            [("topic", groups[slot].configuration.name), ("first", "\(snapshot.entry)")]
        )
    }

    /// A log begins with a snapshot, durably.
    package func didInstall(_ group: GroupID) {
        counters.snapshotsInstalled += 1
        // What was damaged before it is no part of the log any more.
        segmentRepair.cancelRepairs(of: group)
        if log.store.recovery(of: group) != nil { return segmentRepair.startRecovery(group) }
        guard let summary = log.store.describe(group) else {
            return walRepair.askSoon(group)
        }
        walRepair.forget(group)
        lifecycle.setRecovered(summary, for: group)
        lifecycle.activate(group: group)
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_snapshots_sent_total",
                "Snapshots sent to followers that were behind the start of the log.",
                counters.snapshotsSent
            ),
            .counter(
                "wiber_snapshots_installed_total",
                "Snapshots installed from a leader.",
                counters.snapshotsInstalled
            ),
        ]
    }
}

extension InstallSnapshot {
    init(_ snapshot: LogSnapshot, of group: GroupID, _ term: Term) {
        self.init(
            group: group,
            term: term,
            previousTerm: snapshot.previous.term,
            first: snapshot.first.bytes,
            configuration: snapshot.configuration
        )
    }
}

extension LogSnapshot {
    /// What a leader sent; `nil` if it is damaged.
    init?(_ message: InstallSnapshot) {
        guard let first = message.first.withUnsafeBytes({ try? Chunk.decode($0) }),
            first.bytes.count == message.first.count, first.header.group == message.group
        else { return nil }
        var configuration: Chunk?
        if !message.configuration.isEmpty {
            configuration = message.configuration.withUnsafeBytes { try? Chunk.decode($0) }
            guard configuration?.bytes.count == message.configuration.count else { return nil }
        }
        self.init(first: first, previousTerm: message.previousTerm, configuration: configuration)
    }
}
