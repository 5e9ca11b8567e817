package import WiberBase
import WiberLog
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTransport
package import WiberWire

/// Answers other replicas' requests for entries.
///
/// Entries for replicas whose disk lost them: only what is committed and verified here.
package final class RepairServer {
    private let shard: ShardContext
    private let log: LogScheduler
    private let diskReads: DiskReads
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let snapshots: SnapshotTransfer

    /// Reads that are under way for repairs of other nodes.
    private var repairsServing = 0
    private var counters = Counters()

    private struct Counters {
        var repairsServed: UInt64 = 0
    }

    init(_ lower: RepairDependencies, _ snapshots: SnapshotTransfer) {
        shard = lower.shard
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        self.snapshots = snapshots
    }

    /// The most bytes of entries in one answer, unless one is larger.
    private static let answerBudget = 1 << 20

    /// With more than this on its way to a node, it gets no answer and asks another.
    private static let outBytesMax = 4 << 20

    package func receive(_ request: RepairRequest, from node: NodeID) {
        guard let place = peers.index(of: node), peers[place].isWritable,
            peers[place].out.count <= Self.outBytesMax
        else { return }
        if request.last == .zero { return serveStart(request, to: node) }
        var request = request
        if !log.store.isImpaired(request.group), let start = log.store.firstIndex(request.group),
            request.first < start
        {
            // What is asked for has left the log; its first entry says so, and a snapshot helps.
            if let slot = groups.slotOfGroup[request.group] {
                snapshots.send(slot, to: node)
            }
            request.first = start
            request.last = start
        }
        let last = min(request.last, log.store.commitIndex(request.group))
        guard request.first > .zero, request.first <= last else {
            return sendRepair([], for: request, to: node)
        }
        if log.store.chunk(request.group, at: request.first) != nil {
            return sendRepair(chunksInMemory(request, through: last), for: request, to: node)
        }
        let budget = min(Int(request.byteBudget), Self.answerBudget)
        guard repairsServing < shard.limits.repairReads,
            let plan = log.store.plan(request.group, from: request.first, byteBudget: budget)
        else { return sendRepair([], for: request, to: node) }
        repairsServing += 1
        diskReads.read(plan, .forPeer) { [unowned self, request] chunks in
            finishRepairRead(request, chunks ?? [], for: node)
        }
    }

    /// The entry with which another replica's log begins, or where this one does, if that is later.
    ///
    /// Only the latter is a snapshot for any replica. The former lacks what this log has before: it is
    /// an answer, so that nobody takes it but the process that asked, for what it asked.
    private func serveStart(_ request: RepairRequest, to node: NodeID) {
        guard let slot = groups.slotOfGroup[request.group], groups[slot].raft != nil,
            let start = log.store.firstIndex(request.group),
            request.first <= log.store.commitIndex(request.group)
        else { return sendRepair([], for: request, to: node) }
        if request.first <= start { return snapshots.send(slot, to: node) }
        guard repairsServing < shard.limits.repairReads,
            let plan = log.store.snapshotPlan(request.group, from: request.first)
        else { return sendRepair([], for: request, to: node) }
        repairsServing += 1
        diskReads.read(plan, .forPeer) { [unowned self] chunks in
            finishRepairRead(request, chunks ?? [], for: node)
        }
    }

    private func chunksInMemory(_ request: RepairRequest, through last: LogIndex) -> [Chunk] {
        let budget = min(Int(request.byteBudget), Self.answerBudget)
        var chunks: [Chunk] = []
        var bytes = 0
        var index = request.first
        while index <= last, let chunk = log.store.chunk(request.group, at: index),
            chunks.isEmpty || bytes + chunk.bytes.count <= budget
        {
            chunks.append(chunk)
            bytes += chunk.bytes.count
            index = index.next
        }
        return chunks
    }

    /// What was read for another node; nothing if it could not be read here either.
    private func finishRepairRead(_ request: RepairRequest, _ chunks: [Chunk], for node: NodeID) {
        repairsServing -= 1
        if request.last == .zero { return sendStart(request, chunks, to: node) }
        let last = min(request.last, log.store.commitIndex(request.group))
        let wanted = chunks.filter { chunk in
            chunk.header.index >= request.first && chunk.header.index <= last
        }
        sendRepair(wanted, for: request, to: node)
    }

    private func sendStart(_ request: RepairRequest, _ chunks: [Chunk], to node: NodeID) {
        guard let slot = groups.slotOfGroup[request.group],
            let term = groups[slot].raft?.currentTerm,
            let place = peers.index(of: node), chunks.first?.header.index == request.first,
            let snapshot = chunks.first.flatMap({ log.store.snapshot(request.group, from: $0) })
        else { return sendRepair([], for: request, to: node) }
        counters.repairsServed += 1
        let start = InstallSnapshot(snapshot, of: request.group, term)
        links.send(
            .repairReply(RepairReply(request: request.request, start: start)),
            to: place
        )
    }

    private func sendRepair(_ chunks: [Chunk], for request: RepairRequest, to node: NodeID) {
        sendRepair(chunks, request.request, request.group, to: node)
    }

    private func sendRepair(
        _ chunks: [Chunk],
        _ request: UInt64,
        _ group: GroupID,
        to node: NodeID
    ) {
        guard let place = peers.index(of: node) else { return }
        if !chunks.isEmpty { counters.repairsServed += 1 }
        let bytes = chunks.reduce(into: [UInt8]()) { $0 += $1.bytes }
        let reply = RepairReply(request: request, group: group, chunks: bytes)
        links.send(.repairReply(reply), to: place)
    }

    /// Entries by name, committed or not: what another node's log has lost is put back as it was.
    package func receive(_ request: LostEntriesRequest, from node: NodeID) {
        guard let place = peers.index(of: node), peers[place].isWritable,
            peers[place].out.count <= Self.outBytesMax
        else { return }
        var chunks: [Chunk] = []
        var bytes = 0
        for entry in request.entries {
            let name = LostEntry(index: entry.index, term: entry.term, checksum: entry.checksum)
            guard let chunk = log.store.entry(request.group, name) else { continue }
            guard chunks.isEmpty || bytes + chunk.bytes.count <= Self.answerBudget else { break }
            chunks.append(chunk)
            bytes += chunk.bytes.count
        }
        sendRepair(chunks, request.request, request.group, to: node)
    }

    var queueLimits: [QueueLimit] {
        [
            QueueLimit(
                "repair reads for other nodes",
                repairsServing,
                limit: shard.limits.repairReads
            )
        ]
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_repair_reads",
                "Reads in progress to repair other nodes.",
                repairsServing
            ),
            .counter(
                "wiber_repairs_served_total",
                "Repair replies that sent entries to another node.",
                counters.repairsServed
            ),
        ]
    }
}
