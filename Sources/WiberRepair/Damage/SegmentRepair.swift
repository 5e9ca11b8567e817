import WiberBase
package import WiberLog
import WiberReplica
import WiberShard
package import WiberStorage
import WiberTransport
import WiberWire

/// Repairs corrupt segments with entries from other replicas.
///
/// Damage that a read finds: fetched from another replica, put back, and read again
/// (docs/invariants.md, "Repair from replicas"). Nothing is ever served, dropped or renumbered
/// because it cannot be read.
package final class SegmentRepair {
    let shard: ShardContext
    let log: LogScheduler
    private let diskReads: DiskReads
    private let peers: PeerTable
    private let links: PeerTransport
    let groups: GroupTable
    let lifecycle: ReplicaLifecycle
    private let repairClient: RepairClient

    /// With which of ``groupsToRecover`` the last retry began.
    var recoveryTurn = 0
    /// Damage that is being put right, by token.
    var repairs: [UInt64: RepairTask] = [:]
    /// Impaired groups whose segments are being read, by token.
    var recoveries: [UInt64: (group: GroupID, span: UInt64)] = [:]
    /// Groups that are not in use and whose repair is tried again at ``nextRecovery``.
    var groupsToRecover: Set<GroupID> = []
    var nextRecovery = Instant.zero
    var counters = Counters()

    struct Counters {
        var groupsHealed: UInt64 = 0
        var damageFound: UInt64 = 0
        var repairsFailed: UInt64 = 0
        var repairs: UInt64 = 0
    }

    init(_ lower: RepairDependencies, _ repairClient: RepairClient) {
        shard = lower.shard
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        lifecycle = lower.replicas.lifecycle
        self.repairClient = repairClient
    }

    /// Whether a read that failed waits for a repair now.
    ///
    /// What another node asked for does not: it may be what this node's own repair depends on.
    package func hold(_ read: PendingRead, _ error: LogError) -> Bool {
        guard case .damaged(let list) = error, let damage = list.first,
            let repairAction = damage.repairAction,
            let offset = damage.offset, offset >= read.repairedBelow, log.store.holds(damage)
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
        guard !log.store.isImpaired(repairAction.group) else { return false }
        var task = RepairTask(damage, repairAction, span: span, at: shard.now)
        if !isForPeer { task.waiters = [read] }
        return add(task) && !isForPeer
    }

    /// Begins a repair, unless there are too many.
    func add(_ task: RepairTask) -> Bool {
        guard repairs.count < LogStore.repairsMax else { return false }
        let id = shard.token()
        repairs[id] = task
        counters.damageFound += 1
        shard.trace(.warning, "corruption found", [("place", "\(task.damage)")])
        begin(id)
        return true
    }

    private func begin(_ id: UInt64) {
        guard let task = repairs[id] else { return }
        switch task.repairAction {
        case .bytes(let group, let offset, let bytes):
            repairs[id]?.isWriting = log.store.repair(
                group,
                task.damage.path,
                offset: offset,
                with: bytes,
                token: id
            )
        case .file: replaceFile(id)
        case .start: ask(id)
        case .entry where task.isInCompactedSegment: break  // The next sweep writes the file anew.
        case .entry(let group, let place):
            if let chunk = log.store.chunk(group, at: place.index), write([chunk], for: id) {
                return
            }
            ask(id)
        }
    }

    /// Hands entries to the flush thread, if they are what was written there.
    private func write(_ chunks: [Chunk], for id: UInt64) -> Bool {
        guard let task = repairs[id], !task.isWriting,
            case .entry(let group, let place) = task.repairAction,
            log.store.repair(group, task.damage.path, at: place, with: chunks, token: id)
        else { return false }
        repairs[id]?.isWriting = true
        repairs[id]?.askedAt = nil
        return true
    }

    /// Asks the next node; after each round there is a pause.
    private func ask(_ id: UInt64) {
        if case .file? = repairs[id]?.repairAction { return replaceFile(id) }
        guard let task = repairs[id], !task.isInCompactedSegment, let wanted = task.wanted else {
            return
        }
        let holders = repairClient.holders(of: task.group)
        guard !holders.isEmpty else {
            repairs[id]?.askedAt = nil
            repairs[id]?.nextAsk = shard.now + shard.limits.repairPause
            return
        }
        let holder = holders[task.asked % holders.count]
        repairs[id]?.asked += 1
        repairs[id]?.askedAt = shard.now
        let isRoundOver = (task.asked + 1) % holders.count == 0
        repairs[id]?.nextAsk = isRoundOver ? shard.now + shard.limits.repairPause : shard.now
        repairClient.send(
            .repairRequest(
                RepairRequest(
                    request: id,
                    group: task.group,
                    first: wanted.first,
                    last: wanted.last,
                    byteBudget: UInt32(RepairTask.byteBudget)
                )
            ),
            to: holder
        )
    }

    /// Puts a damaged file aside, once there is somebody who may have what was in it.
    private func replaceFile(_ id: UInt64) {
        guard let task = repairs[id], !task.isWriting,
            case .file(let group, let path, let bytes) = task.repairAction
        else { return }
        guard !repairClient.holders(of: group).isEmpty else {
            repairs[id]?.nextAsk = shard.now + shard.limits.repairPause
            return
        }
        let damaged = task.damage.path
        repairs[id]?.isWriting = log.store.replace(group, damaged, by: path, with: bytes, token: id)
    }

    /// The node that was asked cannot help.
    private func askAnother(_ id: UInt64) {
        repairs[id]?.askedAt = nil
        if let task = repairs[id], task.nextAsk <= shard.now { ask(id) }
    }

    /// Takes a reply. `chunks` are its entries, or `nil` if they are corrupt.
    func receive(_ reply: RepairReply, _ chunks: [Chunk]?, from node: NodeID) {
        guard let task = repairs[reply.request], task.group == reply.group, !task.isWriting else {
            return
        }
        if case .start = task.repairAction {
            if !receiveStart(reply.start, of: task.group) { askAnother(reply.request) }
            return
        }
        guard let chunks else {
            links.countBadFrame()
            shard.trace(.warning, "corrupt repair reply dropped", [("node", peers.name(of: node))])
            return askAnother(reply.request)
        }
        guard !write(chunks, for: reply.request), !skip(task, reply.request, to: chunks.first)
        else { return }
        askAnother(reply.request)
    }

    /// What a group needs for its start is damaged here, and has left the log of another replica: the
    /// topic's state begins where that log does, if this one has that entry.
    ///
    /// Retention removes only what every replica holds, and only with what is committed after it.
    func skip(_ task: RepairTask, _ id: UInt64, to start: Chunk?) -> Bool {
        guard let start, case .entry(let group, let place) = task.repairAction,
            start.header.group == group, start.header.index > place.index,
            let slot = groups.slotOfGroup[group], groups[slot].raft == nil,
            !log.store.isImpaired(group),
            start.header.index > groups[slot].skippedTo,  // Else it did not help the last time.
            isHeld(start)
        else { return false }
        lifecycle.skipEntries(before: start.header.index, in: slot)
        repairs[id] = nil
        nextRecovery = shard.now
        shard.trace(
            .warning,
            "corruption in expired data skipped",
            [("place", "\(task.damage)"), ("log_start", "\(start.header.index)")]
        )
        for read in task.waiters { read.fail() }
        return true
    }

    /// Whether this log has an entry that another one begins with, which is committed.
    private func isHeld(_ chunk: Chunk) -> Bool {
        let header = chunk.header
        let recovered = lifecycle.recoveredGroups[header.group]
        if let end = recovered?.segmentEnd, header.index <= end { return true }
        let own = log.store.chunk(header.group, at: header.index)?.header
        return own?.id == header.id && own?.checksum == header.checksum
    }

    /// Asks again where no answer came, and gives up what takes too long.
    func sweep() {
        for id in repairs.keys.sorted() {
            guard let task = repairs[id], !task.isWriting else { continue }
            if shard.now.since(task.since) > repairClient.repairWait {
                giveUp(id)
            } else if let askedAt = task.askedAt {
                if shard.now.since(askedAt) > repairClient.repairAnswerWait { ask(id) }
            } else if task.nextAsk <= shard.now {
                ask(id)
            }
        }
    }

    private func giveUp(_ id: UInt64) {
        if let task = repairs[id], task.isForRecovery {
            repairs[id]?.since = shard.now
            if repairs.count > LogStore.repairsMax / 2 {
                // Others may be helped with its place; its turn comes again.
                repairs[id] = nil
                groupsToRecover.insert(task.group)
            }
            return shard.trace(
                .error,
                "group waiting for an entry that no live node has",
                [("group", "\(task.group)"), ("place", "\(task.damage)")]
            )
        }
        guard let task = repairs.removeValue(forKey: id) else { return }
        counters.repairsFailed += 1
        shard.trace(.error, "corruption not repaired", [("place", "\(task.damage)")])
        for read in task.waiters { read.fail() }
    }

    /// Repairs that are durable now: what waited for them is read again.
    func repaired(_ tokens: [UInt64]) {
        for id in tokens {
            guard let task = repairs.removeValue(forKey: id) else { continue }
            counters.repairs += 1
            shard.trace(.info, "corruption repaired", [("place", "\(task.damage)")])
            for read in task.waiters { diskReads.rerun(read) }
            if task.isForRecovery { startRecovery(task.group, span: task.span * 2) }
        }
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_groups_impaired",
                "Raft groups that are unavailable because of corruption.",
                log.store.impairedGroups.count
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
