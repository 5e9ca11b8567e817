package import WiberBase
import WiberRaft
import WiberReplica
import WiberShard
import WiberTransport
package import WiberWire

/// A batch on its way to another node, until that node answers.
struct OutstandingForward {
    var group: GroupID
    var node: NodeID
    var batch: PublishBatch
    var sentAt: Instant
}

/// Publishes between nodes. What was sent is never sent again, because nobody can know whether the
/// first time was enough (docs/invariants.md, "Forwarding"); what is refused was not stored and is
/// taken elsewhere.
extension Publisher {
    /// Sends a batch to the group's leader.
    func forward(_ slot: Int, _ batch: PublishBatch, to place: Int) {
        let request = shard.token()
        let term = groups[slot].raft?.currentTerm ?? .zero
        forwards[request] = OutstandingForward(
            group: groups[slot].id,
            node: peers[place].id,
            batch: batch,
            sentAt: shard.now
        )
        states[slot].outstandingForwards += 1
        states[slot].forwardedBytes += batch.byteCount
        states[slot].forwardTarget = (peers[place].id, term)
        counters.forwarded += UInt64(batch.count)
        let body = ForwardPublish(
            request: request,
            group: groups[slot].id,
            term: term,
            count: UInt32(batch.count),
            bodies: batch.bodies
        )
        links.send(.forwardPublish(body), to: place)
    }

    /// Another node forwards publishes to this one, the leader as it believes.
    package func receive(_ forward: ForwardPublish, from node: NodeID) {
        guard let slot = groups.slotOfGroup[forward.group], let raft = groups[slot].raft,
            raft.role == .leader,
            forward.term == .zero || raft.currentTerm == forward.term
                || Mutant.staleForwardTaken.isOn,
            !shard.isStopping,
            // Not what clients are held to: a refused batch would be passed by those behind it.
            states[slot].outboxBytes + forward.bodies.count <= shard.limits.outboxBytesMax,
            forward.count > 0, forward.count <= ChunkHeader.countMax
        else {
            return commits.sendForwardReply(to: node, forward.request, .notLeader, "", [])
        }
        var batch = PublishBatch(order: shard.token(), since: shard.now)
        batch.bodies = forward.bodies
        batch.count = Int(forward.count)
        batch.target = .peer(node, request: forward.request)
        counters.publishes += UInt64(forward.count)
        states[slot].outboxBytes += batch.byteCount
        states[slot].outbox.append(batch)
        groups.markDirty(slot)
    }

    package func receive(_ reply: ForwardReply, from node: NodeID) {
        guard let forward = forwards[reply.request], forward.node == node else { return }
        forwardEnded(reply.request)
        switch reply.status {
        case .stored:
            let outcomes = reply.runs.map {
                BatchState.Outcome(
                    first: $0.first,
                    count: $0.count,
                    kind: $0.outcome,
                    stamp: $0.stamp
                )
            }
            let total = outcomes.reduce(0) { $0 + UInt64($1.count) }
            guard total == UInt64(forward.batch.count),
                case .clients(let runs) = forward.batch.target,
                let slot = groups.slotOfGroup[forward.group]
            else { return failUnknown(forward) }
            commits.answer(runs, outcomes, of: slot)
        case .notLeader: retry(forward)
        case .diskFull:
            guard case .clients(let runs) = forward.batch.target else { return }
            commits.fail(runs, .diskFull, reply.text)
        case .unknown: failUnknown(forward)
        }
    }

    private func forwardEnded(_ request: UInt64) {
        guard let forward = forwards.removeValue(forKey: request) else { return }
        guard let slot = groups.slotOfGroup[forward.group] else { return }
        states[slot].outstandingForwards -= 1
        states[slot].forwardedBytes -= forward.batch.byteCount
        if !states[slot].outbox.isEmpty { groups.markDirty(slot) }
    }

    private func failUnknown(_ forward: OutstandingForward) {
        if Mutant.forwardSentTwice.isOn { return retry(forward) }
        counters.unknownOutcomes += UInt64(forward.batch.count)
        guard case .clients(let runs) = forward.batch.target else { return }
        commits.fail(runs, .unknown, CommitQueue.outcomeUnknown)
    }

    /// A refused batch was not stored: it goes back to its place, with its own deadline.
    private func retry(_ forward: OutstandingForward) {
        guard let slot = groups.slotOfGroup[forward.group] else { return failUnknown(forward) }
        if groups[slot].raft == nil { groups[slot].leaderHint = nextReplica(slot, forward.node) }
        var waiting = [forward.batch]
        waiting[0].wasSent = true
        while let batch = states[slot].outbox.popFirst() { waiting.append(batch) }
        waiting.sort { $0.order < $1.order }
        for batch in waiting { states[slot].outbox.append(batch) }
        states[slot].outboxBytes += forward.batch.byteCount
        states[slot].forwardTarget = nil  // What is still under way is answered first.
        groups.retryLater(slot)
    }

    /// For a node without a replica: whom to ask after `node` said that it does not lead.
    private func nextReplica(_ slot: Int, _ node: NodeID) -> NodeID? {
        let replicas = groups[slot].replicas
        guard let place = replicas.firstIndex(where: { $0.node == node.node }) else {
            return replicas.first?.node
        }
        let next = replicas[(place + 1) % replicas.count].node
        guard next == shard.selfID, replicas.count > 2 else { return next }
        return replicas[(place + 2) % replicas.count].node
    }

    /// On a node without a replica: the one it would ask cannot be reached, so another is next.
    func askAnotherReplica(_ slot: Int) {
        guard groups[slot].raft == nil, states[slot].outstandingForwards == 0,
            let hint = groups[slot].leaderHint
        else { return }
        if let place = peers.index(of: hint), peers[place].canReply { return }
        groups[slot].leaderHint = nextReplica(slot, hint)
        groups.retryLater(slot)
    }

    /// A lane to or from a node ended: nobody will answer what was sent, or the answer is lost.
    package func failForwards(to node: NodeID) {
        for request in forwards.keys.sorted() {
            guard let forward = forwards[request], forward.node == node else { continue }
            forwardEnded(request)
            failUnknown(forward)
        }
    }

    /// Another node leads the group now: the one before will not answer, or not in time.
    package func failForwards(of group: GroupID, exceptTo leader: NodeID) {
        guard let slot = groups.slotOfGroup[group], states[slot].outstandingForwards > 0 else {
            return
        }
        for request in forwards.keys.sorted() {
            guard let forward = forwards[request], forward.group == group, forward.node != leader
            else { continue }
            forwardEnded(request)
            failUnknown(forward)
        }
    }

    /// Answers that took too long.
    package func expireForwards() {
        let wait = peers.adapted(shard.limits.answerWait)
        for request in forwards.keys.sorted() {
            guard let forward = forwards[request], shard.now.since(forward.sentAt) > wait else {
                continue
            }
            forwardEnded(request)
            failUnknown(forward)
        }
    }
}
