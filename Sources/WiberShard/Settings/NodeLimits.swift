public import WiberBase

/// The limits of a shard; each has a metric.
public struct NodeLimits: Sendable {
    /// The limits on clients.
    public var clients = ClientLimits()
    /// When ``clients`` was last reloaded; `nil` if it never was.
    package var reloadedAt: Instant?
    /// Bytes that wait for a topic's leader.
    public var outboxBytes = 32 << 20
    /// The most of a group's bytes that a node forwards without an answer; the last batch may go over it.
    package var forwardedBytes: Int { outboxBytes / 4 }
    /// What clients and all other nodes bring may wait together up to this.
    package var outboxBytesMax: Int { outboxBytes * 4 }
    /// How long a publish waits for a leader before it is refused
    /// (docs/invariants.md, "Forwarding").
    public var leaderWait = Instant.Span.seconds(2)
    /// How long the leader's answer may take before the outcome is unknown.
    public var answerWait = Instant.Span.seconds(10)
    /// Bytes of `MSG` lines to one connection a turn.
    public var deliveryBytesPerTurn = 256 << 10
    /// Bytes that all event-time subscriptions hold together.
    ///
    /// One that exceeds this is disconnected.
    public var reorderBytes = 512 << 20
    /// Bytes of one HISTORY reply.
    public var historyBytes = 8 << 20
    /// Messages of one HISTORY reply.
    public var historyMessages: UInt64 = 1_000
    /// Topics that wait for their creation.
    public var pendingTopics = 1_024
    /// From when on a flush of the log is worth a line.
    public var slowFlush = Instant.Span.milliseconds(200)
    /// From when on a flush that does not end counts as a stall (docs/invariants.md, "Heartbeats").
    public var diskStall = Instant.Span.milliseconds(500)
    /// After this time without writes the log's end is sealed (docs/invariants.md, "Torn writes").
    public var sealAfter = Instant.Span.milliseconds(20)
    /// How long damage may take to be repaired before the reads that wait for it fail.
    public var repairWait = Instant.Span.seconds(10)
    /// How long one node may take to answer for a repair before another is asked.
    public var repairAnswerWait = Instant.Span.seconds(1)
    /// The time after all nodes were asked for a repair, before they are asked again.
    public var repairPause = Instant.Span.milliseconds(200)
    /// Reads that wait for one repair.
    public var readsPerRepair = 256
    /// How fast segments are verified in the background, in bytes; 0: not at all.
    public var scrubBytesPerSecond = 4 << 20
    /// How long after the start the first verification begins.
    public var scrubDelay = Instant.Span.seconds(60)
    /// The time from one verification of all segments to the next, at least.
    public var scrubInterval = Instant.Span.seconds(3_600)
    /// How fast segments are read that are written anew without what is gone, in bytes; 0: none is.
    public var compactionBytesPerSecond = 32 << 20
    /// The time from one look at all segments to the next.
    public var compactionPause = Instant.Span.seconds(1)
    /// The time from one overwriting of the write-ahead log, for what is erased, to the next.
    public var erasePause = Instant.Span.seconds(2)
    /// Reads under way at a time for repairs of other nodes.
    public var repairReads = 8
    /// A follower that lacks so many bytes of closed segments is to fetch them.
    public var catchUpBytes = 8 << 20
    /// How many bytes it is told to fetch at a time while others publish, at least.
    public var catchUpStepBytes = 512 << 10
    /// The time from one such step to the next, at least.
    public var catchUpPause = Instant.Span.milliseconds(20)
    /// How long it may get no further before it is sent entries.
    public var catchUpPatience = Instant.Span.seconds(3)
    /// For how long then.
    public var catchUpRefusal = Instant.Span.seconds(30)
    /// The time between two snapshots of a topic for a node.
    public var snapshotPause = Instant.Span.milliseconds(200)
    /// After this time without a word from a replica's node, entries that have left the topic are no
    /// longer kept for it: it gets a snapshot when it is back.
    public var replicaAbsence = Instant.Span.seconds(10)
    /// After this time with a full disk a node gets none of the topics that are on their way to it.
    public var stuckAfter = Instant.Span.seconds(30)
    /// How long messages that may go wait for more, before they are archived.
    public var archiveWait = Instant.Span.seconds(60)
    /// The time after an archive has failed, before it is tried again, at first and at most.
    public var archivePause = Instant.Span.seconds(1)
    /// As above.
    public var archivePauseMax = Instant.Span.seconds(60)
    /// How long a reader waits for the archive.
    public var archiveReadWait = Instant.Span.seconds(10)
    /// Jobs of the archive that are under way for readers.
    public var archiveReads = 32
    /// The time between two beats to a node.
    public var heartbeatInterval = Instant.Span.milliseconds(50)

    /// The defaults.
    public init() {}
}
