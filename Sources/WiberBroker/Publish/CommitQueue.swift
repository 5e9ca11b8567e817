package import WiberBase
package import WiberCluster
import WiberLog
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTopic
import WiberTransport
import WiberWire

/// Somebody who waits until an entry is committed.
struct CommitWaiter {
    enum Answer {
        /// A run of publishes of one connection, all in the chunk at the fence.
        case run(ConnectionID, slot: UInt64, first: Sequence)
        /// A publish that was stored before.
        case duplicate(ConnectionID, slot: UInt64, of: Sequence)
        /// A publish that is not stored, for a reason that is in the log.
        case conflict(ConnectionID, slot: UInt64, with: Sequence, PublishOutcome)
        /// A batch whose results are in `batches`.
        case batch(UInt64)
        /// A command of a person, or of another node.
        case command(CommandOrigin)
    }
    /// The entry that must be committed; ``open`` until the chunk is sealed.
    var fence: LogIndex
    /// The fence of what is in the chunk that is still open.
    static let open = LogIndex(.max)
    var answer: Answer
}

/// Seals open chunks, and answers the requests that wait for their commit.
///
/// From a committed entry to the answers that waited for it, or from a lost leadership to their
/// failure.
package final class CommitQueue {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let links: PeerTransport
    private let clients: ClientTable
    let groups: GroupTable
    private let clocks: TopicClocks
    private let consensus: RaftDriver
    private let commands: CommandRouter

    private var batches: [UInt64: BatchState] = [:]
    /// The state of each group, by slot.
    private var states: ContiguousArray<State> = []

    private final class State {
        /// In the order of their fences.
        var waiters = RingBuffer<CommitWaiter>()
    }

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        clients = lower.transport.clients
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        consensus = lower.replicas.consensus
        commands = lower.cluster.commands
    }

    func answerWaiters(_ slot: Int) {
        while let waiter = states[slot].waiters.first,
            waiter.fence <= groups[slot].applied || isInLog(waiter, slot)
        {
            states[slot].waiters.popFirst()
            switch waiter.answer {
            case .run(let connection, let ticket, let first):
                clients.complete(connection, ticket, storedFrom: first)
            case .duplicate(let connection, let ticket, let first):
                clients.complete(connection, ticket, [.duplicate(first: first, count: 1)])
            case .conflict(let connection, let ticket, let last, let kind):
                let outcome = BatchState.Outcome(first: last, count: 1, kind: kind)
                clients.complete(connection, ticket, [reply(outcome, 1, slot)])
            case .batch(let id): finishBatch(id, slot)
            case .command(let origin): commands.answer(origin, .done, at: waiter.fence)
            }
        }
    }

    /// What ``Mutant/answeredBeforeCommit`` takes for enough.
    private func isInLog(_ waiter: CommitWaiter, _ slot: Int) -> Bool {
        guard Mutant.answeredBeforeCommit.isOn else { return false }
        return waiter.fence <= log.store.lastIndex(groups[slot].id) ?? .zero
    }

    private func finishBatch(_ id: UInt64, _ slot: Int) {
        guard var state = batches.removeValue(forKey: id) else { return }
        for place in state.outcomes.indices where state.outcomes[place].stamp != nil {
            state.outcomes[place].stamp = stamp(of: state.outcomes[place].first, slot)
        }
        switch state.target {
        case .clients(let runs): answer(runs, state.outcomes, of: slot)
        case .peer(let node, let request):
            sendForwardReply(to: node, request, .stored, "", state.outcomes)
        }
    }

    /// Gives each connection of a batch its part of the outcomes.
    func answer(_ runs: [PublishBatch.Run], _ outcomes: [BatchState.Outcome], of slot: Int) {
        var rest = outcomes[...]
        for run in runs {
            let (connection, ticket) = (run.connection, run.slot)
            if let first = rest.first, first.count == run.count, first.kind == .stored,
                first.stamp == nil
            {
                rest.removeFirst()
                clients.complete(connection, ticket, storedFrom: first.first)
                continue
            }
            var replies: [PublishReply] = []
            var left = run.count
            while left > 0, let outcome = rest.first {
                let count = min(left, outcome.count)
                replies.append(reply(outcome, count, slot))
                left -= count
                rest[rest.startIndex].count -= count
                if outcome.kind == .stored || outcome.kind == .duplicate {
                    let next = outcome.first.rawValue + UInt64(count)
                    rest[rest.startIndex].first = Sequence(next)
                }
                if rest[rest.startIndex].count == 0 { rest.removeFirst() }
            }
            clients.complete(connection, ticket, replies)
        }
    }

    /// This node leads no longer: what it had admitted may or may not be committed by others.
    func failWaiters(_ slot: Int) {
        while let waiter = states[slot].waiters.popFirst() {
            switch waiter.answer {
            case .run(let connection, let ticket, _),
                .duplicate(let connection, let ticket, _),
                .conflict(let connection, let ticket, _, _):
                let code = Mutant.unknownCalledRefused.isOn ? LineErrorCode.noLeader : .unknown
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

    static let outcomeUnknown =
        "The leader changed before it replied, so the message may or may not be stored."
        + " Retry with the same message ID (PUBID or Nats-Msg-Id), or check the topic's"
        + " history."

    /// Tells every client of a batch the same failure.
    func fail(_ runs: [PublishBatch.Run], _ code: LineErrorCode, _ text: String) {
        for run in runs {
            let (connection, ticket) = (run.connection, run.slot)
            clients.fail(connection, ticket, code, text)
        }
    }

    /// Answers once `fence` is committed, and what was asked before is answered.
    func wait(_ slot: Int, _ answer: CommitWaiter.Answer, _ fence: LogIndex) {
        let last = states[slot].waiters.last?.fence ?? .zero
        states[slot].waiters.append(CommitWaiter(fence: max(fence, last), answer: answer))
    }

    /// The fence of all that is in the log or open now.
    func logEnd(_ slot: Int) -> LogIndex {
        groups[slot].topic.isBuilderEmpty
            ? groups[slot].raft?.lastIndex ?? .zero : CommitWaiter.open
    }

    /// Adds a stored publish to the run of its connection, or begins one.
    func answer(
        _ slot: Int,
        _ sequence: Sequence,
        to connection: ConnectionID,
        byteCount: Int
    ) {
        if let last = states[slot].waiters.last, last.fence == CommitWaiter.open,
            case .run(connection, let ticket, _) = last.answer,
            clients[connection]?.replies.isNewest(ticket) == true
        {
            clients[connection]?.replies.extend(ticket, byteCount: byteCount)
        } else {
            let ticket = clients.reservePublishReply(to: connection, byteCount: byteCount)
            states[slot].waiters.append(
                CommitWaiter(
                    fence: CommitWaiter.open,
                    answer: .run(connection, slot: ticket, first: sequence)
                )
            )
        }
    }

    /// Closes the open chunk, appends it and starts its replication.
    package func seal(_ slot: Int) {
        guard !groups[slot].topic.isBuilderEmpty, let raft = groups[slot].raft else { return }
        guard raft.role == .leader else { return groups[slot].topic.discardBuilder() }
        let entry = EntryID(index: raft.lastIndex.next, term: raft.currentTerm)
        let chunk = groups[slot].topic.seal(
            group: groups[slot].id,
            entry: entry,
            expiry: clocks.expiryTime(slot),
            lamport: shard.clock.nextLamport
        )
        var place = states[slot].waiters.count - 1
        while place >= 0, states[slot].waiters[place].fence == CommitWaiter.open {
            states[slot].waiters[place].fence = entry.index
            place -= 1
        }
        consensus.propose(slot, chunk)
    }

    func sendForwardReply(
        to node: NodeID,
        _ request: UInt64,
        _ status: ForwardStatus,
        _ text: String,
        _ outcomes: [BatchState.Outcome]
    ) {
        guard let place = peers.index(of: node) else { return }
        let runs = outcomes.map {
            ForwardRun(first: $0.first, count: $0.count, outcome: $0.kind, stamp: $0.stamp)
        }
        let body = ForwardReply(request: request, status: status, text: text, runs: runs)
        links.send(.forwardReply(body), to: place)
    }

    /// The logical clocks of a committed message.
    ///
    /// For a duplicate whose original has left memory, these are the topic's newest values, which
    /// order later publishes after the original just as well.
    private func stamp(of sequence: Sequence, _ slot: Int) -> LogicalTime {
        if case .chunk(let chunk) = groups.locate(of: sequence, slot, byteBudget: 1),
            let stamp = chunk.logicalTime(of: sequence)
        {
            return stamp
        }
        let end = groups[slot].topic.committed
        return LogicalTime(hlc: end.lastTime, lamport: end.nextLamport &- 1)
    }

    /// Forgets the state of a slot, which now holds another group or none.
    func reset(_ slot: Int) { states.store(State(), at: slot) }

    /// Whether any request waits for a commit in the group.
    func hasWaiters(_ slot: Int) -> Bool { !states[slot].waiters.isEmpty }

    /// The entry that the newest waiter needs; zero without waiters.
    func lastFence(_ slot: Int) -> LogIndex { states[slot].waiters.last?.fence ?? .zero }

    /// Answers a command once the entry at `index` is committed.
    package func wait(for index: LogIndex, _ slot: Int, answering origin: CommandOrigin) {
        states[slot].waiters.append(CommitWaiter(fence: index, answer: .command(origin)))
    }

    /// Answers a batch once the entry at `fence` is committed.
    func wait(for fence: LogIndex, _ slot: Int, answering batch: BatchState) {
        let id = shard.token()
        batches[id] = batch
        states[slot].waiters.append(CommitWaiter(fence: fence, answer: .batch(id)))
    }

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
