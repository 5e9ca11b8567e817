package import WiberBase
package import WiberRaft

/// A literal, slow implementation of figure 2 of the Raft paper, which validates each step of the
/// real Raft code.
///
/// It checks safety, not timing. The real code decides when to campaign, step down, answer or wait,
/// and how to use pre-votes, leases and transfers.
package struct ReferenceRaft: Sendable {
    /// A log entry.
    ///
    /// The first one in ``log`` follows ``base``.
    struct Entry: Equatable, Sendable {
        var term: Term
        var kind: EntryKind
    }

    let id: NodeID
    /// The configuration that applies before any in the log.
    var initial: Configuration
    /// The entry that precedes the first one in the log.
    var base = EntryID.zero
    /// Whether each term is reserved for one voter, so that a candidate may skip terms.
    package var areTermsDivided = false
    /// The durable index that the driver has reported, or `nil` if ``durableLog`` is tracked
    /// instead.
    var reportedDurable: LogIndex?
    /// Hard states that are being written.
    ///
    /// Each makes the log durable up to `through` when it completes.
    var pendingHardStates: [(state: HardState, through: LogIndex)] = []

    // MARK: Persistent state

    var currentTerm = Term.zero
    var votedFor = NodeID.zero
    var log: [Entry] = []
    /// The persistent state as it is on the disk.
    var durableHardState = HardState()
    var durableLog: [Entry] = []

    // MARK: Volatile state

    /// The current role of the server.
    package internal(set) var role = Role.follower
    /// The highest index known to be committed.
    package internal(set) var commitIndex = LogIndex.zero
    /// The servers that have voted for this one in the current term.
    var granted: Set<NodeID> = []
    /// On a leader, the durable index of each server.
    var matchIndex: [NodeID: LogIndex] = [:]
    /// The index up to which appends have shown the log to match that of the current leader.
    var verified = LogIndex.zero
    /// The leader of the current term, if known.
    var leader: NodeID?
    /// On a leader, the newest round of leadership confirmation that each server has answered.
    var confirmed: [NodeID: UInt64] = [:]
    /// The newest round of leadership confirmation that was requested.
    var round: UInt64 = 0
    /// The commit index and the newest round at the arrival of each pending read, by context.
    var reads: [UInt64: (index: LogIndex, round: UInt64)] = [:]

    /// Creates a server with an empty log and no vote.
    package init(id: NodeID, configuration: Configuration) {
        self.id = id
        initial = configuration
    }

    var hardState: HardState { HardState(term: currentTerm, votedFor: votedFor) }
    var lastIndex: LogIndex { LogIndex(base.index.rawValue + UInt64(log.count)) }
    var last: EntryID { EntryID(index: lastIndex, term: log.last?.term ?? base.term) }

    /// The position of an entry in ``log``.
    func position(of index: LogIndex) -> Int { Int(index.rawValue - base.index.rawValue) - 1 }

    /// The last configuration in the log, committed or not (§6).
    var configuration: Configuration {
        for entry in log.reversed() {
            if case .configuration(let configuration) = entry.kind { return configuration }
        }
        return initial
    }

    /// The index of the entry that contains ``configuration``, or 0 if it is the initial one.
    var configurationIndex: LogIndex {
        for (position, entry) in log.enumerated().reversed() {
            if case .configuration = entry.kind {
                return LogIndex(base.index.rawValue + UInt64(position + 1))
            }
        }
        return .zero
    }

    /// `nil` before ``base`` and after the end of the log.
    ///
    /// Index 0 has term 0.
    func term(at index: LogIndex) -> Term? {
        if index == base.index { return base.term }
        guard index > base.index, index <= lastIndex else { return nil }
        return log[position(of: index)].term
    }

    /// Whether the log contains the entry.
    ///
    /// Entries before ``base`` were committed and trimmed, so they always match.
    func hasHad(_ index: LogIndex, _ term: Term?) -> Bool {
        index < base.index || self.term(at: index) == term
    }

    /// Whether `condition` holds for a majority.
    ///
    /// A joint configuration needs a majority of both the old and the new voters (§6).
    static func isMajority(
        of configuration: Configuration,
        _ condition: (NodeID) -> Bool
    ) -> Bool {
        [configuration.voters, configuration.outgoing ?? configuration.voters].allSatisfy {
            $0.count { condition($0) } * 2 > $0.count
        }
    }

    // MARK: Disk and crashes

    /// Records that a term and vote have reached the disk.
    package mutating func wrote(_ state: HardState) { durableHardState = state }

    /// Records that entries have reached the disk, replacing all entries from `index` on.
    package mutating func wrote(_ entries: [(term: Term, kind: EntryKind)], from index: LogIndex) {
        durableLog.removeSubrange(min(durableLog.count, Int(index.rawValue) - 1)...)
        durableLog += entries.map { Entry(term: $0.term, kind: $0.kind) }
    }

    /// The index up to which the log on the disk equals the log in memory.
    var durableIndex: LogIndex {
        if let reportedDurable { return min(reportedDurable, lastIndex) }
        var count = 0
        while count < log.count, count < durableLog.count, log[count] == durableLog[count] {
            count += 1
        }
        return LogIndex(UInt64(count))
    }

    /// Discards the volatile state, and checks that the restarted server matches its disk.
    package mutating func started(_ view: RaftView) throws(RaftRefusal) {
        var fresh = ReferenceRaft(id: id, configuration: initial)
        fresh.durableHardState = durableHardState
        fresh.durableLog = durableLog
        fresh.log = durableLog
        fresh.currentTerm = max(durableHardState.term, fresh.last.term)
        let isTermKnown = fresh.currentTerm == durableHardState.term
        fresh.votedFor = isTermKnown ? durableHardState.votedFor : .zero
        self = fresh
        try require(view.hardState == hardState, .persistentState) {
            "starts with \(view.hardState), its disk has \(hardState)"
        }
        try require(view.last == last, .persistentState) {
            "starts with a log to \(view.last), its disk has \(last)"
        }
        try require(view.role == .follower, .elections) { "starts as a \(view.role)" }
        try require(view.commitIndex == .zero, .commit) { "starts with \(view.commitIndex)" }
    }

    func require(
        _ condition: Bool,
        _ rule: RaftRefusal.Rule,
        _ text: () -> String
    ) throws(RaftRefusal) {
        if !condition { throw RaftRefusal(rule: rule, text: "\(id) \(text())") }
    }
}
