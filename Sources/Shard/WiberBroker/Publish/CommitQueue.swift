package import WiberBase
package import WiberCluster
import WiberLog
import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic
import WiberTransport

/// Finishes open chunks, and answers the requests that wait for their commit.
///
/// Each request waits for a log index, its fence. Requests are answered in order once their fences
/// are applied (docs/design/publishing.md#acknowledged-messages). If this node loses leadership
/// first, their outcome is unknown.
package final class CommitQueue: TopicComponent {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let links: PeerTransport
    private let clients: ClientTable
    let groups: GroupTable
    let topics: TopicWriter
    private let clocks: TopicClocks
    private let consensus: RaftDriver
    private let readIndex: ReadIndex
    private let commands: CommandRouter
    let unstored: UnstoredMessages
    let deferred: DeferredChunks

    static let outcomeUnknown =
        "The leader changed before it replied, so the message may or may not be stored."
        + " Retry with the same message ID (PUBID or \(Header.id)), or check the topic's"
        + " history."

    /// The waiters of each group, ordered by fence.
    private var waiters = TypedArray<GroupSlot, RingBuffer<CommitWaiter>>()
    private var rounds = TypedArray<GroupSlot, Rounds>()

    /// The numbers of the rounds in which a majority confirms that this node still leads.
    private final class Rounds {
        var needed: UInt64 = 0
        var started: UInt64 = 0
        var confirmed: UInt64 = 0
    }

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        unstored = UnstoredMessages(shard)
        deferred = DeferredChunks(lower)
        topics = lower.topics
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        clients = lower.transport.clients
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        consensus = lower.replicas.consensus
        readIndex = lower.replicas.readIndex
        commands = lower.cluster.commands
    }

    // MARK: - Waiting for a commit

    /// Answers a client's run once its outcomes are committed.
    ///
    /// Consecutive stored publishes of one connection share a waiter and a reply ticket.
    func answer(_ run: PublishRun, of connection: ConnectionID, _ slot: GroupSlot) {
        let (count, byteCount) = (run.count, run.byteCount)
        guard let first = run.outcomes.storedFrom else {
            let ticket = clients.reservePublishReply(
                to: connection,
                count: count,
                byteCount: byteCount
            )
            let runs = [
                PublishBatch.Run(connection: connection, ticket: ticket, count: UInt32(count))
            ]
            guard run.outcomes.fence != nil else {
                return answer(runs, run.outcomes.runs, of: slot)
            }
            return answer(run.outcomes, to: .clients(runs), slot)
        }
        let end = Sequence(first.rawValue &+ UInt64(count))
        if let last = waiters[slot].last, last.fence == CommitWaiter.open,
            case .run(connection, let ticket, let earlier) = last.answer,
            earlier.upperBound == first,
            let channel = clients[connection], channel.replies.isNewest(ticket)
        {
            channel.replies.extend(ticket, count: count, byteCount: byteCount)
            let answer = CommitWaiter.Answer.run(
                connection,
                ticket: ticket,
                earlier.lowerBound..<end
            )
            waiters[slot][waiters[slot].count - 1].answer = answer
            return
        }
        let ticket = clients.reservePublishReply(to: connection, count: count, byteCount: byteCount)
        let answer = CommitWaiter.Answer.run(connection, ticket: ticket, first..<end)
        waiters[slot].append(CommitWaiter(fence: CommitWaiter.open, answer: answer))
    }

    /// Sends outcomes to their recipient, once they and all earlier waiters are committed.
    func answer(_ outcomes: PublishOutcomes, to target: PublishBatch.Target, _ slot: GroupSlot) {
        let fence = max(outcomes.fence ?? .zero, waiters[slot].last?.fence ?? .zero)
        var waiter = CommitWaiter(fence: fence, answer: .outcomes(outcomes.runs, target))
        if fence == CommitWaiter.open, groups.withTopic(slot, { $0.isBuilderEmpty }) {
            waiter.fence = groups[slot].lastEntry.index
            // A deposed leader would give a stale answer.
            if groups[slot].members.count > 1, outcomes.isRead {
                waiter.round = rounds[slot].started + 1
                rounds[slot].needed = max(rounds[slot].needed, waiter.round)
            }
        }
        waiters[slot].append(waiter)
    }

    /// Starts the next round for the reads that no new entry confirms (Raft §8).
    func confirmLeadership(_ slot: GroupSlot) {
        let current = rounds[slot]
        guard current.needed > current.started, current.started == current.confirmed else { return }
        current.started += 1
        readIndex.request(slot) { [unowned self] result in
            switch result {
            case .applied: current.confirmed += 1
            case .timedOut: current.started -= 1
            }
            if rounds[slot] === current { groups.markDirty(slot) }
        }
    }

    /// Answers a command once the entry at `index` is committed.
    package func wait(for index: LogIndex, _ slot: GroupSlot, answering origin: CommandOrigin) {
        waiters[slot].append(CommitWaiter(fence: index, answer: .command(origin)))
    }

    /// Returns whether any request waits for a commit in the group.
    func hasWaiters(_ slot: GroupSlot) -> Bool {
        !waiters[slot].isEmpty || deferred.hasMessages(slot)
    }

    /// Returns whether the open chunk may collect more messages, because nobody waits for it.
    func mayDeferChunk(_ slot: GroupSlot) -> Bool {
        deferred.mayStayOpen(slot) && waiters[slot].last?.fence != CommitWaiter.open
    }

    /// Finishes a chunk whose messages no sender would repeat, before a transfer of leadership.
    package func finishDeferredChunk(_ slot: GroupSlot) {
        if deferred.hasMessages(slot) { finishChunk(slot) }
    }

    /// Completes a read that Raft has confirmed at `index`, once it includes any deferred messages.
    package func confirmRead(_ context: UInt64, at index: LogIndex, _ slot: GroupSlot) {
        deferred.confirmRead(context, at: index, slot)
    }

    /// Closes the open chunk, appends it to the log and starts its replication.
    ///
    /// Does nothing if the chunk is empty. Discards the chunk if this node is no longer the leader.
    package func finishChunk(_ slot: GroupSlot) {
        let group = groups[slot]
        guard !group.topic.isBuilderEmpty, let entry = group.nextEntry else { return }
        guard group.isLeader else { return topics[slot].discardBuilder() }
        let chunk = topics[slot].finish(
            group: group.id,
            entry: entry,
            expiry: clocks.expiryTime(slot),
            lamport: shard.clock.nextLamport
        )
        waiters[slot].closeFences(at: entry.index)
        deferred.didFinishChunk(at: entry.index, slot)
        consensus.propose(slot, chunk)
    }

    // MARK: - Replying

    /// Answers the waiters whose fences are committed, in order.
    func answerWaiters(_ slot: GroupSlot) {
        deferred.answerReads(slot)
        while let waiter = waiters[slot].first, waiter.fence <= answerableIndex(slot),
            waiter.round == 0 || waiter.round <= rounds[slot].confirmed
                || waiter.fence < groups[slot].applied
        {
            waiters[slot].popFirst()
            switch waiter.answer {
            case .run(let connection, let ticket, let sequences):
                clients.complete(connection, ticket, storedFrom: sequences.lowerBound)
            case .outcomes(let outcomes, let target): send(outcomes, to: target, slot)
            case .command(let origin): commands.answer(origin, .done, at: waiter.fence)
            }
        }
    }

    /// Reports an unknown outcome to all waiters, because the next leader may still commit their
    /// entries.
    func failWaiters(_ slot: GroupSlot) {
        defer { reset(slot) }
        deferred.stopLeading(slot)
        while let waiter = waiters[slot].popFirst() {
            switch waiter.answer {
            case .run(let connection, let ticket, _):
                var code = ErrorCode.unknown
                if Mutant.unknownCalledRefused.isOn { code = .noLeader }
                clients.fail(connection, ticket, code, Self.outcomeUnknown)
            case .command(let origin): commands.answer(origin, .unknown)
            case .outcomes(_, .clients(let runs)): fail(runs, .unknown, Self.outcomeUnknown, slot)
            case .outcomes(_, .peer(let node, let request)):
                sendForwardReply(to: node, request, .unknown, Self.outcomeUnknown, [])
            }
        }
    }

    /// Sends each connection of a batch its share of the outcomes.
    func answer(_ runs: [PublishBatch.Run], _ outcomes: [ForwardRun], of slot: GroupSlot) {
        // The next outcome, and the number of its publishes that have been answered.
        var (index, used) = (0, UInt32(0))
        func take(upTo limit: UInt32) -> ForwardRun? {
            guard index < outcomes.count else { return nil }
            var part = outcomes[index]
            part.count = min(limit, part.count - used)
            if part.outcome == .stored || part.outcome == .duplicate {
                part.first = Sequence(part.first.rawValue &+ UInt64(used))
            }
            used += part.count
            if used == outcomes[index].count { (index, used) = (index + 1, 0) }
            return part
        }
        nextRun: for run in runs {
            let (connection, ticket) = (run.connection, run.ticket)
            var replies: [PublishReply] = []
            var unanswered = run.count
            while unanswered > 0, let part = take(upTo: unanswered) {
                if part.count == run.count, part.isPlainlyStored {
                    clients.complete(connection, ticket, storedFrom: part.first)
                    continue nextRun
                }
                replies.append(reply(part, part.count, slot))
                unanswered -= part.count
            }
            if connection == .nobody { report(replies, slot) }
            clients.complete(connection, ticket, replies)
        }
    }

    /// Sends the same error to every client of a batch.
    func fail(_ runs: [PublishBatch.Run], _ code: ErrorCode, _ text: String, _ slot: GroupSlot?) {
        for run in runs {
            if run.connection == .nobody, let slot {
                unstored.report(text, count: run.count, topic: groups[slot].qualifiedName)
            }
            clients.fail(run.connection, run.ticket, code, text)
        }
    }

    private func report(_ replies: [PublishReply], _ slot: GroupSlot) {
        for reply in replies {
            switch reply {
            case .failed(_, let text, let count), .rejected(_, let text, let count):
                unstored.report(text, count: count, topic: groups[slot].qualifiedName)
            case .stored, .duplicate, .stamped, .named, .valued: break
            }
        }
    }

    /// Replies to a batch that `node` has forwarded.
    func sendForwardReply(
        to node: NodeID,
        _ request: UInt64,
        _ status: ForwardStatus,
        _ text: String,
        _ outcomes: [ForwardRun]
    ) {
        guard let peerIndex = peers.index(of: node) else { return }
        let body = ForwardReply(request: request, status: status, text: text, runs: outcomes)
        links.send(.forwardReply(body), to: peerIndex)
    }

    // MARK: - Helpers

    /// Returns the highest fence whose waiters may be answered.
    private func answerableIndex(_ slot: GroupSlot) -> LogIndex {
        if Mutant.answeredBeforeCommit.isOn {
            return max(groups[slot].applied, log.groups.lastIndex(groups[slot].id) ?? .zero)
        }
        return groups[slot].applied
    }

    private func send(_ committed: [ForwardRun], to target: PublishBatch.Target, _ slot: GroupSlot)
    {
        var outcomes = committed
        for index in outcomes.indices where outcomes[index].stamp != nil {
            outcomes[index].stamp = stamp(of: outcomes[index].first, slot)
        }
        switch target {
        case .clients(let runs): answer(runs, outcomes, of: slot)
        case .peer(let node, let request):
            sendForwardReply(to: node, request, .stored, "", outcomes)
        }
    }

    /// Returns the logical clocks of a committed message.
    ///
    /// For a duplicate whose original is no longer in memory, these are the topic's newest values.
    /// They also order later publishes after the original.
    private func stamp(of sequence: Sequence, _ slot: GroupSlot) -> LogicalTime {
        if case .chunk(let chunk) = groups.locate(of: sequence, slot, byteBudget: 1),
            let stamp = chunk.logicalTime(of: sequence)
        {
            return stamp
        }
        let end = groups[slot].topic.committed
        return LogicalTime(hlc: end.lastTime, lamport: end.nextLamport &- 1)
    }

    // MARK: - Lifecycle and metrics

    /// Clears the state of a slot that now holds another group, or none.
    package func reset(_ slot: GroupSlot) {
        waiters.store(RingBuffer(), at: slot)
        rounds.store(Rounds(), at: slot)
        deferred.reset(slot)
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_commit_waiters",
                "Replies waiting for a commit.",
                waiters.reduce(0) { $0 + $1.count }
            )
        ]
    }
}
