import WiberBase
import WiberRaft

/// Listing and performing actions.
extension RaftWorld {
    package var actions: [RaftAction] {
        var actions: [RaftAction] = []
        for nodeIndex in replicas.indices {
            guard let raft = replicas[nodeIndex].value.raft else {
                actions.append(.restart(node: nodeIndex))
                continue
            }
            if !replicas[nodeIndex].value.queue.isEmpty { actions.append(.write(node: nodeIndex)) }
            if raft.role == .leader {
                listLeadership(nodeIndex, raft, &actions)
            } else {
                listTimeouts(nodeIndex, raft, &actions)
            }
            if spent.crashes < bounds.crashesMax { listCrashes(nodeIndex, &actions) }
        }
        for (position, envelope) in envelopes.enumerated()
        where replicas[envelope.to].value.raft != nil && isNext(position) {
            actions.append(.deliver(envelope: position))
            if spent.duplicates < bounds.duplicatesMax {
                actions.append(.duplicate(envelope: position))
            }
        }
        if spent.drops < bounds.dropsMax {
            for position in envelopes.indices { actions.append(.drop(envelope: position)) }
        }
        return actions
    }

    /// Whether the ordering rules allow this message to be delivered now.
    private func isNext(_ position: Int) -> Bool {
        !bounds.isInOrder || position == 0
            || !envelopes[position - 1].hasSameRoute(as: envelopes[position])
    }

    private func listLeadership(_ nodeIndex: Int, _ raft: Raft, _ actions: inout [RaftAction]) {
        if spent.resignations < bounds.resignationsMax { actions.append(.resign(node: nodeIndex)) }
        if spent.retries < bounds.retriesMax, raft.isRetryAwaited {
            actions.append(.retry(node: nodeIndex))
        }
        if replicas[nodeIndex].value.log.count < bounds.entriesMax, raft.refusal == nil {
            actions.append(.propose(node: nodeIndex))
        }
    }

    private func listTimeouts(_ nodeIndex: Int, _ raft: Raft, _ actions: inout [RaftAction]) {
        guard spent.timeouts < bounds.timeoutsMax, raft.currentTerm.rawValue < bounds.termMax else {
            return
        }
        guard bounds.isPreVoteAtOnce else {
            return actions.append(.timeout(node: nodeIndex, asking: nil))
        }
        // New nodes are symmetric, so fix the first timeout: node 1 asks node 2.
        let isFirst = spent.timeouts == 0 && !bounds.isEstablished
        for other in replicas.indices where other != nodeIndex && replicas[other].value.raft != nil
        {
            if isFirst, nodeIndex != 0 || other != 1 { continue }
            actions.append(.timeout(node: nodeIndex, asking: other))
        }
    }

    /// The log and the hard state are separate files, so any prefix of the writes to each may
    /// survive.
    private func listCrashes(_ nodeIndex: Int, _ actions: inout [RaftAction]) {
        let queue = replicas[nodeIndex].value.queue
        let appends = queue.count { $0.isAppend }
        for appendsKept in 0...appends {
            for hardStatesKept in 0...(queue.count - appends) {
                actions.append(
                    .crash(node: nodeIndex, appends: appendsKept, hardStates: hardStatesKept)
                )
            }
        }
    }

    package mutating func perform(_ action: RaftAction) {
        now = now + Self.jump
        switch action {
        case .deliver(let position): deliver(envelopes.remove(at: position))
        case .duplicate(let position):
            spent.duplicates += 1
            deliver(envelopes[position])
        case .drop(let position):
            spent.drops += 1
            envelopes.remove(at: position)
        case .write(let nodeIndex): write(nodeIndex)
        case .timeout(let nodeIndex, let other):
            spent.timeouts += 1
            timeout(nodeIndex, asking: other)
        case .resign(let nodeIndex):
            spent.resignations += 1
            step(nodeIndex, .deadline)
        case .retry(let nodeIndex):
            spent.retries += 1
            retry(nodeIndex)
        case .propose(let nodeIndex): propose(nodeIndex)
        case .crash(let nodeIndex, let appends, let hardStates):
            spent.crashes += 1
            crash(nodeIndex, appends, hardStates)
        case .restart(let nodeIndex): restart(nodeIndex)
        }
        dropStaleResponses()
        check()
    }

    package func describe(_ action: RaftAction) -> String {
        switch action {
        case .deliver(let position): "deliver \(envelopes[position].summary)"
        case .duplicate(let position): "deliver and keep \(envelopes[position].summary)"
        case .drop(let position): "lose \(envelopes[position].summary)"
        case .write(let nodeIndex): "\(nodeIndex + 1) finishes a disk write"
        case .timeout(let nodeIndex, let other):
            "\(nodeIndex + 1) times out" + (other.map { ", asks \($0 + 1) for a pre-vote" } ?? "")
        case .resign(let nodeIndex): "\(nodeIndex + 1) finds no quorum"
        case .retry(let nodeIndex): "\(nodeIndex + 1) retries"
        case .propose(let nodeIndex): "\(nodeIndex + 1) accepts a proposal"
        case .crash(let nodeIndex, let appends, let hardStates):
            "\(nodeIndex + 1) crashes, \(appends) appends and \(hardStates) hard states reached the disk"
        case .restart(let nodeIndex): "\(nodeIndex + 1) restarts"
        }
    }
}

extension RaftReplica.DiskWork {
    var isAppend: Bool {
        switch self {
        case .append: true
        case .persist: false
        }
    }
}
