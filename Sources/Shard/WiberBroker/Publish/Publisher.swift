package import WiberBase
import WiberCluster
import WiberLog
import WiberPeerProtocol
import WiberRaft
import WiberReplica
package import WiberShardContext
import WiberStorage
import WiberTopic
import WiberTransport

/// Routes publishes to the leader of their topic, on this node or on another.
///
/// A publish that the local leader can accept at once goes straight to ``PublishAdmission``. Every other
/// publish waits in the topic's outbox until it is admitted, forwarded or refused. The outbox is
/// drained in order, so the publishes of one connection are stored in the order in which they
/// arrived.
package final class Publisher: TopicComponent {
    let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    let peers: PeerTable
    let links: PeerTransport
    private let clients: ClientTable
    let groups: GroupTable
    let topicSync: TopicSync
    let commits: CommitQueue
    private let idle: IdleExpiry
    private let admission: PublishAdmission
    let reports: TopicReports
    package unowned var requestHandler: (any RequestHandler)?

    /// The size below which a chunk stays open while the log thread is busy.
    private static let smallChunkBytes = 64 << 10

    private static let unconfirmedTopicText =
        "This node has just started, and the meta leader has not confirmed the topic's"
        + " state. The message was not stored. Try again when more nodes are up. "
        + RecoveryAdvice.lostMajority

    var outboxes = TypedArray<GroupSlot, Outbox>()
    /// The forwarded batches that have no reply yet, by request token.
    var forwards: [UInt64: OutstandingForward] = [:]
    /// The groups whose open chunk is looked at again once the log thread is free.
    private var postponedSlots: [GroupSlot] = []
    var counters = Counters()
    /// The buffers of the last run.
    private var spareRun = PublishRun()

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
        _ admission: PublishAdmission
    ) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        peers = lower.transport.peers
        links = lower.transport.links
        clients = lower.transport.clients
        groups = lower.replicas.groups
        topicSync = lower.cluster.topicSync
        reports = lower.cluster.reports
        self.commits = commits
        self.idle = idle
        self.admission = admission
    }

    // MARK: - Accepting publishes

    /// Accepts a client's publishes to the topic at `slot`, which `fill` adds to a run.
    ///
    /// The client receives exactly one reply for each, through the reply queue of its connection.
    package func publish(
        to slot: GroupSlot,
        from connection: ConnectionID,
        _ fill: (inout PublishRun) -> Void
    ) {
        withRun { run in
            fill(&run)
            counters.publishes += UInt64(run.count)
            guard outboxes[slot].isIdle, admission.mayAdmit(slot), !run.hasTooManyWildcards,
                admission.admit(&run, slot, mayWait: true)
            else { return queue(run, slot, from: connection) }
            commits.answer(run, of: connection, slot)
        }
    }

    /// Adds a publish of this node to the topic's outbox, or refuses it.
    func queue(_ body: MessageBody, _ slot: GroupSlot, from connection: ConnectionID) {
        counters.publishes += 1
        withRun { run in
            run.append(body, PublishOptions(nil))  // The leader reads the headers.
            queue(run, slot, from: connection)
        }
    }

    private func withRun<Value>(_ body: (inout PublishRun) -> Value) -> Value {
        var run = PublishRun()
        swap(&run, &spareRun)
        defer {
            run.removeAll()
            swap(&run, &spareRun)
        }
        return body(&run)
    }

    /// Adds the publishes of a run to the topic's outbox, and refuses those that do not fit.
    private func queue(_ run: PublishRun, _ slot: GroupSlot, from connection: ConnectionID) {
        var rest = run.publishes[...]
        while let first = rest.first {
            let room = shard.limits.outboxBytes - outboxes[slot].byteCount
            if groups[slot].isLost {
                clients.refuse(connection, .lost, groups[slot].lostText)
            } else if shard.limits.outboxCharge(first.body.encodedLength) > room {
                let text =
                    "Topic \(groups[slot].configuration.name) has \(outboxes[slot].byteCount)"
                    + " bytes waiting for its leader. The message was not stored. Try again at a"
                    + " lower rate."
                clients.refuse(connection, .overloaded, text)
            } else if first.predecessorDistance > 0 {
                clients.refuse(connection, .conflict, "The previous message is in another batch.")
            } else {
                rest.removeFirst(enqueue(rest, room: room, slot, from: connection) - 1)
            }
            rest.removeFirst()
        }
    }

    /// Appends a batch to the topic's outbox, unless the batch is empty.
    func enqueue(_ batch: PublishBatch, _ slot: GroupSlot) {
        guard batch.count > 0 else { return }
        counters.publishes += UInt64(batch.count)
        outboxes[slot].append(batch)
        groups.markDirty(slot)
    }

    /// Adds the first publish to the newest batch, and more while they fit, and returns their number.
    private func enqueue(
        _ publishes: ArraySlice<PublishRun.Publish>,
        room: Int,
        _ slot: GroupSlot,
        from connection: ConnectionID
    ) -> Int {
        openBatch(slot, forRequests: false)
        var (count, byteCount) = (0, 0)
        let newestRun = outboxes[slot].updateNewest { batch in
            for publish in publishes {
                let length = publish.body.encodedLength
                guard count == 0 || !batch.isFull && byteCount + length <= room else { break }
                guard publish.predecessorDistance <= count else { break }
                batch.append(publish)
                if publish.options.usesFeature { batch.featureCount += 1 }
                if publish.hasWildcard { batch.wildcardCount += 1 }
                (count, byteCount) = (count + 1, byteCount + length)
            }
            return batch.newestRun
        }
        let ticket: UInt64
        if let run = newestRun, run.connection == connection, let channel = clients[connection],
            channel.replies.isNewest(run.ticket)
        {
            channel.replies.extend(run.ticket, count: count, byteCount: byteCount)
            ticket = run.ticket
        } else {
            ticket = clients.reservePublishReply(to: connection, count: count, byteCount: byteCount)
        }
        outboxes[slot].updateNewest { $0.assign(count, to: connection, ticket: ticket) }
        groups.markDirty(slot)
        return count
    }

    /// Starts a batch, unless the outbox's newest one can take another body of this kind.
    func openBatch(_ slot: GroupSlot, forRequests isRequests: Bool) {
        if let newest = outboxes[slot].batches.last, !newest.isFull, newest.isRequests == isRequests
        {
            return
        }
        var batch = PublishBatch(order: shard.token(), since: shard.now)
        batch.isRequests = isRequests
        outboxes[slot].append(batch)
    }

    // MARK: - Draining the outbox

    /// Admits or forwards the queued publishes of a group, and finishes its open chunk.
    ///
    /// A small chunk stays open while the log thread is busy
    /// (docs/design/write-ahead-log.md#finishing-a-chunk), or while nobody waits for it.
    func flush(_ slot: GroupSlot) {
        if hasQueued(slot) { drainOutbox(slot) }
        guard !groups[slot].topic.isBuilderEmpty else { return }
        if log.hasLogJob && !disk.isStalled || commits.mayDeferChunk(slot),
            groups[slot].topic.builderByteCount < Self.smallChunkBytes
        {
            postponedSlots.append(slot)
        } else {
            commits.finishChunk(slot)
        }
    }

    /// Returns whether the topic's outbox contains any publishes.
    package func hasQueued(_ slot: GroupSlot) -> Bool { !outboxes[slot].batches.isEmpty }

    /// Retries the queued publishes of all topics at the end of the turn.
    package func retryQueued() {
        for slot in groups.indices where hasQueued(slot) { groups.markDirty(slot) }
    }

    /// Retries queued publishes like ``retryQueued()``, but skips quiescent groups.
    package func retryActive() {
        for slot in groups.activeSlots where hasQueued(slot) {
            groups.markDirty(slot)
        }
    }

    /// Schedules the finishing of postponed chunks, once the log thread is free or the disk has
    /// stalled.
    ///
    /// After a stall, the followers can commit the chunks without this node's disk. Every sweep
    /// calls this too, which ends the deferrals that are due.
    package func resumePostponed() {
        guard !log.hasLogJob || disk.isStalled else { return }
        for slot in postponedSlots { groups.markDirty(slot) }
        postponedSlots.removeAll(keepingCapacity: true)
    }

    /// Admits, refuses or forwards batches in order, until one has to wait.
    private func drainOutbox(_ slot: GroupSlot) {
        let before = shard.work.used
        while let batch = outboxes[slot].batches.first {
            // Each topic makes some progress in every turn.
            if shard.work.isExhausted, shard.work.used > before { return groups.markDirty(slot) }
            let isLeader = groups[slot].isLeader
            let isLocal = isLeader && outboxes[slot].outstandingForwards == 0
            if isLocal, batch.isRequests, mayPerformRequests(slot) {
                outboxes[slot].removeFirst()
                perform(requests: batch, slot)
            } else if isLocal, !batch.isRequests,
                admission.mayAdmit(
                    slot,
                    isUrgent: isUrgent(batch, slot),
                    isMove: disk.fullDisk != nil && batch.hasOnlyMovedJobs
                )
            {
                guard admitFirst(batch, slot) else {
                    return admission.subjects.prefetch(&outboxes[slot].batches, slot)
                }
            } else if isLeader, !batch.isRequests, refusesForFullDisk(slot) {
                outboxes[slot].removeFirst()
                refuseForFullDisk(batch, slot)
            } else if case .peer(let node, let request) = batch.target, !isLeader {
                if groups[slot].isFirstCandidate { return }
                outboxes[slot].removeFirst()
                commits.sendForwardReply(to: node, request, .notLeader, "", [])
            } else if !batch.isRequests, idle.needsClaim(slot) {
                return idle.requestClaim(slot)
            } else if let target = forwardTarget(slot, byteCount: batch.byteCount) {
                outboxes[slot].removeFirst()
                forward(slot, batch, to: target)
            } else {
                return tryAnotherReplica(slot)
            }
        }
    }

    /// Returns whether holding the outbox's first batch any longer could lead to a refusal.
    ///
    /// A forwarding node queues its clients' publishes, and may refuse them, once its limit of
    /// unanswered bytes is reached.
    private func isUrgent(_ batch: PublishBatch, _ slot: GroupSlot) -> Bool {
        var limit = shard.limits.outboxBytes
        if case .peer = batch.target { limit = shard.limits.forwardedBytes }
        return outboxes[slot].byteCount >= limit / 4 * 3
            || shard.now.since(batch.since).scaled(by: 2) >= shard.limits.leaderWait
    }

    /// Admits the first batch of the outbox as a run, or returns `false` if it must wait.
    private func admitFirst(_ batch: PublishBatch, _ slot: GroupSlot) -> Bool {
        // The wait holds up all publishes to the topic, and must end before a forwarding node gives
        // up.
        let waited = shard.now.since(batch.since).nanoseconds
        let mayWait = waited < shard.limits.answerWait.nanoseconds / 2
        if mayWait, admission.subjects.isRunWaiting(slot) { return false }
        shard.work.charge(bytes: 2 * batch.byteCount + batch.count * WorkMeter.step)
        return batch.bodies.withUnsafeBytes { bytes in
            withRun { run in
                batch.visitBodies(in: bytes) { run.append(encoded: $0) }
                let isAdmitted = admission.admit(&run, slot, mayWait: mayWait) {
                    outboxes[slot].removeFirst()
                }
                if isAdmitted { commits.answer(run.outcomes, to: batch.target, slot) }
                return isAdmitted
            }
        }
    }

    /// Returns the peer index of the leader, or `nil` if the next batch may not be forwarded yet.
    private func forwardTarget(_ slot: GroupSlot, byteCount: Int) -> PeerIndex? {
        // A publish that is sent to a silent leader can only end with an unknown outcome.
        guard let leader = groups[slot].leader, let peerIndex = peers.index(of: leader),
            peers[peerIndex].canReply, peers[peerIndex].accepts(byteCount)
        else { return nil }
        let outbox = outboxes[slot]
        guard outbox.outstandingForwards > 0 else { return peerIndex }
        guard outbox.forwardedBytes < shard.limits.forwardedBytes else { return nil }
        // With a guessed term, a refused batch could be overtaken, so only one is sent at a time.
        guard let target = outbox.forwardTarget, target.term > .zero else { return nil }
        return target.node == leader && target.term == forwardTerm(slot) ? peerIndex : nil
    }

    /// Returns the leader's term, or zero if this node has neither a replica nor a report.
    func forwardTerm(_ slot: GroupSlot) -> Term {
        groups[slot].term ?? reports.received(slot)?.term ?? .zero
    }

    // MARK: - Refusing publishes

    /// Refuses the publishes that have waited too long for a leader.
    ///
    /// A leader that admits publishes holds them only for the disk or for a lagging replica. Those
    /// waits have their own limits.
    package func sweep(_ slot: GroupSlot) {
        guard hasQueued(slot),
            outboxes[slot].outstandingForwards > 0 || !admission.mayAdmit(slot, isUrgent: true)
        else { return }
        while let batch = outboxes[slot].batches.first,
            shard.now.since(batch.since) > peers.leaderWait(forBytes: batch.byteCount)
        {
            outboxes[slot].removeFirst()
            if !batch.isRequests { counters.refusedWithoutLeader += UInt64(batch.count) }
            switch batch.target {
            case .clients where batch.isRequests: refuse(requests: batch, slot)
            case .clients(let runs):
                if idle.needsClaim(slot) {
                    commits.fail(runs, .noLeader, idle.unclaimedText(slot), slot)
                } else if groups[slot].isLeader, topicSync.mayBeDeleted(slot) {
                    commits.fail(runs, .noLeader, Self.unconfirmedTopicText, slot)
                } else if groups[slot].isLeader {
                    commits.fail(runs, .overloaded, overloadedText(slot), slot)
                } else {
                    commits.fail(runs, .noLeader, groups.noLeaderText(slot), slot)
                }
            case .peer(let node, let request) where groups[slot].isLeader:
                // A retry would be stored after the sender's later batches, so the refusal is
                // final.
                commits.sendForwardReply(to: node, request, .diskFull, overloadedText(slot), [])
            case .peer(let node, let request):
                commits.sendForwardReply(to: node, request, .notLeader, "", [])
                returnForwards(slot, of: node)
            }
        }
    }

    /// Refuses all queued publishes of a deleted topic, with `text` as the error message.
    package func refuseQueued(_ slot: GroupSlot, _ text: String) {
        while let batch = outboxes[slot].batches.first {
            outboxes[slot].removeFirst()
            switch batch.target {
            case .clients where batch.isRequests:
                refuse(requests: batch, slot, isTopicDeleted: true)
            case .clients(let runs): commits.fail(runs, .noTopic, text, slot)
            case .peer(let node, let request):
                commits.sendForwardReply(to: node, request, .notLeader, "", [])
            }
        }
    }

    /// Refuses all queued batches that were forwarded by `node`, or by any node if it is `nil`.
    ///
    /// No batch of that sender may stay, or it could be stored before an earlier one that is
    /// retried.
    func returnForwards(_ slot: GroupSlot, of node: NodeID? = nil) {
        var kept: [PublishBatch] = []
        while let batch = outboxes[slot].batches.first {
            outboxes[slot].removeFirst()
            if case .peer(let sender, let request) = batch.target, node ?? sender == sender {
                commits.sendForwardReply(to: sender, request, .notLeader, "", [])
            } else {
                kept.append(batch)
            }
        }
        for batch in kept { outboxes[slot].append(batch) }
    }

    /// Returns whether this node leads the group, is not transferring leadership, and lacks disk
    /// space or a majority that has some.
    func refusesForFullDisk(_ slot: GroupSlot) -> Bool {
        groups[slot].isLeader && (disk.fullDisk != nil || groups.needsExhaustedReplica(slot))
            && groups[slot].raft?.refusal != .transferring
    }

    func fullDiskText(_ slot: GroupSlot) -> String {
        disk.fullDisk != nil ? disk.refusalText : groups.exhaustedText(slot)
    }

    private func refuseForFullDisk(_ batch: PublishBatch, _ slot: GroupSlot) {
        counters.refusedDiskFull += UInt64(batch.count)
        switch batch.target {
        case .clients(let runs): commits.fail(runs, .diskFull, fullDiskText(slot), slot)
        case .peer(let node, let request):
            commits.sendForwardReply(to: node, request, .diskFull, fullDiskText(slot), [])
        }
    }

    private func overloadedText(_ slot: GroupSlot) -> String {
        "Topic \(groups[slot].configuration.name) is overloaded: its disks or followers"
            + " cannot keep up. The message was not stored. Try again at a lower rate."
    }

    // MARK: - Lifecycle and metrics

    /// Clears the state of a slot that now holds another group, or none.
    package func reset(_ slot: GroupSlot) { outboxes.store(Outbox(), at: slot) }

    /// Counts a publish that a frontend has refused because no leader could confirm its topic.
    package func countRefusalWithoutLeader() { counters.refusedWithoutLeader += 1 }

    var queueLimits: [QueueLimit] {
        let largest = outboxes.lazy.map(\.byteCount).max() ?? 0
        return [
            QueueLimit("bytes waiting for one leader", largest, limit: shard.limits.outboxBytesMax)
        ]
    }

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
                outboxes.reduce(0) { $0 + $1.byteCount }
            ),
            .gauge(
                "wiber_forwards_outstanding",
                "Forwarded batches waiting for the leader's reply.",
                forwards.count
            ),
        ]
    }
}
