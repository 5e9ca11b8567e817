import WiberBase
import WiberRaft
import WiberRaftReference

/// The Raft driver, which performs effects, stores the log and sends messages.
extension RaftWorld {
    mutating func step(
        _ nodeIndex: Int,
        _ input: Input,
        liveness: Liveness = Liveness(),
        entries: [RaftEntry] = [],
        asSent: Input? = nil
    ) {
        var effects: [Effect] = []
        let moment = now
        replicas[nodeIndex].value.raft?.step(
            input,
            now: moment,
            liveness: liveness,
            effects: &effects
        )
        if references != nil, let raft = replicas[nodeIndex].value.raft {
            fail(references?.observe(nodeIndex, asSent ?? input, effects, raft)?.description)
        }
        for effect in effects { perform(effect, nodeIndex, entries) }
    }

    private mutating func perform(_ effect: Effect, _ nodeIndex: Int, _ entries: [RaftEntry]) {
        switch effect {
        case .persist(let state): persist(state, nodeIndex)
        case .appendControl(let entry, let kind):
            append([own(kind, entry.term, nodeIndex)], from: entry.index, nodeIndex)
        case .accept(let from, let through):
            let count = Int(through.rawValue - from.rawValue) + 1
            append(Array(entries.suffix(count)), from: from, nodeIndex)
        case .send(let message, let node): post(message, [], nodeIndex, node)
        case .replicate(let node, let request, let from, let through, _):
            collect(request, from, through, nodeIndex, node)
        case .committed(let through): committed(through, nodeIndex)
        case .role(let change):
            if change.role == .leader {
                let id = replicas[nodeIndex].value.id
                fail(history.elected(id, in: change.term))
            }
        case .readReady, .readFailed, .configuration, .transferEnded, .snapshotNeeded: break
        }
    }

    private func own(_ kind: EntryKind, _ term: Term, _ nodeIndex: Int) -> RaftEntry {
        RaftEntry(term: term, kind: kind, maker: replicas[nodeIndex].value.id)
    }

    private mutating func persist(_ state: HardState, _ nodeIndex: Int) {
        replicas[nodeIndex].value.queue.append(.persist(state))
        if misbehaviour == .hardStateDurableTooEarly { step(nodeIndex, .hardStateDurable(state)) }
    }

    private mutating func append(_ entries: [RaftEntry], from index: LogIndex, _ nodeIndex: Int) {
        guard let term = replicas[nodeIndex].value.raft?.currentTerm else { return }
        let kept = min(replicas[nodeIndex].value.log.count, Int(index.rawValue) - 1)
        replicas[nodeIndex].value.log.removeSubrange(kept...)
        replicas[nodeIndex].value.log.append(contentsOf: entries)
        replicas[nodeIndex].value.queue.append(.append(from: index, entries, tag: term))
        if misbehaviour == .logDurableTooEarly {
            let last = LogIndex(UInt64(replicas[nodeIndex].value.log.count))
            step(nodeIndex, .logDurable(through: last, term: term))
        }
    }

    mutating func propose(_ nodeIndex: Int) {
        guard let raft = replicas[nodeIndex].value.raft, raft.refusal == nil else { return }
        append([own(.normal, raft.currentTerm, nodeIndex)], from: raft.lastIndex.next, nodeIndex)
        step(nodeIndex, .proposed(kind: .normal, bytes: 1))
    }

    private mutating func collect(
        _ request: AppendRequest,
        _ from: LogIndex,
        _ through: LogIndex,
        _ nodeIndex: Int,
        _ node: NodeID
    ) {
        let log = replicas[nodeIndex].value.log
        let end = min(Int(through.rawValue), log.count)
        let entries = log[(Int(from.rawValue) - 1)..<end]
        var message = request
        message.entries = entries.map { AppendedEntry(term: $0.term, kind: $0.kind) }
        post(.append(message), Array(entries), nodeIndex, node)
        let sent = Input.sent(
            to: node,
            through: LogIndex(UInt64(end)),
            bytes: entries.count,
            term: request.term
        )
        step(nodeIndex, sent)
    }

    private mutating func committed(_ through: LogIndex, _ nodeIndex: Int) {
        guard let term = replicas[nodeIndex].value.raft?.currentTerm else { return }
        while replicas[nodeIndex].value.commit < through {
            let index = replicas[nodeIndex].value.commit.next
            guard index.rawValue <= replicas[nodeIndex].value.log.count else {
                return fail("\(nodeIndex + 1) commits \(index), which it does not have")
            }
            let entry = replicas[nodeIndex].value.log[Int(index.rawValue) - 1]
            replicas[nodeIndex].value.commit = index
            fail(history.committed(entry, at: index, by: term))
        }
    }

    // MARK: Disk

    mutating func write(_ nodeIndex: Int) {
        let work = replicas[nodeIndex].value.queue.removeFirst()
        put(work, nodeIndex)
        switch work {
        case .append(let from, let entries, let tag):
            let through = LogIndex(from.rawValue + UInt64(entries.count) - 1)
            step(nodeIndex, .logDurable(through: through, term: tag))
        case .persist(let state): step(nodeIndex, .hardStateDurable(state))
        }
    }

    /// Applies a write to the disk, and reports it to the reference implementation.
    private mutating func put(_ work: RaftReplica.DiskWork, _ nodeIndex: Int) {
        replicas[nodeIndex].value.write(work)
        references?.wrote(nodeIndex, work)
    }

    mutating func crash(_ nodeIndex: Int, _ appends: Int, _ hardStates: Int) {
        let queue = replicas[nodeIndex].value.queue
        for work in queue.filter(\.isAppend).prefix(appends) { put(work, nodeIndex) }
        for work in queue.filter({ !$0.isAppend }).prefix(hardStates) { put(work, nodeIndex) }
        replicas[nodeIndex].value.queue = []
        replicas[nodeIndex].value.raft = nil
        replicas[nodeIndex].value.log = []
        replicas[nodeIndex].value.commit = .zero
        switch misbehaviour {
        case .hardStateForgotten: replicas[nodeIndex].value.diskHardState = HardState()
        case .voteForgotten: replicas[nodeIndex].value.diskHardState.votedFor = .zero
        case .lastEntryForgotten: _ = replicas[nodeIndex].value.diskLog.popLast()
        case .logDurableTooEarly, .hardStateDurableTooEarly, .upToDateCheckSkipped, .commitTooHigh,
            .previousNotChecked, nil:
            break
        }
    }

    /// Restarts a node, and tells all other nodes that it has a new incarnation.
    mutating func restart(_ nodeIndex: Int) {
        let moment = now
        replicas[nodeIndex].value.start(now: moment)
        if references != nil, let raft = replicas[nodeIndex].value.raft {
            fail(references?.started(nodeIndex, raft)?.description)
        }
        let node = replicas[nodeIndex].value.id
        for other in replicas.indices where other != nodeIndex {
            step(other, .linkOpened(node, isSameIncarnation: false))
        }
    }

    // MARK: Time

    mutating func timeout(_ nodeIndex: Int, asking other: Int?) {
        preVote = other.map { (nodeIndex, $0) }
        step(nodeIndex, .deadline)
        while !preVoteEnvelopes.isEmpty { deliver(preVoteEnvelopes.removeFirst()) }
        preVote = nil
    }

    mutating func retry(_ nodeIndex: Int) {
        var liveness = Liveness()
        for replica in replicas { liveness[replica.value.id] = now }
        step(nodeIndex, .deadline, liveness: liveness)
    }
}
