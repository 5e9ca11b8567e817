package import WiberBase
import WiberRaft
import WiberShard
import WiberTransport
package import WiberWire

/// The end of a request for a linearizable read.
package enum ReadIndexResult {
    /// The leader has confirmed this commit index, and this node has applied it.
    case applied(LogIndex)
    /// No leader has confirmed the read, or this node has not caught up, within the leader wait.
    case timedOut
}

/// Makes local reads linearizable (Raft §8).
///
/// Linearizable reads: confirmed by the leader, served from this node's own log
/// (docs/invariants.md, "Linearizable reads").
package final class ReadIndex {
    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let consensus: RaftDriver

    /// Reads that found no leader yet.
    private var unaskedReads: [(group: GroupID, context: UInt64)] = []
    /// The state of each group, by slot.
    private var states: ContiguousArray<State> = []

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
    }

    init(_ lower: ReplicaDependencies, _ groups: GroupTable, _ consensus: RaftDriver) {
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
        self.groups = groups
        self.consensus = consensus
    }

    /// Waits until this node has applied all entries that are committed now.
    ///
    /// `completion` is called at most once, possibly before this method returns. It is not called if
    /// the replica leaves this node first.
    package func request(_ slot: Int, completion: @escaping (ReadIndexResult) -> Void) {
        let context = shard.token()
        states[slot].reads[context] = Read(
            origin: .local(completion),
            index: nil,
            deadline: shard.now + peers.leaderWait
        )
        if Mutant.historyLocal.isOn { return confirmed(slot, context, groups[slot].applied) }
        askReadIndex(slot, context)
    }

    /// Asks the leader, this node or another, how far a read must have been applied.
    private func askReadIndex(_ slot: Int, _ context: UInt64) {
        if groups[slot].isLeader {
            consensus.step(slot, .readIndex(context: context))
        } else if let leader = groups[slot].leader, let place = peers.index(of: leader),
            peers[place].openLink != nil
        {
            links.send(
                .readIndexRequest(ReadIndexRequest(request: context, group: groups[slot].id)),
                to: place
            )
        } else {
            unaskedReads.append((groups[slot].id, context))
        }
    }

    /// Reads that found no leader are asked again at each sweep, until their deadline.
    package func retry() {
        let unasked = unaskedReads
        unaskedReads.removeAll(keepingCapacity: true)
        for (group, context) in unasked {
            guard let slot = groups.slotOfGroup[group], let read = states[slot].reads[context],
                read.index == nil
            else { continue }
            askReadIndex(slot, context)
        }
    }

    /// Asks another leader: what the one before was asked, or has answered, may be lost.
    package func leaderChanged(_ slot: Int) {
        for context in states[slot].reads.keys.sorted() {
            guard let read = states[slot].reads[context], read.index == nil else { continue }
            if case .peer = read.origin { continue }
            // An answer to the first question counts no more.
            let again = shard.token()
            states[slot].reads[context] = nil
            states[slot].reads[again] = read
            unaskedReads.append((groups[slot].id, again))
        }
    }

    package func receive(_ request: ReadIndexRequest, from node: NodeID) {
        guard let slot = groups.slotOfGroup[request.group], groups[slot].isLeader else {
            return sendReadIndexReply(to: node, request.request, request.group, nil)
        }
        let context = shard.token()
        states[slot].reads[context] = Read(
            origin: .peer(node, request: request.request),
            index: nil,
            deadline: shard.now + peers.leaderWait
        )
        consensus.step(slot, .readIndex(context: context))
    }

    package func receive(_ reply: ReadIndexReply, from node: NodeID) {
        guard let slot = groups.slotOfGroup[reply.group] else { return }
        if let index = reply.index {
            confirmed(slot, reply.request, index)
        } else if states[slot].reads[reply.request] != nil {
            unaskedReads.append((reply.group, reply.request))
        }
    }

    private func sendReadIndexReply(
        to node: NodeID,
        _ request: UInt64,
        _ group: GroupID,
        _ index: LogIndex?
    ) {
        guard let place = peers.index(of: node) else { return }
        links.send(
            .readIndexReply(ReadIndexReply(request: request, group: group, index: index)),
            to: place
        )
    }

    package func confirmed(_ slot: Int, _ context: UInt64, _ index: LogIndex) {
        guard let read = states[slot].reads[context], read.index == nil else { return }
        if case .peer(let node, let request) = read.origin {
            states[slot].reads[context] = nil
            return sendReadIndexReply(to: node, request, groups[slot].id, index)
        }
        states[slot].reads[context]?.index = index
        if index <= groups[slot].applied { answerRead(slot, context) }
    }

    package func failed(_ slot: Int, _ context: UInt64) {
        guard let read = states[slot].reads[context] else { return }
        switch read.origin {
        case .peer(let node, let request):
            states[slot].reads[context] = nil
            sendReadIndexReply(to: node, request, groups[slot].id, nil)
        case .local:
            unaskedReads.append((groups[slot].id, context))
        }
    }

    /// Serves the reads whose index is applied.
    package func answer(_ slot: Int) {
        guard !states[slot].reads.isEmpty else { return }
        let applied = groups[slot].applied
        for context in states[slot].reads.keys.sorted() {
            guard let index = states[slot].reads[context]?.index, index <= applied else { continue }
            answerRead(slot, context)
        }
    }

    private func answerRead(_ slot: Int, _ context: UInt64) {
        guard let read = states[slot].reads.removeValue(forKey: context), let index = read.index
        else { return }
        if case .local(let completion) = read.origin { completion(.applied(index)) }
    }

    package func expire(_ slot: Int) {
        guard !states[slot].reads.isEmpty else { return }
        for context in states[slot].reads.keys.sorted() {
            guard let read = states[slot].reads[context], read.deadline < shard.now else {
                continue
            }
            states[slot].reads[context] = nil
            switch read.origin {
            case .peer(let node, let request):
                sendReadIndexReply(to: node, request, groups[slot].id, nil)
            case .local(let completion): completion(.timedOut)
            }
        }
    }

    /// Forgets the state of a slot, which now holds another group or none.
    package func reset(_ slot: Int) { states.store(State(), at: slot) }

    /// Whether a read of the group is in progress.
    package func hasReads(_ slot: Int) -> Bool { !states[slot].reads.isEmpty }

    /// Whether a read is waiting for ``retryReads()``.
    package var hasRetries: Bool { !unaskedReads.isEmpty }

    /// Forgets the reads of a group without answering them.
    package func dropReads(_ slot: Int) { states[slot].reads = [:] }

    /// Refuses the reads of other nodes for a deleted topic, and forgets the local ones.
    package func cancelReads(_ slot: Int) {
        for context in states[slot].reads.keys.sorted() { failed(slot, context) }
        dropReads(slot)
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
