public import WiberBase

/// One member of a Raft group, as a state machine that turns inputs into effects.
///
/// It does no I/O and reads no clock. It emits a message only after the state that the message
/// promises is durable (docs/design/elections.md#durable-before-sent). ``Persistence`` tracks the
/// term and vote, and ``durableIndex`` tracks the entries.
///
/// The *driver* is the code that calls ``step(_:now:liveness:effects:)``. It must perform the
/// effects of a step in order, and may call `step` again while it does.
public struct Raft: Sendable {
    /// This member's ID.
    public let id: NodeID
    /// Timeouts and limits.
    public let options: RaftOptions
    /// The current term and vote, which may not be durable yet.
    public internal(set) var hardState: HardState
    /// The current role, which is always follower at startup.
    public internal(set) var role = Role.follower
    /// The leader of the current term, or `nil` until this node hears from one.
    public internal(set) var leader: NodeID?
    /// The terms and configurations of the log's entries.
    public internal(set) var log: RaftLog
    /// The highest index known to be committed, which never decreases.
    public internal(set) var commitIndex: LogIndex
    /// The highest index that is synced to this node's disk.
    public internal(set) var durableIndex: LogIndex

    /// Whether each term is assigned to one voter, and only that voter may campaign in it.
    ///
    /// This keeps elections safe while a voter could vote twice, because a wiped disk cannot yet be
    /// told from a new one (docs/design/elections.md#whose-votes-count).
    public var areTermsDivided = false

    /// The time of the current step.
    var now: Instant
    var persistence: Persistence
    /// The last index known to match the current leader's log; zero again in each new term.
    var verifiedIndex = LogIndex.zero
    /// The highest durable index that this node has acknowledged to the current leader.
    var acknowledgedIndex = LogIndex.zero
    /// When the current leader last sent a message to this group.
    var leaderHeard = Instant.zero
    /// Whether the link to the leader closed and the leader has not been heard from since.
    var isLeaderLinkEnded = false
    /// Nodes whose peer link is known to be down.
    var unreachable: [NodeID] = []
    var election: Election
    /// The progress of the other members, sorted by ID; empty unless this node leads.
    var peers: [Progress] = []
    var leadership = Leadership()
    var reads = PendingReads()
    var transfer: Transfer?
    var reported: RoleChange
    var random: RandomSource

    /// Creates a follower from the state that was recovered at startup.
    ///
    /// - Parameters:
    ///   - id: This member's ID.
    ///   - options: Timeouts and limits.
    ///   - hardState: The term and vote on disk.
    ///   - log: The log on disk, all of which must be durable.
    ///   - commit: The highest index known to be committed.
    ///   - now: The current monotonic time.
    public init(
        id: NodeID,
        options: RaftOptions,
        hardState: HardState,
        log: RaftLog,
        commit: LogIndex,
        now: Instant
    ) {
        self.id = id
        self.options = options
        self.log = log
        self.now = now
        // The log can reach the disk before the hard state of its last term. Those entries were
        // never acknowledged, but the node must still adopt their term.
        let isTermKnown = hardState.term >= log.lastEntry.term
        self.hardState = isTermKnown ? hardState : HardState(term: log.lastEntry.term)
        persistence = Persistence(durable: hardState)
        commitIndex = min(max(commit, log.base.index), log.lastIndex)
        durableIndex = log.lastIndex
        random = RandomSource(seed: options.seed &+ id.rawValue &* 0x9e37_79b9)
        election = Election()
        reported = RoleChange(role: .follower, term: self.hardState.term, leader: nil)
        self.log.committed(through: commitIndex)
        armElection()
        if log.configuration.isSoleVoter(id) { election.deadline = now }
    }

    /// The highest term that this node has seen.
    @inlinable public var currentTerm: Term { hardState.term }
    /// The last entry in the log, durable or not.
    public var lastEntry: EntryID { log.lastEntry }
    /// The last index in the log, durable or not.
    @inlinable public var lastIndex: LogIndex { log.lastIndex }
    /// The active configuration, which is the last one in the log, committed or not (Raft §6).
    @inline(__always) public var configuration: Configuration { log.configuration }

    /// The term and vote that are on disk.
    package var durableHardState: HardState { persistence.durable }
    /// The pending writes of the hard state, each with the last index appended before it.
    package var hardStatesOnTheirWay: [(state: HardState, through: LogIndex)] {
        persistence.requests.map { ($0.state, $0.through) }
    }

