public import WiberBase

/// The kind of a log entry, which is all that Raft knows about its contents.
public enum EntryKind: Equatable, Sendable {
    /// Application data.
    case normal
    /// The empty entry with which a leader begins its term (Raft §8).
    case noOp
    /// A configuration, which takes effect as soon as it is in the log (Raft §6).
    case configuration(Configuration)
}

/// The metadata of an entry in an append, whose contents the driver sends separately.
public struct AppendedEntry: Equatable, Sendable {
    /// The term of the leader that created the entry.
    public var term: Term
    /// Whether the entry is data, a no-op or a configuration.
    public var kind: EntryKind
    /// Creates the metadata of one entry.
    public init(term: Term, kind: EntryKind) {
        self.term = term
        self.kind = kind
    }
}

/// A request for a vote (Raft §5.2) or a pre-vote (Raft thesis §9.6).
public struct VoteRequest: Equatable, Sendable {
    /// The candidate's term, or for a pre-vote the term in which it would campaign.
    public var term: Term
    /// The candidate's last entry.
    public var last: EntryID
    /// Whether this is a pre-vote, which changes neither the voter's term nor its vote.
    public var isPreVote: Bool
    /// Whether the leader asked for this election, so that leader stickiness does not apply.
    public var isTransfer: Bool
    /// Creates a request, by default for a real vote.
    public init(term: Term, last: EntryID, isPreVote: Bool = false, isTransfer: Bool = false) {
        self.term = term
        self.last = last
        self.isPreVote = isPreVote
        self.isTransfer = isTransfer
    }
}

/// The reply to a ``VoteRequest``.
public struct VoteResponse: Equatable, Sendable {
    /// The request's term if the vote is granted, and otherwise the voter's term.
    public var term: Term
    /// Whether the voter supports the candidate.
    public var isGranted: Bool
    /// Whether the request was a pre-vote.
    public var isPreVote: Bool
    /// Creates a reply, by default to a request for a real vote.
    public init(term: Term, isGranted: Bool, isPreVote: Bool = false) {
        self.term = term
        self.isGranted = isGranted
        self.isPreVote = isPreVote
    }
}

/// The leader's AppendEntries request, with entries, a new commit index or a probe (Raft §5.3).
public struct AppendRequest: Equatable, Sendable {
    /// The leader's term.
    public var term: Term
    /// The entry just before `entries`, or zero at the start of the log.
    public var previous: EntryID
    /// The leader's commit index.
    public var commit: LogIndex
    /// The entries after `previous`, in order.
    public var entries: [AppendedEntry]
    /// Whether the follower must reply at once.
    ///
    /// Otherwise the follower replies when more entries become durable, or if the request is a
    /// duplicate or does not match its log.
    public var isProbe: Bool
    /// Creates a request, by default without entries.
    public init(
        term: Term,
        previous: EntryID,
        commit: LogIndex,
        entries: [AppendedEntry] = [],
        isProbe: Bool = false
    ) {
        self.term = term
        self.previous = previous
        self.commit = commit
        self.entries = entries
        self.isProbe = isProbe
    }
}

/// The reply to an ``AppendRequest``.
public struct AppendResponse: Equatable, Sendable {
    /// The follower's term; if it is above the leader's, the other fields are ignored.
    public var term: Term
    /// Whether the follower's log lacks the request's `previous` entry.
    public var isRejected: Bool
    /// The last index that is durable and was matched against the leader's log in this term.
    public var match: LogIndex
    /// The last index that was matched against the leader's log, durable or not.
    public var verified: LogIndex
    /// In a rejection, the index of the request's `previous`, which identifies stale rejections.
    public var refused: LogIndex
    /// In a rejection, the last entry at which the two logs can still agree.
    ///
    /// It is the follower's last entry at or before `refused` whose term is at most that of
    /// `previous`. The leader can therefore skip all later terms in one step.
    public var hint: EntryID
    /// Creates a reply, by default one that accepts the append.
    public init(
        term: Term,
        isRejected: Bool = false,
        match: LogIndex,
        verified: LogIndex,
        refused: LogIndex = .zero,
        hint: EntryID = .zero
    ) {
        self.term = term
        self.isRejected = isRejected
        self.match = match
        self.verified = verified
        self.refused = refused
        self.hint = hint
    }
}

/// A message between members of a group.
public enum RaftMessage: Equatable, Sendable {
    /// A candidate requests a vote or a pre-vote.
    case voteRequest(VoteRequest)
    /// A voter replies to a vote request.
    case voteResponse(VoteResponse)
    /// The leader sends entries, its commit index or a probe.
    case append(AppendRequest)
    /// A follower replies to an append.
    case appendResponse(AppendResponse)
    /// The leader tells the target of a transfer to campaign now (Raft thesis §3.10).
    case timeoutNow(Term)
    /// The sender has stopped leading this term.
    case stepDown(Term)
    /// The leader asks a voter to confirm its leadership for a round of reads (Raft thesis §6.4).
    case confirm(Term, round: UInt64)
    /// A voter confirms the leadership for that round.
    case confirmed(Term, round: UInt64)

    /// The term that the message carries.
    public var term: Term {
        switch self {
        case .voteRequest(let request): request.term
        case .voteResponse(let response): response.term
        case .append(let request): request.term
        case .appendResponse(let response): response.term
        case .timeoutNow(let term), .stepDown(let term): term
        case .confirm(let term, _), .confirmed(let term, _): term
        }
    }
}
