import WiberBase
package import WiberLog
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
package import WiberStorage
import WiberTransport

/// Repairs corrupt segments with entries from other replicas.
///
/// A read that finds damage waits while the entries are fetched and written back in place, and is
/// then repeated (docs/design/repair.md#damaged-segments). Unreadable entries are never served,
/// dropped or renumbered (docs/design/repair.md#repair-from-replicas).
package final class SegmentRepair {
    let shard: ShardContext
    let log: LogScheduler
    let maintenance: SegmentMaintenance
    private let diskReads: DiskReads
    private let peers: PeerTable
    private let links: PeerTransport
    let groups: GroupTable
    let lifecycle: ReplicaLifecycle
    private let repairClient: RepairClient

    /// The repairs in progress, by token.
    ///
    /// The token also identifies their requests and writes.
    var repairs: [UInt64: RepairTask] = [:]
    /// Impaired groups whose segments are being read, by token.
    var recoveries: [UInt64: (group: GroupID, span: UInt64)] = [:]
    /// Inactive groups whose recovery or activation is retried at ``nextRecovery``.
    var groupsToRecover: Set<GroupID> = []
    var nextRecovery = Instant.zero
    /// The position in the sorted ``groupsToRecover`` at which the last retry started.
    var recoveryCursor = 0
    var counters = Counters()

    struct Counters {
        var groupsRepaired: UInt64 = 0
        var damageFound: UInt64 = 0
        var repairsFailed: UInt64 = 0
        var repairs: UInt64 = 0
    }

    init(_ lower: RepairDependencies, _ repairClient: RepairClient) {
        shard = lower.shard
        maintenance = lower.maintenance
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        lifecycle = lower.replicas.lifecycle
        self.repairClient = repairClient
    }

    /// Whether a repair is in progress.
    package var isRepairing: Bool { !repairs.isEmpty }

    // MARK: Starting repairs

    /// Holds a failed read until its damage is repaired, and starts the repair if necessary.
    ///
    /// A read for a peer is never held, because this node's repair may in turn be waiting for that
    /// peer.
    ///
    /// - Returns: `false` if the read is not held, and the caller must fail it.
    package func hold(_ read: PendingRead, _ error: LogError) -> Bool {
        guard case .damaged(let list) = error, let damage = list.first,
            let repairAction = damage.repairAction,
            let offset = damage.offset, offset >= read.repairedBelow, log.groups.holds(damage)
        else { return false }
        let isForPeer = read.kind == .forPeer
        var read = read
        read.repairedBelow = offset + 1
        let span = read.span
        read.span = min(span * 2, RepairTask.spanMax)
        for token in repairs.keys.sorted() where repairs[token]?.isSame(as: damage) == true {
            guard !isForPeer, (repairs[token]?.waiters.count ?? 0) < shard.limits.readsPerRepair
            else {
                return false
            }
            repairs[token]?.waiters.append(read)
            return true
        }
        guard !log.groups.isImpaired(repairAction.group) else { return false }
        var task = RepairTask(damage, repairAction, span: span, at: shard.now)
        if !isForPeer { task.waiters = [read] }
        return add(task) && !isForPeer
    }

    /// Starts a repair, or returns `false` if too many are in progress.
    func add(_ task: RepairTask) -> Bool {
        guard repairs.count < SegmentMaintenance.repairsMax else { return false }
        let token = shard.token()
        repairs[token] = task
        counters.damageFound += 1
        shard.trace(.warning, "corruption found", [("place", "\(task.damage)")])
        begin(token)
        return true
    }

    private func begin(_ token: UInt64) {
        guard let task = repairs[token] else { return }
        switch task.repairAction {
        case .bytes(let group, let offset, let bytes):
            repairs[token]?.isWriting = maintenance.repair(
                group,
                task.damage.path,
                offset: offset,
                with: bytes,
                token: token
            )
        case .file: replaceFile(token)
        case .start: requestEntries(token)
        // The next sweep compacts the file again.
        case .entry where task.isInCompactedSegment: break
        case .entry(let group, let position):
            if let chunk = log.groups.chunk(group, at: position.index), write([chunk], for: token) {
                return
            }
            requestEntries(token)
        }
    }

    /// Sets a damaged file aside, once a replica that may have its entries is reachable.
    private func replaceFile(_ token: UInt64) {
        guard let task = repairs[token], !task.isWriting,
            case .file(let group, let path, let bytes) = task.repairAction
        else { return }
        guard !repairClient.sources(of: group).isEmpty else {
            repairs[token]?.nextRequestAt = shard.now + shard.limits.repairPause
            return
        }
        let damaged = task.damage.path
        repairs[token]?.isWriting = maintenance.replace(
            group,
            damaged,
            by: path,
            with: bytes,
            token: token
        )
    }

    // MARK: Fetching entries

    /// Repeats the requests that have timed out, and abandons the repairs that take too long.
    func sweep() {
        for token in repairs.keys.sorted() {
            guard let task = repairs[token], !task.isWriting else { continue }
            if shard.now.since(task.since) > repairClient.repairTimeout {
                giveUp(token)
            } else if let requestedAt = task.requestedAt {
                if shard.now.since(requestedAt) > repairClient.replyTimeout {
                    requestEntries(token)
                }
            } else if task.nextRequestAt <= shard.now {
                requestEntries(token)
            }
        }
    }

    /// Takes a reply.
    ///
    /// `chunks` are its entries, or `nil` if they are corrupt.
    func receive(_ reply: RepairReply, _ chunks: [Chunk]?, from node: NodeID) {
        guard let task = repairs[reply.request], task.group == reply.group, !task.isWriting else {
            return
        }
        if case .start = task.repairAction {
            if !receiveStart(reply.start, of: task.group) { tryNextSource(reply.request) }
            return
        }
        guard let chunks else {
            links.countBadFrame()
            shard.trace(.warning, "corrupt repair reply dropped", [("node", peers.name(of: node))])
            return tryNextSource(reply.request)
        }
        guard !write(chunks, for: reply.request), !skip(task, reply.request, to: chunks.first)
        else { return }
        tryNextSource(reply.request)
    }

    /// Repairs the start of a log with a matching snapshot, and returns whether a repair took it.
    func repairStart(_ snapshot: LogSnapshot, of group: GroupID) -> Bool {
        for token in repairs.keys.sorted() {
            guard let task = repairs[token], case .start(group, _) = task.repairAction,
                !task.isWriting,
                maintenance.repairStart(snapshot, task.damage, token: token)
            else { continue }
            repairs[token]?.isWriting = true
            repairs[token]?.requestedAt = nil
            return true
        }
        return false
    }

    /// Repairs the start of a log with the snapshot in a reply, and returns whether it fits.
    private func receiveStart(_ message: InstallSnapshot?, of group: GroupID) -> Bool {
        guard let message, message.group == group, let snapshot = LogSnapshot(message) else {
            return false
        }
        return repairStart(snapshot, of: group)
    }

    /// Sends a request to the next source in round-robin order, with a pause after each round.
    private func requestEntries(_ token: UInt64) {
        if case .file? = repairs[token]?.repairAction { return replaceFile(token) }
        guard let task = repairs[token], !task.isInCompactedSegment, let wanted = task.wanted else {
            return
        }
        let sources = repairClient.sources(of: task.group)
        guard !sources.isEmpty else {
            repairs[token]?.requestedAt = nil
            repairs[token]?.nextRequestAt = shard.now + shard.limits.repairPause
            return
        }
        let source = sources[task.attempts % sources.count]
        repairs[token]?.attempts += 1
        repairs[token]?.requestedAt = shard.now
        let isRoundOver = (task.attempts + 1) % sources.count == 0
        repairs[token]?.nextRequestAt =
            isRoundOver ? shard.now + shard.limits.repairPause : shard.now
        repairClient.send(
            .repairRequest(
                RepairRequest(
                    request: token,
                    group: task.group,
                    first: wanted.first,
                    last: wanted.last,
                    byteBudget: UInt32(RepairTask.byteBudget)
                )
            ),
            to: source
        )
    }

    /// Moves on from a source that could not help.
    private func tryNextSource(_ token: UInt64) {
        repairs[token]?.requestedAt = nil
        if let task = repairs[token], task.nextRequestAt <= shard.now { requestEntries(token) }
    }

    /// Passes entries to the flush thread, or returns `false` if they do not match the damaged
    /// ones.
    private func write(_ chunks: [Chunk], for token: UInt64) -> Bool {
        guard let task = repairs[token], !task.isWriting,
            case .entry(let group, let position) = task.repairAction,
            maintenance.repair(group, task.damage.path, at: position, with: chunks, token: token)
        else { return false }
        repairs[token]?.isWriting = true
        repairs[token]?.requestedAt = nil
        return true
    }

    // MARK: Ending repairs

    /// Completes repairs that are now durable, and repeats the reads that waited for them.
    func repaired(_ tokens: [UInt64]) {
        for token in tokens {
            guard let task = repairs.removeValue(forKey: token) else { continue }
            counters.repairs += 1
            shard.trace(.info, "corruption repaired", [("place", "\(task.damage)")])
            for read in task.waiters { diskReads.rerun(read) }
            if task.isForRecovery { startRecovery(task.group, span: task.span * 2) }
        }
    }

    /// Abandons all work for a replica that is being removed.
    func forget(_ group: GroupID) {
        groupsToRecover.remove(group)
        cancelRepairs(of: group)
    }

    /// Abandons the repairs of a group, and fails the reads that wait for them.
    func cancelRepairs(of group: GroupID) {
        for token in repairs.keys.sorted() {
            guard let task = repairs[token], task.group == group else { continue }
            repairs[token] = nil
            for read in task.waiters { read.fail() }
        }
    }

    private func giveUp(_ token: UInt64) {
        if let task = repairs[token], task.isForRecovery {
            repairs[token]?.since = shard.now
            if repairs.count > SegmentMaintenance.repairsMax / 2 {
                // Free the capacity for other repairs. The group is retried later.
                repairs[token] = nil
                groupsToRecover.insert(task.group)
            }
            return shard.trace(
                .error,
                "group waiting for an entry that no live node has",
                [("group", "\(task.group)"), ("place", "\(task.damage)")]
            )
        }
        guard let task = repairs.removeValue(forKey: token) else { return }
        counters.repairsFailed += 1
        shard.trace(.error, "corruption not repaired", [("place", "\(task.damage)")])
        for read in task.waiters { read.fail() }
    }

    // MARK: Compacted segments

    /// A compacted segment in which a read has found damage, if there is one.
    func damagedCompactedSegment() -> (group: GroupID, segment: SegmentSummary)? {
        guard !repairs.isEmpty else { return nil }
        for token in repairs.keys.sorted() {
            guard let task = repairs[token], !task.isWriting, task.isInCompactedSegment,
                case .entry(_, let position) = task.repairAction, position.index > .zero,
                let segment = log.groups.closedSegment(task.group, holding: position.index),
                segment.path == task.damage.path
            else { continue }
            return (task.group, segment)
        }
        return nil
    }

    /// Completes the repairs that waited for a file to be compacted again.
    func didCompact(_ path: String) {
        let tokens = repairs.keys.sorted().filter { token in
            repairs[token]?.damage.path == path && repairs[token]?.isInCompactedSegment == true
        }
        repaired(tokens)
    }

    // MARK: Damage in deleted entries

    /// Skips damage in a file that precedes `start`, the first entry of another replica's log.
    ///
    /// - Returns: Whether any repair has ended.
    func skipDamage(in path: String, before start: Chunk?) -> Bool {
        let waiting = repairs.keys.sorted().filter { repairs[$0]?.damage.path == path }
        let skipped = waiting.filter { token in
            repairs[token].map { skip($0, token, to: start) } ?? false
        }
        return !skipped.isEmpty
    }

    /// Skips damage that blocks an activation, if retention has deleted it on another replica.
    ///
    /// `start` is the first entry of that replica's log. If the local log has it too, the topic's
    /// state can be rebuilt from there. This is safe because retention deletes only entries that
    /// every replica has, and only after a later entry has committed.
    private func skip(_ task: RepairTask, _ token: UInt64, to start: Chunk?) -> Bool {
        guard let start, case .entry(let group, let position) = task.repairAction,
            start.header.group == group, start.header.index > position.index,
            let slot = groups.slotOfGroup[group], groups[slot].raft == nil,
            !log.groups.isImpaired(group),
            // Skipping to the same entry again would not help.
            start.header.index > groups[slot].skippedTo,
            hasEntry(start)
        else { return false }
        lifecycle.skipEntries(before: start.header, in: slot)
        repairs[token] = nil
        nextRecovery = shard.now
        shard.trace(
            .warning,
            "corruption in expired data skipped",
            [("place", "\(task.damage)"), ("log_start", "\(start.header.index)")]
        )
        for read in task.waiters { read.fail() }
        return true
    }

    /// Whether the local log contains a committed entry of another replica.
    private func hasEntry(_ chunk: Chunk) -> Bool {
        let header = chunk.header
        let recovered = lifecycle.recoveredGroups[header.group]
        if let end = recovered?.segmentEnd, header.index <= end { return true }
        let local = log.groups.chunk(header.group, at: header.index)?.header
        return local?.id == header.id && local?.checksum == header.checksum
    }

    // MARK: Metrics

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_groups_impaired",
                "Raft groups that are unavailable because of corruption.",
                log.groups.impairedGroups.count
            ),
            .gauge("wiber_repairs", "Repairs in progress.", repairs.count),
            .counter(
                "wiber_damage_found_total",
                "Corrupt disk regions found.",
                counters.damageFound
            ),
            .counter(
                "wiber_repairs_failed_total",
                "Corrupt disk regions that could not be repaired from another node in time.",
                counters.repairsFailed
            ),
        ]
    }
}
