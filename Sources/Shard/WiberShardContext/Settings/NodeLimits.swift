public import WiberBase

/// The limits and timeouts of a shard.
public struct NodeLimits: Sendable {
    /// The limits on clients.
    public var clients = ClientLimits()
    /// When ``clients`` was last reloaded; `nil` if it never was.
    package var reloadedAt: Instant?

    /// The work after which an activity yields until the next turn, in bytes copied or their
    /// equivalent.
    public var turnWork = 8 << 20

    // MARK: Publishing and reading

    /// Bytes of one topic's publishes that may wait for its leader.
    public var outboxBytes = 32 << 20
    /// Bytes of one topic's forwarded publishes that may be unanswered.
    ///
    /// The last batch may exceed this.
    package var forwardedBytes: Int { outboxBytes / 4 }
    /// Like ``outboxBytes``, but including the publishes that other nodes have forwarded.
    package var outboxBytesMax: Int { outboxBytes * 4 }

    /// The bytes that `length` new bytes count towards the limit of an outbox.
    ///
    /// A large message counts only in part, so that it fits whatever `max_payload` was when it was
    /// first stored. A `max_payload` above the default makes space for four more such messages.
    package func outboxCharge(_ length: Int) -> Int {
        min(length, MessageSize.large) - 4 * max(0, clients.payloadBytes - MessageSize.standard)
    }

    /// How long a publish waits for a leader before it is refused
    /// (docs/design/publishing.md#forwarding).
    public var leaderWait = Instant.Span.seconds(2)
    /// How long the leader's answer may take before the outcome is unknown.
    public var answerWait = Instant.Span.seconds(10)
    /// Bytes of `MSG` lines that one connection is sent in one turn.
    public var deliveryBytesPerTurn = 256 << 10
    /// Bytes that all event-time subscriptions buffer together.
    ///
    /// A subscriber that exceeds this is disconnected.
    public var reorderBytes = 512 << 20
    /// Bytes of one HISTORY reply.
    public var historyBytes = 8 << 20
    /// Messages of one HISTORY reply.
    public var historyMessages: UInt64 = 1_000
    /// Topics that may wait for their automatic creation.
    public var pendingTopics = 1_024
    /// How long a node must have been healthy, and a leader in office, before leaders are spread.
    public var leaderSettling = Instant.Span.seconds(30)

    // MARK: The write-ahead log

    /// The duration above which a flush of the write-ahead log is logged as slow.
    public var slowFlush = Instant.Span.milliseconds(200)
    /// The time after which an unfinished flush counts as a disk stall
    /// (docs/design/elections.md#heartbeats).
    public var diskStall = Instant.Span.milliseconds(500)
    /// The time without writes after which the log gets a closing batch
    /// (docs/design/write-ahead-log.md#torn-writes).
    public var closingBatchDelay = Instant.Span.milliseconds(20)

    // MARK: Repair and compaction

    /// How long a read waits for the repair of corruption before it fails.
    public var repairWait = Instant.Span.seconds(10)
    /// How long a node may take to answer a repair request before the next node is asked.
    public var repairAnswerWait = Instant.Span.seconds(1)
    /// The pause before a repair request is repeated, after all nodes have been asked.
    public var repairPause = Instant.Span.milliseconds(200)
    /// Reads that may wait for one repair.
    public var readsPerRepair = 256
    /// The rate at which segments are verified in the background; 0 disables scrubbing.
    public var scrubBytesPerSecond = 4 << 20
    /// The time from the node's start to the first scrub.
    public var scrubDelay = Instant.Span.seconds(60)
    /// The minimum time between two scrubs of all segments.
    public var scrubInterval = Instant.Span.seconds(3_600)
    /// The rate at which compaction reads segments; 0 disables compaction.
    public var compactionBytesPerSecond = 32 << 20
    /// The time between two searches for segments to compact.
    public var compactionPause = Instant.Span.seconds(1)
    /// The minimum time between two overwrites of the write-ahead log for erased messages.
    public var erasePause = Instant.Span.seconds(2)
    /// Concurrent disk reads that serve the repairs of other nodes.
    public var repairReads: Int { 8 }

    // MARK: Catching up

    /// The lag, in bytes of closed segments, from which a follower fetches segments instead of
    /// being sent entries.
    ///
    /// A follower that lacks this many committed bytes must also gain on the publishers.
    public var catchUpBytes = 8 << 20
    /// The base size of one catch-up step while clients publish, in bytes.
    public var catchUpStepBytes = 512 << 10
    /// The minimum time between two catch-up steps.
    public var catchUpPause = Instant.Span.milliseconds(20)
    /// How long a fetching follower may make no progress before the leader sends it entries
    /// instead.
    public var catchUpPatience = Instant.Span.seconds(3)
    /// How long the leader then makes no further offer of segments to that follower.
    public var catchUpRefusal = Instant.Span.seconds(30)
    /// The minimum time between two snapshots of one topic for one node.
    public var snapshotPause = Instant.Span.milliseconds(200)
    /// How long the leader keeps expired entries for a replica whose node is silent.
    ///
    /// A replica that returns later gets a snapshot.
    public var replicaAbsence = Instant.Span.seconds(10)

    // MARK: Peers

    /// How long a node's disk may be full or stalled before pending moves to it are redirected.
    public var stuckAfter = Instant.Span.seconds(30)

    /// The size of a frame's contents above which it is sent in parts, in bytes.
    package var wholeFrameBytes = MessageSize.large
    /// The size of one part, in bytes.
    package var partBytes = 256 << 10
    /// Bytes of parts that a peer may not have acknowledged, and that other frames can wait behind.
    package var partWindowBytes = 4 << 20
    /// Bytes of large frames that wait for one peer, at which their senders must pause.
    package var largeFrameBytes = 128 << 20

    /// The time between two heartbeats to a node.
    public var heartbeatInterval = Instant.Span.milliseconds(50)

    // MARK: Checks

    /// Whether the state machines also check the invariants that take linear time.
    public var checksConsistency = true

    /// Creates the default limits.
    public init() {}
}
