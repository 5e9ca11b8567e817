package import WiberBase
import WiberLog
package import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Answers other replicas' requests for entries, for repair and catch-up.
///
/// A request by index gets only committed entries whose checksums have been verified. An empty
/// reply tells the requester to ask another node.
package final class RepairServer {
    private let shard: ShardContext
    private let log: LogScheduler
    private let diskReads: DiskReads
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let snapshots: SnapshotTransfer

    /// The maximum size of the entries in one reply, in bytes.
    ///
    /// A single entry may exceed it.
    private static let replyBytesMax = 1 << 20
    /// Requests from a peer with more unsent bytes than this are ignored.
    ///
    /// It then asks another node.
    private static let outBytesMax = 4 << 20

    /// The number of disk reads in progress for other nodes.
    private var activeReads = 0
    private var counters = Counters()

    private struct Counters {
        var repliesSent: UInt64 = 0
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

    /// Serves a range of committed entries, or the start of a log if `request.last` is zero.
    package func receive(_ request: RepairRequest, from node: NodeID) {
        guard let peerIndex = peers.index(of: node), peers[peerIndex].isWritable,
            peers[peerIndex].out.count <= Self.outBytesMax
        else { return }
        if request.last == .zero { return serveStart(request, to: node) }
        var request = request
        if !log.groups.isImpaired(request.group), let start = log.groups.firstIndex(request.group),
            request.first < start
        {
            // Retention has deleted the requested entries. Send a snapshot, and reply with the
            // first entry so that the requester sees where the log starts.
            if let slot = groups.slotOfGroup[request.group] {
                snapshots.send(slot, to: node)
            }
            request.first = start
            request.last = start
        }
        let last = min(request.last, log.groups.commitIndex(request.group))
        guard request.first > .zero, request.first <= last else {
            return sendReply([], for: request, to: node)
        }
        if log.groups.chunk(request.group, at: request.first) != nil {
            return sendReply(chunksInMemory(request, through: last), for: request, to: node)
        }
        let budget = min(Int(request.byteBudget), Self.replyBytesMax)
        guard activeReads < shard.limits.repairReads,
            let plan = log.groups.plan(request.group, from: request.first, byteBudget: budget)
        else { return sendReply([], for: request, to: node) }
        activeReads += 1
        diskReads.read(plan, .forPeer) { [unowned self, request] chunks in
            finishRead(request, chunks ?? [], for: node)
        }
    }

    /// Serves entries identified by index, term and checksum, whether or not they are committed.
    ///
    /// The requester had exactly these entries before its write-ahead log was damaged.
    package func receive(_ request: LostEntriesRequest, from node: NodeID) {
        guard let peerIndex = peers.index(of: node), peers[peerIndex].isWritable,
            peers[peerIndex].out.count <= Self.outBytesMax
        else { return }
        var chunks: [Chunk] = []
        var bytes = 0
        for entry in request.entries {
            let name = LostEntry(index: entry.index, term: entry.term, checksum: entry.checksum)
            guard let chunk = log.groups.entry(request.group, name) else { continue }
            guard chunks.isEmpty || bytes + chunk.bytes.count <= Self.replyBytesMax else { break }
            chunks.append(chunk)
            bytes += chunk.bytes.count
        }
        sendReply(chunks, request.request, request.group, to: node)
    }

    /// Serves the entry at which the requester's log starts, or a snapshot if this log starts
    /// later.
    ///
    /// Only the start of this log is a valid snapshot for any replica. A later entry omits messages
    /// that still exist, so it is sent as a reply, which only the requesting process accepts.
    private func serveStart(_ request: RepairRequest, to node: NodeID) {
        guard let slot = groups.slotOfGroup[request.group], groups[slot].raft != nil,
            let start = log.groups.firstIndex(request.group),
            request.first <= log.groups.commitIndex(request.group)
        else { return sendReply([], for: request, to: node) }
        if request.first <= start { return snapshots.send(slot, to: node) }
        guard activeReads < shard.limits.repairReads,
            let plan = log.groups.snapshotPlan(request.group, from: request.first)
        else { return sendReply([], for: request, to: node) }
        activeReads += 1
        diskReads.read(plan, .forPeer) { [unowned self] chunks in
            finishRead(request, chunks ?? [], for: node)
        }
    }

    private func chunksInMemory(_ request: RepairRequest, through last: LogIndex) -> [Chunk] {
        let budget = min(Int(request.byteBudget), Self.replyBytesMax)
        var chunks: [Chunk] = []
        var bytes = 0
        var index = request.first
        while index <= last, let chunk = log.groups.chunk(request.group, at: index),
            chunks.isEmpty || bytes + chunk.bytes.count <= budget
        {
            chunks.append(chunk)
            bytes += chunk.bytes.count
            index = index.next
        }
        return chunks
    }

    /// Replies with the entries that were read.
    ///
    /// `chunks` is empty if the read failed.
    private func finishRead(_ request: RepairRequest, _ chunks: [Chunk], for node: NodeID) {
        activeReads -= 1
        if request.last == .zero { return sendStart(request, chunks, to: node) }
        let last = min(request.last, log.groups.commitIndex(request.group))
        let wanted = chunks.filter { chunk in
            chunk.header.index >= request.first && chunk.header.index <= last
        }
        sendReply(wanted, for: request, to: node)
    }

    private func sendStart(_ request: RepairRequest, _ chunks: [Chunk], to node: NodeID) {
        guard let slot = groups.slotOfGroup[request.group],
            let term = groups[slot].raft?.currentTerm,
            let peerIndex = peers.index(of: node), chunks.first?.header.index == request.first,
            let snapshot = chunks.first.flatMap({ log.groups.snapshot(request.group, from: $0) })
        else { return sendReply([], for: request, to: node) }
        counters.repliesSent += 1
        let start = InstallSnapshot(snapshot, of: request.group, term)
        links.send(
            .repairReply(RepairReply(request: request.request, start: start)),
            to: peerIndex
        )
    }

    private func sendReply(_ chunks: [Chunk], for request: RepairRequest, to node: NodeID) {
        sendReply(chunks, request.request, request.group, to: node)
    }

    private func sendReply(
        _ chunks: [Chunk],
        _ request: UInt64,
        _ group: GroupID,
        to node: NodeID
    ) {
        guard let peerIndex = peers.index(of: node) else { return }
        if !chunks.isEmpty { counters.repliesSent += 1 }
        let bytes = chunks.reduce(into: [UInt8]()) { $0 += $1.bytes }
        let reply = RepairReply(request: request, group: group, chunks: bytes)
        links.send(.repairReply(reply), to: peerIndex)
    }

    var queueLimits: [QueueLimit] {
        [
            QueueLimit(
                "repair reads for other nodes",
                activeReads,
                limit: shard.limits.repairReads
            )
        ]
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_repair_reads",
                "Reads in progress to repair other nodes.",
                activeReads
            ),
            .counter(
                "wiber_repairs_served_total",
                "Repair replies that sent entries to another node.",
                counters.repliesSent
            ),
        ]
    }
}
