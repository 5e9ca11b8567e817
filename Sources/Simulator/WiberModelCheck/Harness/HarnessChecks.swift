import WiberBase
import WiberRaft

/// Checks Raft's safety properties after every event, with a view of all nodes (Raft, figure 3).
struct HarnessChecks {
    private struct Committed {
        var entry: RaftHarness.Entry
        /// The term of the leader that committed it first.
        var by: Term
    }
    private struct Origin: Equatable {
        var payload: UInt64
        var previous: Term
    }

    private(set) var violations: [String] = []
    private var leaders: [Term: NodeID] = [:]
    private var votes: [Term: [NodeID: NodeID]] = [:]
    private var origins: [EntryID: Origin] = [:]
    private var committed: [Committed] = []
    private var readsBegan: [UInt64: Int] = [:]
    private(set) var elections = 0
    private(set) var readsDone = 0

    /// How many entries are committed anywhere.
    var committedCount: Int { committed.count }

    mutating func fail(_ text: String) {
        if violations.count < 20 { violations.append(text) }
    }

    /// Checks after every step that a node's Raft state agrees with its driver's log and disk.
    mutating func check(_ harness: RaftHarness, _ nodeIndex: Int) {
        let node = harness.nodes[nodeIndex]
        guard let raft = node.raft else { return }
        if Int(raft.lastIndex.rawValue) < node.log.count {
            fail("node \(node.id): core ends at \(raft.lastIndex), log at \(node.log.count)")
        }
        if Int(raft.lastIndex.rawValue) == node.log.count,
            let logged = node.log.last(where: { $0.configuration != nil })?.configuration,
            logged != raft.configuration
        {
            fail("node \(node.id): core uses \(raft.configuration), log has \(logged)")
        }
        if raft.durableIndex.rawValue > UInt64(node.diskLog.count) {
            fail("node \(node.id): durable \(raft.durableIndex), disk \(node.diskLog.count)")
        }
    }

    /// Checks election safety and leader completeness for a new leader.
    mutating func elected(_ harness: RaftHarness, _ nodeIndex: Int) {
        let node = harness.nodes[nodeIndex]
        guard let raft = node.raft else { return }
        elections += 1
        let term = raft.currentTerm
        if let other = leaders[term], other != node.id {
            fail("\(other) and \(node.id) lead term \(term)")
        }
        leaders[term] = node.id
        vote(of: node.id, for: node.id, in: term)
        for (position, known) in committed.enumerated() where known.by < term {
            if node.entry(LogIndex(UInt64(position + 1))) != known.entry {
                fail("leader \(node.id) of term \(term) lacks committed \(position + 1)")
                return
            }
        }
    }

    private mutating func vote(of voter: NodeID, for candidate: NodeID, in term: Term) {
        if let before = votes[term]?[voter], before != candidate {
            fail("\(voter) voted for \(before) and \(candidate) in term \(term)")
        }
        votes[term, default: [:]][voter] = candidate
    }

    /// Checks log matching: entries with the same index and term have the same payload and
    /// predecessor.
    mutating func appended(_ harness: RaftHarness, _ nodeIndex: Int, from first: LogIndex) {
        let node = harness.nodes[nodeIndex]
        var index = first
        while let entry = node.entry(index) {
            let origin = Origin(
                payload: entry.payload,
                previous: node.entry(index.previous)?.term ?? .zero
            )
            let id = EntryID(index: index, term: entry.term)
            if let known = origins[id], known != origin { fail("two entries \(id)") }
            origins[id] = origin
            index = index.next
        }
    }

    /// Checks that committed entries are equal on all nodes, and on the disks of a quorum.
    mutating func committed(
        _ harness: RaftHarness,
        _ nodeIndex: Int,
        from first: LogIndex,
        through last: LogIndex
    ) {
        let node = harness.nodes[nodeIndex]
        var index = first
        while index <= last {
            guard let entry = node.entry(index) else {
                return fail("\(node.id) commits \(index), which it does not have")
            }
            let position = Int(index.rawValue) - 1
            if position < committed.count {
                if committed[position].entry != entry {
                    fail("\(node.id) commits another \(index): \(entry)")
                }
            } else {
                committed.append(Committed(entry: entry, by: node.raft?.currentTerm ?? .zero))
                checkDurable(harness, node, index, entry)
            }
            index = index.next
        }
    }

    private mutating func checkDurable(
        _ harness: RaftHarness,
        _ node: HarnessNode,
        _ index: LogIndex,
        _ entry: RaftHarness.Entry
    ) {
        guard let configuration = node.raft?.configuration else { return }
        let isOnQuorum = configuration.isQuorum { voter in
            let disk = harness.nodes.first { $0.id == voter }?.diskLog ?? []
            return disk.count >= index.rawValue && disk[Int(index.rawValue) - 1] == entry
        }
        if !isOnQuorum { fail("\(index) is committed but not on a quorum of disks") }
    }

    /// Checks that a message reports only state that is on the sender's disk.
    mutating func sending(
        _ harness: RaftHarness,
        _ message: RaftMessage,
        from nodeIndex: Int,
        to: NodeID
    ) {
        let node = harness.nodes[nodeIndex]
        let disk = node.diskHardState
        switch message {
        case .voteResponse(let response):
            guard response.isGranted, !response.isPreVote else { return }
            if disk != HardState(term: response.term, votedFor: to) {
                fail("\(node.id) tells a vote for \(to) in \(response.term), disk \(disk)")
            }
            vote(of: node.id, for: to, in: response.term)
        case .voteRequest(let request):
            if !request.isPreVote, disk != HardState(term: request.term, votedFor: node.id) {
                fail("\(node.id) asks for votes in \(request.term), disk \(disk)")
            }
        case .appendResponse(let response):
            if disk.term < response.term {
                fail("\(node.id) answers in \(response.term), disk \(disk)")
            }
            let length = Int(response.match.rawValue)
            let isOnDisk =
                length == 0
                || (node.diskLog.count >= length
                    && node.diskLog[length - 1] == node.entry(response.match))
            if !isOnDisk { fail("\(node.id) acknowledges \(length), which is not on its disk") }
        case .append(let request):
            if leaders[request.term] != node.id { fail("\(node.id) never led \(request.term)") }
        case .timeoutNow, .stepDown, .confirm, .confirmed: break
        }
    }

    mutating func readBegan(_ context: UInt64) { readsBegan[context] = committed.count }

    /// Checks that a read sees every entry that was committed when the read began.
    mutating func readReady(_ context: UInt64, _ index: LogIndex) {
        readsDone += 1
        guard let began = readsBegan[context] else { return fail("read \(context) from nowhere") }
        if index.rawValue < began { fail("read \(context) at \(index), committed was \(began)") }
    }

    /// Checks that a restarted node still has the terms and votes that it has sent.
    mutating func restarted(_ harness: RaftHarness, _ nodeIndex: Int) {
        let node = harness.nodes[nodeIndex]
        guard let raft = node.raft else { return }
        for (term, voters) in votes {
            guard let candidate = voters[node.id] else { continue }
            if raft.currentTerm < term {
                fail("\(node.id) forgot term \(term)")
            } else if raft.currentTerm == term, raft.hardState.votedFor != candidate {
                fail("\(node.id) forgot its vote for \(candidate) in term \(term)")
            }
        }
    }
}
