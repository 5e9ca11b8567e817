import WiberBase
import WiberRaft

/// Fault injection and healing.
extension RaftHarness {
    /// Crashes a node.
    ///
    /// The first `keeping` queued writes reach the disk. The default is a random number of them.
    func crash(_ nodeIndex: Int, keeping: Int? = nil) {
        guard nodes[nodeIndex].raft != nil else { return }
        let queue = nodes[nodeIndex].diskQueue
        let survivors = keeping ?? Int(random.next() % UInt64(queue.count + 1))
        for work in queue.prefix(survivors) { nodes[nodeIndex].write(work) }
        nodes[nodeIndex].raft = nil
        nodes[nodeIndex].diskQueue = []
        for other in nodes.indices where other != nodeIndex && !isCut(nodeIndex, other) {
            schedule(.linkEnded(at: other, of: nodeIndex), after: pick(500_000...2_000_000))
            schedule(.linkRefused(at: other, of: nodeIndex), after: pick(10_000_000...50_000_000))
        }
    }

    func restart(_ nodeIndex: Int) {
        guard nodes[nodeIndex].raft == nil else { return }
        nodes[nodeIndex].isDiskStalled = false
        nodes[nodeIndex].start(now)
        checks.restarted(self, nodeIndex)
        // Reconnect only after all peers have noticed that the old connections closed.
        for other in nodes.indices where other != nodeIndex {
            schedule(.reconnect(nodeIndex, other), after: pick(2_000_000...50_000_000))
        }
    }

    /// Restarts a node as a new member with an empty disk.
    func renew(_ nodeIndex: Int, since entry: LogIndex) {
        crash(nodeIndex)
        nodes[nodeIndex].renew(since: entry)
        restart(nodeIndex)
    }

    private func isCut(_ one: Int, _ other: Int) -> Bool {
        blocked.contains([one, other]) || blocked.contains([other, one])
    }

    /// Opens the peer links between two nodes, if they can reach each other.
    func reconnect(_ one: Int, _ other: Int) {
        guard nodes[one].raft != nil, nodes[other].raft != nil, !isCut(one, other) else { return }
        for (at, of) in [(one, other), (other, one)] {
            let isSame = nodes[at].knownIncarnations[of] ?? 1 == nodes[of].incarnation
            nodes[at].knownIncarnations[of] = nodes[of].incarnation
            step(at, .linkOpened(NodeID(UInt64(of + 1)), isSameIncarnation: isSame))
        }
    }

    func block(from: Int, to: Int) { blocked.insert([from, to]) }

    /// Removes all partitions.
    ///
    /// The stalled connections are closed and reopened.
    func heal() {
        let pairs = Set(blocked.map { $0.sorted() })
        let cut = pairs.sorted { ($0[0], $0[1]) < ($1[0], $1[1]) }
        blocked = []
        for pair in cut {
            schedule(.linkEnded(at: pair[0], of: pair[1]), after: 1_000_000)
            schedule(.linkEnded(at: pair[1], of: pair[0]), after: 1_000_000)
            schedule(.reconnect(pair[0], pair[1]), after: pick(10_000_000...50_000_000))
        }
    }

    /// Partitions the network, so that messages pass only within each part.
    func partition(_ parts: [[Int]]) {
        heal()
        for (number, part) in parts.enumerated() {
            for other in parts[(number + 1)...] {
                for one in part {
                    for two in other {
                        block(from: one, to: two)
                        block(from: two, to: one)
                    }
                }
            }
        }
    }

    /// Clears every node's record of recent contact and expires this node's election timeout, so
    /// that it can win the election.
    func loseContact(_ nodeIndex: Int) {
        for nodeIndex in nodes.indices {
            nodes[nodeIndex].liveness = Liveness()
            nodes[nodeIndex].raft?.forgetContact()
        }
        nodes[nodeIndex].raft?.expectElection(at: now)
    }

    /// The index of the leader with the highest term.
    var leaderIndex: Int? {
        nodes.indices
            .filter { nodes[$0].raft?.role == .leader }
            .max { leadTerm($0) < leadTerm($1) }
    }

    private func leadTerm(_ nodeIndex: Int) -> Term { nodes[nodeIndex].raft?.currentTerm ?? .zero }

    /// Proposes an entry, and returns `false` if the node refuses it.
    @discardableResult
    func propose(_ nodeIndex: Int) -> Bool {
        guard let raft = nodes[nodeIndex].raft, raft.refusal == nil else { return false }
        payload += 1
        let entry = Entry(term: raft.currentTerm, kind: .normal, payload: payload)
        nodes[nodeIndex].log.append(entry)
        checks.appended(self, nodeIndex, from: raft.lastIndex.next)
        let work = HarnessNode.DiskWork.append(
            from: raft.lastIndex.next,
            [entry],
            tag: raft.currentTerm
        )
        nodes[nodeIndex].diskQueue.append(work)
        step(nodeIndex, .proposed(kind: .normal, bytes: 100))
        return true
    }

    func read(_ nodeIndex: Int, _ context: UInt64) {
        checks.readBegan(context)
        step(nodeIndex, .readIndex(context: context))
    }
}