    /// When the driver must next deliver ``Input/deadline``.
    @inline(__always) public var nextDeadline: Instant {
        switch role {
        case .follower: isPromotable ? election.deadline : .distantFuture
        case .preCandidate, .candidate: min(election.deadline, election.resend)
        case .leader:
            min(
                min(leadership.quorumDeadline, leadership.retryDeadline),
                transfer?.deadline ?? .distantFuture
            )
        }
    }

    /// The reason why a proposal would be refused now, or `nil` if it would be accepted.
    @inline(__always) public var refusal: ProposalRefusal? {
        guard role == .leader else { return .notLeader }
        if transfer != nil { return .transferring }
        return leadership.uncommitted.bytes >= options.uncommittedBytesMax ? .uncommittedLimit : nil
    }

    /// A summary of the state, which only a step changes.
    @inline(__always) public var status: RaftStatus {
        RaftStatus(
            id: id,
            term: currentTerm,
            lastIndex: lastIndex,
            nextDeadline: nextDeadline,
            leader: leader,
            role: role,
            acceptsProposals: refusal == nil,
            isTermCommitted: isTermCommitted
        )
    }

    /// The replication progress of another member, or `nil` unless this node is its leader.
    public func progress(of node: NodeID) -> Progress? {
        indexOfPeer(node).map { peers[$0] }
    }

    /// Handles one input.
    ///
    /// - Parameters:
    ///   - input: The event or request.
    ///   - now: The current monotonic time, which must never decrease.
    ///   - liveness: When each node was last heard from.
    ///   - effects: Receives the actions that the driver must perform, in order.
    /// - Returns: The ``status`` after the step.
    @discardableResult
    public mutating func step(
        _ input: Input,
        now: Instant,
        liveness: Liveness,
        effects: inout [Effect]
    ) -> RaftStatus {
        let before = Fingerprint(self)
        self.now = now
        persist(&effects)
        dispatch(input, liveness, &effects)
        report(&effects)
        checkTransition(from: before)
        return status
    }

    private mutating func dispatch(
        _ input: Input,
        _ liveness: Liveness,
        _ effects: inout [Effect]
    ) {
        switch input {
        case .deadline: deadlinePassed(liveness, &effects)
        case .received(let message, let node): receive(message, node, liveness, &effects)
        case .proposed(let kind, let bytes): proposed(kind, bytes, &effects)
        case .sent(let node, let through, let bytes, let term):
            sent(node, through, bytes, term, &effects)
        case .logDurable(let through, let term):
            if Mutant.staleCompletionTrusted.isOn { return advanceDurable(through, &effects) }
            if term == currentTerm { advanceDurable(through, &effects) }
        case .hardStateDurable(let state): hardStateDurable(state, &effects)
        case .linkEnded(let node): linkEnded(node)
        case .linkRefused(let node): linkRefused(node, liveness, &effects)
        case .linkOpened(let node, let isSame, let isNothingMissed):
            linkOpened(node, isSame, isNothingMissed, &effects)
        case .restarted(let node): restarted(node)
        case .readIndex(let context): readIndex(context, &effects)
        case .transfer(let node): beginTransfer(node, liveness, &effects)
        case .changeConfiguration(let target): changeConfiguration(target, &effects)
        case .campaign: campaignAtOnce(&effects)
        case .compacted(let through): compacted(through)
        case .restored(let entry, let configuration): restored(entry, configuration, &effects)
        }
    }

    private mutating func deadlinePassed(_ liveness: Liveness, _ effects: inout [Effect]) {
        switch role {
        case .follower: electionTimedOut(liveness, &effects)
        case .preCandidate, .candidate: candidacyTimedOut(liveness, &effects)
        case .leader: leaderTimedOut(liveness, &effects)
        }
    }

    /// Emits a role change if the role, term or leader changed since the last one.
    mutating func report(_ effects: inout [Effect]) {
        guard reported.role != role || reported.term != currentTerm || reported.leader != leader
        else { return }
        reported = RoleChange(role: role, term: currentTerm, leader: leader)
        effects.append(.role(reported))
    }

    /// Returns a random duration from `shortest` up to, but not including, `longest`.
    mutating func random(
        _ shortest: Instant.Span,
        _ longest: Instant.Span
    ) -> Instant.Span {
        let range =
            longest.nanoseconds > shortest.nanoseconds
            ? longest.nanoseconds - shortest.nanoseconds : 1
        return Instant.Span(nanoseconds: shortest.nanoseconds + random.next() % range)
    }
}
