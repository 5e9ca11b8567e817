package import WiberBase
import WiberCluster
import WiberLog
import WiberRaft
import WiberReplica
package import WiberShard
import WiberStorage
import WiberTopic
import WiberTransport
import WiberWire

/// Routes publishes to their topic's leader, on this node or on another.
///
/// From a publish to its answer: admission at the leader, or the way to it.
package final class Publisher {
    let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    let peers: PeerTable
    let links: PeerTransport
    private let clients: ClientTable
    let groups: GroupTable
    private let topicSync: TopicSync
    let commits: CommitQueue
    private let idle: IdleExpiry
    private let admission: Admission

    var forwards: [UInt64: OutstandingForward] = [:]
    /// Groups whose open chunk waits until the log thread is free.
    private var postponedSlots: [Int] = []
    /// The state of each group, by slot.
    private(set) var states: ContiguousArray<State> = []

    final class State {
        /// Publishes on their way to the leader, oldest first.
        var outbox = RingBuffer<PublishBatch>()
        var outboxBytes = 0
        /// Forwarded batches without an answer, and where they went: nothing goes elsewhere before
        /// they are answered, so that a connection's publishes stay in order.
        var outstandingForwards = 0
        var forwardedBytes = 0
        var forwardTarget: (node: NodeID, term: Term)?
    }
    var counters = Counters()

    struct Counters {
        var publishes: UInt64 = 0
        var refusedWithoutLeader: UInt64 = 0
        var refusedDiskFull: UInt64 = 0
        var forwarded: UInt64 = 0
        var unknownOutcomes: UInt64 = 0
    }

    init(
        _ lower: BrokerDependencies,
        _ commits: CommitQueue,
        _ idle: IdleExpiry,
        _ admission: Admission
    ) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        peers = lower.transport.peers
        links = lower.transport.links
        clients = lower.transport.clients
        groups = lower.replicas.groups
        topicSync = lower.cluster.topicSync
        self.commits = commits
        self.idle = idle
        self.admission = admission
    }

    func enqueue(_ batch: PublishBatch, _ slot: Int) {
        guard batch.count > 0 else { return }
        counters.publishes += UInt64(batch.count)
        states[slot].outbox.append(batch)
        states[slot].outboxBytes += batch.byteCount
        groups.markDirty(slot)
    }

    /// Takes a client's publish to the group at `slot`.
    package func publish(_ slot: Int, _ body: MessageBody, from connection: ConnectionID) {
        counters.publishes += 1
        // Only the answer to a batch has room for the logical clocks.
        if states[slot].outbox.isEmpty, states[slot].outstandingForwards == 0,
            admission.mayAdmit(slot),
            !body.wantsStamp
        {
            return admission.admit(slot, body, from: connection)
        }
        guard !groups[slot].isLost else {
            return clients.refuse(connection, .lost, groups[slot].lostText)
        }
        let length = body.encodedLength
        guard states[slot].outboxBytes + length <= shard.limits.outboxBytes else {
            return clients.refuse(
                connection,
                .overloaded,
                "Topic \(groups[slot].configuration.name) has \(states[slot].outboxBytes)"
                    + " bytes waiting for its leader. The message was not stored. Try again at a"
                    + " lower rate."
            )
        }
        enqueue(slot, body, from: connection, length: length)
    }

    private func enqueue(
        _ slot: Int,
        _ body: MessageBody,
        from connection: ConnectionID,
        length: Int
    ) {
        let count = states[slot].outbox.count
        if count == 0 || states[slot].outbox[count - 1].isFull {
            states[slot].outbox.append(PublishBatch(order: shard.token(), since: shard.now))
        }
        let newest = states[slot].outbox.count - 1
        let ticket: UInt64
        if let run = states[slot].outbox[newest].newestRun, run.connection == connection,
            clients[connection]?.replies.isNewest(run.slot) == true
        {
            clients[connection]?.replies.extend(run.slot, byteCount: length)
            ticket = run.slot
        } else {
            ticket = clients.reservePublishReply(to: connection, byteCount: length)
        }
        states[slot].outbox[newest].append(body, connection: connection, slot: ticket)
        states[slot].outboxBytes += length
        groups.markDirty(slot)
    }

    /// Admits or forwards the queued publishes of a group, and seals its open chunk.
    ///
    /// A small chunk stays open while the log thread is busy (decision 3).
    func flush(_ slot: Int) {
        moveOutbox(slot)
        if log.hasLogJob, !disk.isStalled, !groups[slot].topic.isBuilderEmpty,
            groups[slot].topic.builderByteCount < 64 << 10
        {
            postponedSlots.append(slot)
        } else {
            commits.seal(slot)
        }
    }

    /// Whether publishes wait for the group's leader.
    package func hasQueued(_ slot: Int) -> Bool { !states[slot].outbox.isEmpty }

    /// Tries the queued publishes of all groups again at the end of the turn.
    package func retryQueued() {
        for slot in groups.indices where hasQueued(slot) { groups.markDirty(slot) }
    }

    /// Like ``retryQueued()``, but skips quiescent groups.
    package func retryActive() {
        for slot in groups.indices where groups.isActive(slot) && hasQueued(slot) {
            groups.markDirty(slot)
        }
    }

    /// Counts a publish that a frontend has refused because no leader could confirm its topic.
    package func countRefusalWithoutLeader() { counters.refusedWithoutLeader += 1 }

    var queueLimits: [QueueLimit] {
        let most = states.lazy.map(\.outboxBytes).max() ?? 0
        return [
            QueueLimit("bytes waiting for one leader", most, limit: shard.limits.outboxBytesMax)
        ]
    }

    private func moveOutbox(_ slot: Int) {
        while let batch = states[slot].outbox.first {
            let outstanding = states[slot].outstandingForwards
            if admission.mayAdmit(slot), outstanding == 0 {
                popOutbox(slot)
                admission.admit(slot, batch)
            } else if refusesForFullDisk(slot) {
                popOutbox(slot)
                refuseForFullDisk(batch)
            } else if case .peer(let node, let request) = batch.target, !groups[slot].isLeader {
                popOutbox(slot)
                commits.sendForwardReply(to: node, request, .notLeader, "", [])
            } else if idle.needsClaim(slot) {
                return idle.askForClaim(slot)
            } else if let target = forwardTarget(slot) {
                popOutbox(slot)
                forward(slot, batch, to: target)
            } else {
                return askAnotherReplica(slot)
            }
        }
    }

    /// The node that the next batch goes to, if it may go now.
    private func forwardTarget(_ slot: Int) -> Int? {
        let (group, state) = (groups[slot], states[slot])
        // A publish that is sent to a silent leader can only end with an unknown outcome.
        guard let leader = group.leader, let place = peers.index(of: leader), peers[place].canReply,
            peers[place].isWritable
        else { return nil }
        guard state.outstandingForwards > 0 else { return place }
        guard state.forwardedBytes < shard.limits.forwardedBytes else { return nil }
        // Without a term of its own a node cannot tell which leader refused: one at a time.
        guard let raft = group.raft, let target = state.forwardTarget else { return nil }
        return target.node == leader && target.term == raft.currentTerm ? place : nil
    }

    private func popOutbox(_ slot: Int) {
        guard let batch = states[slot].outbox.popFirst() else { return }
        states[slot].outboxBytes -= batch.byteCount
    }

    /// Refuses publishes that have waited for a leader for too long.
    package func expireQueued(_ slot: Int) {
        while let batch = states[slot].outbox.first,
            shard.now.since(batch.since) > peers.leaderWait
        {
            popOutbox(slot)
            counters.refusedWithoutLeader += UInt64(batch.count)
            switch batch.target {
            case .clients(let runs):
                if idle.needsClaim(slot) {
                    commits.fail(runs, .noLeader, idle.unclaimedText(slot))
                } else if groups[slot].isLeader, topicSync.mayBeGone(slot) {
                    commits.fail(runs, .noLeader, Self.unsureText)
                } else if groups[slot].isLeader {
                    commits.fail(runs, .overloaded, overloadedText(slot))
                } else {
                    commits.fail(runs, .noLeader, groups.noLeaderText(slot))
                }
            case .peer(let node, let request) where groups[slot].isLeader:
                // Not sent back: it would come behind what its node has sent since.
                commits.sendForwardReply(to: node, request, .diskFull, overloadedText(slot), [])
            case .peer(let node, let request):
                commits.sendForwardReply(to: node, request, .notLeader, "", [])
                returnForwards(slot, of: node)
            }
        }
    }

    /// Sends back what another node, or any, has forwarded and is not in the log: all of it, since what
    /// came later must not be stored before what goes back.
    func returnForwards(_ slot: Int, of node: NodeID? = nil) {
        var kept: [PublishBatch] = []
        while let batch = states[slot].outbox.first {
            popOutbox(slot)
            if case .peer(let sender, let request) = batch.target, node ?? sender == sender {
                commits.sendForwardReply(to: sender, request, .notLeader, "", [])
            } else {
                kept.append(batch)
            }
        }
        for batch in kept {
            states[slot].outbox.append(batch)
            states[slot].outboxBytes += batch.byteCount
        }
    }

    private static let unsureText =
        "This node has just started, and the meta leader has not confirmed the topic's"
        + " state. The message was not stored. Try again when more nodes are up. "
        + RecoveryAdvice.lostMajority

    private func overloadedText(_ slot: Int) -> String {
        "Topic \(groups[slot].configuration.name) is overloaded: its disks or followers"
            + " cannot keep up. The message was not stored. Try again at a lower rate."
    }

    /// What was left open while the disk was busy can go now: it has written, or does not answer, and
    /// the others can store it without this node.
    package func resumePostponed() {
        guard !log.hasLogJob || disk.isStalled else { return }
        for slot in postponedSlots { groups.markDirty(slot) }
        postponedSlots.removeAll(keepingCapacity: true)
    }

    package func refuseQueued(_ slot: Int, _ text: String) {
        while let batch = states[slot].outbox.first {
            popOutbox(slot)
            switch batch.target {
            case .clients(let runs): commits.fail(runs, .noTopic, text)
            case .peer(let node, let request):
                commits.sendForwardReply(to: node, request, .notLeader, "", [])
            }
        }
    }

    /// Whether publishes to a group are refused here and now, and not about to be led elsewhere.
    func refusesForFullDisk(_ slot: Int) -> Bool {
        disk.fullDisk != nil && groups[slot].isLeader && groups[slot].raft?.refusal != .transferring
    }

    /// Refuses publishes that cannot be stored.
    private func refuseForFullDisk(_ batch: PublishBatch) {
        counters.refusedDiskFull += UInt64(batch.count)
        switch batch.target {
        case .clients(let runs): commits.fail(runs, .diskFull, disk.refusalText)
        case .peer(let node, let request):
            commits.sendForwardReply(to: node, request, .diskFull, disk.refusalText, [])
        }
    }

    /// Forgets the state of a slot, which now holds another group or none.
    func reset(_ slot: Int) { states.store(State(), at: slot) }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_publishes_total",
                "Publishes received by this node.",
                counters.publishes
            ),
            .counter(
                "wiber_forwarded_total",
                "Publishes forwarded to the topic leader.",
                counters.forwarded
            ),
            .counter(
                "wiber_refused_without_leader_total",
                "Publishes refused because their topic had no leader.",
                counters.refusedWithoutLeader
            ),
            .counter(
                "wiber_refused_disk_full_total",
                "Publishes refused because this node's disk was full.",
                counters.refusedDiskFull
            ),
            .counter(
                "wiber_unknown_outcomes_total",
                "Publishes whose outcome was reported to the client as unknown.",
                counters.unknownOutcomes
            ),
            .gauge(
                "wiber_outbox_bytes",
                "Bytes of publishes waiting for a leader.",
                states.reduce(0) { $0 + $1.outboxBytes }
            ),
            .gauge(
                "wiber_forwards_outstanding",
                "Forwarded batches waiting for the leader's reply.",
                forwards.count
            ),
        ]
    }
}
