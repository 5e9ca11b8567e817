public import WiberBase

/// The leader's view of one follower's log.
public struct Progress: Sendable {
    /// The mode in which the leader replicates to a follower.
    public enum State: Equatable, Sendable {
        /// The leader sends one append at a time until the follower accepts one.
        case probe
        /// The leader pipelines appends without waiting for replies.
        case replicate
        /// The follower needs entries that the leader's log no longer has.
        case snapshot
    }

    /// The follower's member ID.
    public let node: NodeID
    /// The current replication mode.
    public internal(set) var state = State.probe
    /// The last index that the follower has matched and synced (`matchIndex` in the Raft paper).
    public internal(set) var match = LogIndex.zero
    /// The next index to send (`nextIndex` in the Raft paper).
    public internal(set) var next: LogIndex
    /// Whether the peer link is believed to be up.
    public internal(set) var isReachable: Bool
    /// Whether a probe is awaiting its reply.
    var isPaused = false
    /// Whether the driver is still collecting entries for a `replicate` effect.
    var isCollecting = false
    /// The unacknowledged appends that were sent in the state `replicate`.
    var inflight = InflightWindow()
    /// When the follower last replied, or when the leader resumed sending after an idle period.
    var lastActive: Instant
    /// The highest commit index sent to the follower.
    var sentCommit = LogIndex.zero
    /// The latest round of reads that the follower confirmed.
    var confirmedRound: UInt64 = 0

    init(node: NodeID, next: LogIndex, isReachable: Bool, now: Instant) {
        self.node = node
        self.next = next
        self.isReachable = isReachable
        self.lastActive = now
    }

    /// Whether the state and the in-flight limits allow another append now.
    func mayReceive(_ options: RaftOptions) -> Bool {
        guard isReachable, !isCollecting, !isPaused else { return false }
        switch state {
        case .probe: return true
        case .replicate:
            return inflight.count < options.inflightAppendsMax
                && inflight.bytes < options.inflightBytesMax
        case .snapshot: return false
        }
    }

    /// Whether a probe or an append is awaiting its reply.
    var isOutstanding: Bool { isPaused || !inflight.isEmpty }

    /// Switches to probing, starting at `next`.
    mutating func probe(from next: LogIndex) {
        state = .probe
        self.next = max(next, match.next)
        isPaused = false
    }

    /// Switches to pipelining, starting after the entries that the follower already has.
    mutating func replicate(after verified: LogIndex) {
        state = .replicate
        isPaused = false
        next = max(verified, match).next
        inflight.drop(after: next.previous)
    }
}
