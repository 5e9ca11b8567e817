package import WiberBase
import WiberClientProtocols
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
/// are applied (docs/invariants.md, "Acknowledged messages"). If this node loses leadership first,
/// their outcome is unknown.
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
    private let commands: CommandRouter

    static let outcomeUnknown =
        "The leader changed before it replied, so the message may or may not be stored."
        + " Retry with the same message ID (PUBID or Nats-Msg-Id), or check the topic's"
        + " history."

    /// The state of each group, indexed by slot.
    private var states = TypedArray<GroupSlot, State>()
    /// The outcomes of the batches that wait for a commit, by token.
    private var batches: [UInt64: BatchState] = [:]

    private final class State {
        /// The waiters, ordered by fence.
        var waiters = RingBuffer<CommitWaiter>()
    }

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        topics = lower.topics
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        clients = lower.transport.clients
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        consensus = lower.replicas.consensus
        commands = lower.cluster.commands
    }

    // MARK: - Waiting for a commit

    /// Queues the acknowledgements of `count` publishes in the open chunk, from `sequence` on.
    ///
    /// Consecutive publishes of one connection share a waiter and a reply ticket.
    func waitForOpenChunk(
        _ slot: GroupSlot,
        _ sequence: Sequence,
        from connection: ConnectionID,
        count: Int = 1,
        byteCount: Int
    ) {
        if let last = states[slot].waiters.last, last.fence == CommitWaiter.open,
            case .run(connection, let ticket, _) = last.answer,
            let channel = clients[connection], channel.replies.isNewest(ticket)
        {
            channel.replies.extend(ticket, count: count, byteCount: byteCount)
        } else {
            let ticket = clients.reservePublishReply(to: connection, byteCount: byteCount)
            if count > 1 {
                clients[connection]?.replies.extend(ticket, count: count - 1, byteCount: 0)
            }
            states[slot].waiters.append(
                CommitWaiter(
                    fence: CommitWaiter.open,
                    answer: .run(connection, ticket: ticket, first: sequence)
                )
            )
        }
    }

    /// Queues a reply until `fence` is committed and all earlier waiters are answered.
    func wait(_ slot: GroupSlot, _ answer: CommitWaiter.Answer, _ fence: LogIndex) {
        let last = states[slot].waiters.last?.fence ?? .zero
        states[slot].waiters.append(CommitWaiter(fence: max(fence, last), answer: answer))
    }

    /// Answers a command once the entry at `index` is committed.
    package func wait(for index: LogIndex, _ slot: GroupSlot, answering origin: CommandOrigin) {
        states[slot].waiters.append(CommitWaiter(fence: index, answer: .command(origin)))
    }

    /// Answers a batch once the entry at `fence` is committed.
    func wait(for fence: LogIndex, _ slot: GroupSlot, answering batch: BatchState) {
        let id = shard.token()
        batches[id] = batch
        states[slot].waiters.append(CommitWaiter(fence: fence, answer: .batch(id)))
    }

    /// Returns whether any request waits for a commit in the group.
    func hasWaiters(_ slot: GroupSlot) -> Bool { !states[slot].waiters.isEmpty }

    /// Returns the fence of the newest waiter, or zero if there is none.
    func lastFence(_ slot: GroupSlot) -> LogIndex { states[slot].waiters.last?.fence ?? .zero }

    /// Returns the fence that covers the entire log and the open chunk.
    func logEnd(_ slot: GroupSlot) -> LogIndex {
        groups[slot].topic.isBuilderEmpty
            ? groups[slot].raft?.lastIndex ?? .zero : CommitWaiter.open
    }

    /// Closes the open chunk, appends it to the log and starts its replication.
    ///
    /// Does nothing if the chunk is empty. Discards the chunk if this node is no longer the leader.
    package func finishChunk(_ slot: GroupSlot) {
        guard !groups[slot].topic.isBuilderEmpty, let raft = groups[slot].raft else { return }
        guard raft.role == .leader else { return topics[slot].discardBuilder() }
        let entry = EntryID(index: raft.lastIndex.next, term: raft.currentTerm)
        let chunk = topics[slot].finish(
            group: groups[slot].id,
            entry: entry,
            expiry: clocks.expiryTime(slot),
            lamport: shard.clock.nextLamport
        )
        var index = states[slot].waiters.count - 1
        while index >= 0, states[slot].waiters[index].fence == CommitWaiter.open {
            states[slot].waiters[index].fence = entry.index
            index -= 1
        }
        consensus.propose(slot, chunk)
    }

    // MARK: - Replying

    /// Answers the waiters whose fences are committed, in order.
    func answerWaiters(_ slot: GroupSlot) {
        while let waiter = states[slot].waiters.first, waiter.fence <= answerableIndex(slot) {
            states[slot].waiters.popFirst()
            switch waiter.answer {
            case .run(let connection, let ticket, let first):
                clients.complete(connection, ticket, storedFrom: first)
            case .duplicate(let connection, let ticket, let first):
                clients.complete(connection, ticket, [.duplicate(first: first, count: 1)])
            case .conflict(let connection, let ticket, let outcome):
                clients.complete(connection, ticket, [reply(outcome, 1, slot)])
            case .batch(let id): finishBatch(id, slot)
            case .command(let origin): commands.answer(origin, .done, at: waiter.fence)
            }
        }
    }

    /// Reports an unknown outcome to all waiters, because the next leader may still commit their
    /// entries.
    func failWaiters(_ slot: GroupSlot) {
        while let waiter = states[slot].waiters.popFirst() {
            switch waiter.answer {
            case .run(let connection, let ticket, _),
                .duplicate(let connection, let ticket, _),
                .conflict(let connection, let ticket, _):
                var code = LineErrorCode.unknown
                if Mutant.unknownCalledRefused.isOn { code = .noLeader }
                clients.fail(connection, ticket, code, Self.outcomeUnknown)
            case .command(let origin): commands.answer(origin, .unknown)
            case .batch(let id):
                guard let state = batches.removeValue(forKey: id) else { continue }
                switch state.target {
                case .clients(let runs): fail(runs, .unknown, Self.outcomeUnknown)
                case .peer(let node, let request):
                    sendForwardReply(to: node, request, .unknown, Self.outcomeUnknown, [])
                }
            }
        }
    }

    /// Sends each connection of a batch its share of the outcomes.
    func answer(_ runs: [PublishBatch.Run], _ outcomes: [BatchState.Outcome], of slot: GroupSlot) {
        var remaining = outcomes[...]
        for run in runs {
            let (connection, ticket) = (run.connection, run.ticket)
            if let first = remaining.first, first.count == run.count, first.kind == .stored,
                first.stamp == nil
            {
                remaining.removeFirst()
                clients.complete(connection, ticket, storedFrom: first.first)
                continue
            }
            var replies: [PublishReply] = []
            var unanswered = run.count
            while unanswered > 0, let outcome = remaining.first {
                let count = min(unanswered, outcome.count)
                replies.append(reply(outcome, count, slot))
                unanswered -= count
                remaining[remaining.startIndex].count -= count
                if outcome.kind == .stored || outcome.kind == .duplicate {
                    let next = outcome.first.rawValue + UInt64(count)
                    remaining[remaining.startIndex].first = Sequence(next)
                }
                if remaining[remaining.startIndex].count == 0 { remaining.removeFirst() }
            }
            clients.complete(connection, ticket, replies)
        }
    }

    /// Sends the same error to every client of a batch.
    func fail(_ runs: [PublishBatch.Run], _ code: LineErrorCode, _ text: String) {
        for run in runs {
            clients.fail(run.connection, run.ticket, code, text)
        }
    }

    /// Replies to a batch that `node` has forwarded.
    func sendForwardReply(
        to node: NodeID,
        _ request: UInt64,
        _ status: ForwardStatus,
        _ text: String,
        _ outcomes: [BatchState.Outcome]
    ) {
        guard let peerIndex = peers.index(of: node) else { return }
        let runs = outcomes.map {
            var run = ForwardRun(
                first: $0.first,
                count: $0.count,
                outcome: $0.kind,
                stamp: $0.stamp
            )
            run.detail = $0.detail
            return run
        }
        let body = ForwardReply(request: request, status: status, text: text, runs: runs)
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

    private func finishBatch(_ id: UInt64, _ slot: GroupSlot) {
        guard var state = batches.removeValue(forKey: id) else { return }
        for index in state.outcomes.indices where state.outcomes[index].stamp != nil {
            state.outcomes[index].stamp = stamp(of: state.outcomes[index].first, slot)
        }
        switch state.target {
        case .clients(let runs): answer(runs, state.outcomes, of: slot)
        case .peer(let node, let request):
            sendForwardReply(to: node, request, .stored, "", state.outcomes)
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
    package func reset(_ slot: GroupSlot) { states.store(State(), at: slot) }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_commit_waiters",
                "Replies waiting for a commit.",
                states.reduce(0) { $0 + $1.waiters.count }
            )
        ]
    }
}
