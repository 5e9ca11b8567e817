public import WiberBase

/// The timeouts and limits of a Raft group.
public struct RaftOptions: Sendable {
    /// The minimum time without contact to a leader before a follower starts a pre-vote.
    public var electionTimeoutMin = Instant.Span.milliseconds(400)
    /// The maximum election timeout, which is also how long a leader stays without a quorum.
    public var electionTimeoutMax = Instant.Span.milliseconds(800)
    /// The election priority, from 0 to ``priorityMax``.
    ///
    /// Each step below the maximum delays a campaign by half of ``electionTimeoutMin``. Priority
    /// never affects how a node votes.
    public var priority = Self.priorityMax
    /// How long a candidate waits for a voter's reply before it repeats the request.
    ///
    /// The interval is short because the voter may not have opened a new group yet.
    public var voteRetryInterval = Instant.Span.milliseconds(50)
    /// How long a leader waits for a follower's reply before it probes the follower again.
    public var retryInterval = Instant.Span.milliseconds(250)
    /// How long replication may stall before the leader steps down.
    ///
    /// The former leader then waits for the same time before it campaigns.
    public var stallTimeout = Instant.Span.seconds(2)
    /// The maximum number of unacknowledged appends per follower.
    public var inflightAppendsMax = 64
    /// The maximum unacknowledged bytes per follower, which the last append may exceed.
    public var inflightBytesMax = 8 << 20
    /// The byte budget of one append, which a single large entry may exceed.
    public var appendBytesMax = 1 << 20
    /// The size of uncommitted entries, in bytes, at which the leader refuses proposals.
    public var uncommittedBytesMax = 32 << 20
    /// The maximum number of reads that wait for a quorum's confirmation.
    public var readsMax = 4_096
    /// Whether each step also checks the invariants that take linear time.
    public var checksConsistency = true
    /// The seed for the randomized timeouts.
    public var seed: UInt64

    /// How many times the election timeout can double while terms pass without a leader.
    public static let electionDoublingsMax = 3
    /// The highest priority, which adds no delay to a campaign.
    public static let priorityMax: UInt8 = 3

    /// Creates the default options.
    public init(seed: UInt64) { self.seed = seed }
}
