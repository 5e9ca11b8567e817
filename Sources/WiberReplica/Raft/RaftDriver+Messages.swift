package import WiberBase
import WiberLog
package import WiberRaft
import WiberShard
import WiberStorage
import WiberTransport

/// What the core asked to be sent to a follower.
package struct Replication {
    package internal(set) var node: NodeID
    package internal(set) var request: AppendRequest
    package internal(set) var first: LogIndex
    var last: LogIndex
    var byteBudget: Int
}

/// A leader's entries on their way to its followers, from memory or from disk.
extension RaftDriver {
    /// Takes in a group's message from another node.
    package func receive(_ group: GroupID, _ body: UnsafeRawBufferPointer, from node: NodeID) {
        guard let slot = groups.slotOfGroup[group], let member = groups[slot].memberID else {
            return
        }
        guard let members = RaftMembers(body), members.sender.node == node,
            var (message, chunks) = try? RaftMessageCodec.decode(members.message, group: group)
        else {
            links.countBadFrame()
            return shard.trace(
                .warning,
                "corrupt raft message dropped",
                [("node", peers.name(of: node))]
            )
        }
        // What was for, or is of, a member that this node or the other one was before is void.
        guard members.receiver == member else { return }
        groups.markActive(slot)
        switch message {
        case .voteRequest: guard delegate?.mayVote(for: node) == true else { return }
        case .voteResponse: guard delegate?.countsVote(of: node) == true else { return }
        case .timeoutNow: guard delegate?.mayCampaign == true else { return }
        case .append, .appendResponse, .stepDown, .confirm, .confirmed: break
        }
        if case .append(var request) = message,
            diverges(group, request, chunks)
                || log.store.isOverrun && group != .meta && log.store.hurry(group)
        {
            // What it says of the leader still counts. Without an answer the entries come again, but not
            // before the leader's next look.
            request.entries = []
            request.previous = .zero
            request.isProbe = false
            message = .append(request)
            chunks = []
            counters.appendsEmptied += 1
        }
        guard continuesLog(slot, message, chunks) else {
            links.countBadFrame()
            return shard.trace(
                .error,
                "non-contiguous log entries dropped",
                [("node", peers.name(of: node)), ("topic", groups[slot].configuration.name)]
            )
        }
        step(slot, .received(message, from: members.sender), chunks: chunks)
    }

    private func diverges(_ group: GroupID, _ request: AppendRequest, _ chunks: [Chunk]) -> Bool {
        let found = log.store.checkAppend(
            group,
            leader: request.term,
            previous: request.previous,
            chunks
        )
        if let found, found.isNew {
            shard.trace(.error, "committed entries quarantined", [("why", "\(found.divergence)")])
        }
        return found != nil
    }

    /// Whether each chunk names the one before it by its checksum, the first one's in this log
    /// included: what Raft concludes from index and term, seen in the contents.
    package func continuesLog(_ slot: Int, _ message: RaftMessage, _ chunks: [Chunk]) -> Bool {
        guard case .append(let request) = message, let first = chunks.first else { return true }
        let id = groups[slot].id
        for (before, after) in zip(chunks, chunks.dropFirst()) {
            guard after.header.previousChecksum == before.header.checksum else { return false }
        }
        guard let own = log.withStore({ $0.header(id, at: request.previous.index) }),
            own.id == request.previous
        else { return true }
        return first.header.previousChecksum == own.checksum
    }

    func replicate(_ slot: Int, _ replication: Replication) {
        let id = groups[slot].id
        guard let chunk = log.withStore({ $0.chunk(id, at: replication.first) }) else {
            return readForReplication(slot, replication)
        }
        var chunks = [chunk]
        var bytes = chunk.bytes.count
        var index = replication.first.next
        while index <= replication.last, chunks.count < RaftMessageCodec.entriesMax,
            let next = log.withStore({ $0.chunk(id, at: index) }),
            bytes + next.bytes.count <= min(replication.byteBudget, 2 << 20)
        {
            chunks.append(next)
            bytes += next.bytes.count
            index = index.next
        }
        sendChunks(slot, replication, chunks)
    }

    private func readForReplication(_ slot: Int, _ replication: Replication) {
        if delegate?.offersSegments(for: replication, in: slot) == true {
            return notSent(slot, replication)
        }
        let budget = min(replication.byteBudget, 1 << 20)
        let plan = log.store.plan(groups[slot].id, from: replication.first, byteBudget: budget)
        guard let plan else { return notSent(slot, replication) }
        let id = groups[slot].id
        diskReads.read(plan) { [unowned self] chunks in
            finishReplicationRead(id, replication, chunks ?? [])
        }
    }

    private func finishReplicationRead(
        _ group: GroupID,
        _ replication: Replication,
        _ chunks: [Chunk]
    ) {
        guard let slot = groups.slotOfGroup[group] else { return }
        let wanted = chunks.lazy.filter {
            $0.header.index >= replication.first && $0.header.index <= replication.last
        }.prefix(RaftMessageCodec.entriesMax)
        guard wanted.first?.header.index == replication.first,
            groups[slot].raft?.currentTerm == replication.request.term, groups[slot].isLeader
        else { return notSent(slot, replication) }
        sendChunks(slot, replication, Array(wanted))
    }

    private func notSent(_ slot: Int, _ replication: Replication) {
        step(
            slot,
            .sent(
                to: replication.node,
                through: replication.first.previous,
                bytes: 0,
                term: replication.request.term
            )
        )
    }

    /// A lane has room again, whatever filled it.
    package func resumeReplication(to place: Int) {
        let held = heldReplications.removeValue(forKey: place) ?? [:]
        for (group, replication) in held.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
            guard let slot = groups.slotOfGroup[group] else { continue }
            let isCurrent =
                groups[slot].isLeader
                && groups[slot].raft?.currentTerm == replication.request.term
            if isCurrent { replicate(slot, replication) } else { notSent(slot, replication) }
        }
    }

    private func sendChunks(_ slot: Int, _ replication: Replication, _ chunks: [Chunk]) {
        guard let place = peers.index(of: replication.node), peers[place].openLink != nil,
            let last = chunks.last
        else { return notSent(slot, replication) }
        guard peers[place].isWritable else {
            heldReplications[place, default: [:]][groups[slot].id] = replication
            return
        }
        var request = replication.request
        request.entries = chunks.map { chunk in
            AppendedEntry(term: chunk.header.term, kind: EntryKind(chunk))
        }
        let message = letter(.append(request), slot, to: replication.node)
        links.sendRaft(groups[slot].id, message, chunks, to: place)
        let bytes = chunks.reduce(0) { $0 + $1.bytes.count }
        counters.appendsSent += 1
        step(
            slot,
            .sent(
                to: replication.node,
                through: last.header.index,
                bytes: bytes,
                term: request.term
            )
        )
    }

    func send(_ message: RaftMessage, _ slot: Int, to node: NodeID) {
        guard let place = peers.index(of: node), peers[place].openLink != nil else { return }
        links.sendRaft(groups[slot].id, letter(message, slot, to: node), [], to: place)
    }

    /// A message with its sender and its receiver, as members of the group.
    private func letter(_ message: RaftMessage, _ slot: Int, to node: NodeID) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(96)
        bytes.appendInteger(groups[slot].memberID?.rawValue ?? 0)
        bytes.appendInteger(node.rawValue)
        RaftMessageCodec.encode(message, into: &bytes)
        return bytes
    }

    /// Drops the appends that wait for a link that has been reset. Raft hears of the reset separately.
    package func dropHeldReplications(to place: Int) { heldReplications[place] = nil }
}
