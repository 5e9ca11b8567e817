import WiberBase
import WiberReplica

/// What a follower fetches that lacks closed segments.
struct SegmentFetch {
    /// The most topics that fetch at a time; the others are sent entries, or wait.
    static let countMax = 4
    /// The most bytes of entries that are asked for at once, unless one is larger: more from a node
    /// that is so far away that the way there takes longer than reading.
    static func byteBudget(at distance: Instant.Span?) -> UInt32 {
        distance ?? .milliseconds(0) < .milliseconds(5) ? 256 << 10 : 1 << 20
    }
    /// How long a task waits for the next offer, while the leader spares those that publish.
    static let offerWait = Instant.Span.seconds(1)
    /// After so many nodes in a row that did not help it is given up.
    static let failuresMax = 12

    /// The member that leads, in whose term the offer was made.
    let leader: NodeID
    let term: Term
    /// The next entry to fetch: the one before is in this log as in the leader's.
    var next: LogIndex
    /// The last entry to fetch.
    var through: LogIndex
    /// About what is left, in bytes.
    var bytesLeft: UInt64
    let since: Instant
    /// When the leader offered something last.
    var offeredAt: Instant
    /// The request that is not answered yet, with when it was made, and what was on offer then.
    var request: (number: UInt64, at: Instant, through: LogIndex)?
    /// Nodes that did not help, since one did.
    var failures = 0
    /// Which of the nodes that may have it is asked.
    var holder = 0
    /// When one may be asked again.
    var nextAsk = Instant.zero
    var fetchedBytes: UInt64 = 0
}

/// What a leader has offered a node of a topic.
struct FetchOffer {
    /// The first entry that the node lacked then, and since when that is so.
    var first: LogIndex
    var since: Instant
    /// When it was last said.
    var said: Instant
    /// What it was to be told, had it not been too early.
    var waiting: Replication?
    /// The node made nothing of it: until then it is sent entries.
    var refusedUntil = Instant.zero
    /// What is published to this topic: the node has to be faster than that, and no faster.
    var growth = PublishLoad()
}

/// How much is published, as this node's log sees it: what others fetch must leave room for it.
struct PublishLoad {
    /// Below that, in a tenth of a second, nobody publishes who would notice, unless commits are
    /// waited for half of the time: one small message after the other is few bytes.
    private static let idleBytes: UInt64 = 16 << 10
    private static let interval = Instant.Span.milliseconds(100)

    private var since = Instant.zero
    private var before: UInt64 = 0
    /// The bytes that the log got in the last tenth of a second.
    private(set) var bytes: UInt64 = 0

    /// Nobody has published for a second.
    private(set) var isIdle = true
    private var busyAt = Instant.zero
    private var waitedNanoseconds: UInt64 = 0

    /// A publisher has waited for a commit.
    mutating func waited(_ span: Instant.Span) { waitedNanoseconds &+= span.nanoseconds }

    mutating func note(_ appended: UInt64, at now: Instant) {
        let elapsed = now.since(since)
        guard elapsed >= Self.interval else { return }
        let share = Self.interval.nanoseconds
        bytes = (appended &- before) / max(1, elapsed.nanoseconds / share)
        before = appended
        since = now
        if bytes >= Self.idleBytes || waitedNanoseconds >= elapsed.nanoseconds / 2 { busyAt = now }
        waitedNanoseconds = 0
        isIdle = busyAt == .zero || now.since(busyAt) >= .seconds(1)
    }

    /// How much may be fetched in a time: twice what is published, so that it ends.
    func fetchable(in pause: Instant.Span) -> UInt64 {
        let steps = max(1, Self.interval.nanoseconds / max(1, pause.nanoseconds))
        return 2 &* (bytes / steps)
    }
}
