package import WiberBase
package import WiberPeerProtocol
import WiberRaft
import WiberShardContext
import WiberTransport

/// The outcome of a request for a linearizable read.
package enum ReadIndexResult {
    /// The leader has confirmed this commit index, and this node has applied it.
    case applied(LogIndex)
    /// No leader confirmed the read in time, or this node did not catch up in time.
    case timedOut
}

/// Makes reads from the local log linearizable (Raft §8).
///
/// The leader confirms its commit index with a majority. The read proceeds once this node has
/// applied that index (docs/design/reads.md#linearizable-reads). Each read is identified by a
/// token, its context.
package final class ReadIndex: TopicComponent {
    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let consensus: RaftDriver

    /// The time without a reply after which a request is first sent again.
    private static let resendDelay = Instant.Span.milliseconds(500)

    /// The reads that found no leader, and wait for ``retry()``.
    private var retries: [(group: GroupID, context: UInt64)] = []
    /// The reads of each group, by slot.
    private var states = TypedArray<GroupSlot, State>()

    private final class State {
        /// The reads in progress, by context.
        var reads: [UInt64: Read] = [:]
    }

    /// A read that waits until a confirmed commit index is applied.
    private struct Read {
        enum Origin {
            /// A caller on this node.
            case local((ReadIndexResult) -> Void)
            /// Another node, which is answered as soon as the index is confirmed.
            case peer(NodeID, request: UInt64)
        }

        var origin: Origin
        /// `nil` until the leader has confirmed it.
        var index: LogIndex?
        let deadline: Instant
        /// When to ask the leader again, because a link reset may lose a request or its reply.
        ///
        /// It is `nil` unless the read waits for another node, so that Raft never gets it twice.
        var resendAt: Instant?
        var resendDelay = ReadIndex.resendDelay
    }

    init(_ lower: ReplicaDependencies, _ groups: GroupTable, _ consensus: RaftDriver) {
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
        self.groups = groups
        self.consensus = consensus
    }

    // MARK: Requests

    /// Waits until this node has applied all entries that are committed now.
    ///
    /// `completion` is called at most once, possibly before this method returns. It is not called
    /// if the replica leaves this node first.
    package func request(_ slot: GroupSlot, completion: @escaping (ReadIndexResult) -> Void) {
        let context = shard.token()
        states[slot].reads[context] = Read(
            origin: .local(completion),
            index: nil,
            deadline: shard.now + peers.leaderWait
        )
        groups.requestSweep(of: slot)
        if Mutant.historyLocal.isOn { return confirmed(slot, context, groups[slot].applied) }
        askLeader(slot, context)
    }

    /// Whether a read of the group is in progress.
    package func hasReads(_ slot: GroupSlot) -> Bool { !states[slot].reads.isEmpty }

    /// Whether a read is waiting for ``retry()``.
    package var hasRetries: Bool { !retries.isEmpty }

    // MARK: Events

    /// Starts confirming a read for another node, or refuses it if this node does not lead.
    package func receive(_ request: ReadIndexRequest, from node: NodeID) {
        guard let slot = groups.slotOfGroup[request.group], groups[slot].isLeader else {
            return sendReply(to: node, request.request, request.group, nil)
        }
        let context = shard.token()
        states[slot].reads[context] = Read(
            origin: .peer(node, request: request.request),
            index: nil,
            deadline: shard.now + peers.leaderWait
        )
        groups.requestSweep(of: slot)
        consensus.step(slot, .readIndex(context: context))
    }

    /// Handles the leader's reply.
    ///
    /// A refused read is retried.
    package func receive(_ reply: ReadIndexReply, from node: NodeID) {
        guard let slot = groups.slotOfGroup[reply.group] else { return }
        if let index = reply.index {
            confirmed(slot, reply.request, index)
        } else if states[slot].reads[reply.request]?.resendAt != nil {
            states[slot].reads[reply.request]?.resendAt = nil
            retries.append((reply.group, reply.request))
        }
    }

    /// Records the confirmed commit index of a read, and completes the read if possible.
    package func confirmed(_ slot: GroupSlot, _ context: UInt64, _ index: LogIndex) {
        guard let read = states[slot].reads[context], read.index == nil else { return }
        if case .peer(let node, let request) = read.origin {
            states[slot].reads[context] = nil
            return sendReply(to: node, request, groups[slot].id, index)
        }
        states[slot].reads[context]?.index = index
        if groups[slot].canRead(at: index) { complete(slot, context) }
    }

    /// Handles a read that Raft could not confirm: a local one is retried, and a peer's is refused.
    package func failed(_ slot: GroupSlot, _ context: UInt64) {
        guard let read = states[slot].reads[context] else { return }
        switch read.origin {
        case .peer(let node, let request):
            states[slot].reads[context] = nil
            sendReply(to: node, request, groups[slot].id, nil)
        case .local:
            retries.append((groups[slot].id, context))
        }
    }

    /// Completes the reads whose confirmed index has been applied.
    package func answer(_ slot: GroupSlot) {
        guard !states[slot].reads.isEmpty else { return }
        let group = groups[slot]
        for context in states[slot].reads.keys.sorted() {
            guard let index = states[slot].reads[context]?.index, group.canRead(at: index) else {
                continue
            }
            complete(slot, context)
        }
    }

    /// Schedules unconfirmed local reads for a retry, because the old leader may never reply.
    package func leaderChanged(_ slot: GroupSlot) {
        for context in states[slot].reads.keys.sorted() {
            guard let read = states[slot].reads[context], read.index == nil else { continue }
            if case .peer = read.origin { continue }
            // A new context invalidates any late reply from the old leader.
            let newContext = shard.token()
            states[slot].reads[context] = nil
            states[slot].reads[newContext] = read
            states[slot].reads[newContext]?.resendAt = nil
            retries.append((groups[slot].id, newContext))
            shard.requestSweep()
        }
    }

    /// Resends the requests that found no leader.
    ///
    /// Each sweep calls this.
    package func retry() {
        let pending = retries
        retries.removeAll(keepingCapacity: true)
        for (group, context) in pending {
            guard let slot = groups.slotOfGroup[group], let read = states[slot].reads[context],
                read.index == nil
            else { continue }
            askLeader(slot, context)
        }
    }

    /// Fails the reads whose deadline has passed, and repeats the requests that got no reply.
    package func sweep(_ slot: GroupSlot) {
        guard !states[slot].reads.isEmpty else { return }
        for context in states[slot].reads.keys.sorted() {
            guard let read = states[slot].reads[context] else { continue }
            guard read.deadline < shard.now else {
                guard read.index == nil, let due = read.resendAt, due <= shard.now else { continue }
                states[slot].reads[context]?.resendAt = nil
                states[slot].reads[context]?.resendDelay = read.resendDelay.scaled(by: 2)
                askLeader(slot, context)
                continue
            }
            states[slot].reads[context] = nil
            switch read.origin {
            case .peer(let node, let request):
                sendReply(to: node, request, groups[slot].id, nil)
            case .local(let completion): completion(.timedOut)
            }
        }
    }

    // MARK: Cleanup

    /// Forgets the state of a slot, which now holds another group or none.
    package func reset(_ slot: GroupSlot) { states.store(State(), at: slot) }

    /// Forgets the reads of a group without answering them.
    package func dropReads(_ slot: GroupSlot) { states[slot].reads = [:] }

    /// Refuses the reads of other nodes for a deleted topic, and forgets the local ones.
    package func cancelReads(_ slot: GroupSlot) {
        for context in states[slot].reads.keys.sorted() { failed(slot, context) }
        dropReads(slot)
    }

    // MARK: Helpers

    /// Asks the leader, which may be this node, to confirm its commit index.
    private func askLeader(_ slot: GroupSlot, _ context: UInt64) {
        if groups[slot].isLeader {
            consensus.step(slot, .readIndex(context: context))
        } else if let leader = groups[slot].leader, let peerIndex = peers.index(of: leader),
            peers[peerIndex].openLink != nil, let delay = states[slot].reads[context]?.resendDelay
        {
            states[slot].reads[context]?.resendAt = shard.now + delay
            links.send(
                .readIndexRequest(ReadIndexRequest(request: context, group: groups[slot].id)),
                to: peerIndex
            )
        } else {
            retries.append((groups[slot].id, context))
        }
    }

    private func sendReply(
        to node: NodeID,
        _ request: UInt64,
        _ group: GroupID,
        _ index: LogIndex?
    ) {
        guard let peerIndex = peers.index(of: node) else { return }
        links.send(
            .readIndexReply(ReadIndexReply(request: request, group: group, index: index)),
            to: peerIndex
        )
    }

    private func complete(_ slot: GroupSlot, _ context: UInt64) {
        guard let read = states[slot].reads.removeValue(forKey: context), let index = read.index
        else { return }
        if case .local(let completion) = read.origin { completion(.applied(index)) }
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_read_index_waiting",
                "Reads waiting for the leader's confirmation.",
                states.reduce(0) { $0 + $1.reads.count }
            )
        ]
    }
}
