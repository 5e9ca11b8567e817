/// An event in a guide's run, with a description for the reader.
struct GuideEvent {
    /// The type of the event.
    ///
    /// Each kind has a ``GuideRule`` that explains it.
    enum Kind: String, CaseIterable {
        case began, crashed, powerCut, restarted, gaveUp, cut, healed, skewed, corrupted
        case preVote, preVoteGranted, voteGranted, voteRefused, candidate, elected, followed
        case steppedDown, lostMajority, transferred
        case published, forwarded, appended, termEntry, replicated, synced, committed, learned
        case acknowledged, duplicate, refused, unknown, mismatch, truncated, expired, snapshot
        case recovered, damageFound, repairSent, repaired
        case measured, stamped, outlier, clockRecovered
        case timeEntry, held, released, late
        case queued, delivered, redelivered, answered, settled, overdue, returned, blocked
        case givenUp, deadLettered, delayed, due, workerCrashed, workerStarted, resumed

        /// Whether this is a step of an election or of replication.
        var isStepOfRaft: Bool { Self.stepsOfRaft.contains(self) }

        private static let stepsOfRaft: [Kind] = [
            .preVote, .preVoteGranted, .voteGranted, .voteRefused, .candidate, .elected, .followed,
            .steppedDown, .lostMajority, .transferred, .published, .forwarded, .appended,
            .termEntry, .replicated, .synced, .committed, .learned, .acknowledged, .mismatch,
            .truncated, .snapshot, .recovered,
        ]
    }

    var kind: Kind
    /// The index of the node on which the event happened.
    var nodeIndex: Int?
    /// One sentence without a full stop.
    var text: String
    /// The other node that is involved.
    var peer: Int?
    var term: UInt64 = 0
    /// The payloads of the messages that are involved.
    var labels: [String] = []
    /// The sequence that the client was told.
    var sequence: UInt64 = 0
    /// The event-time window of the subscriber that it happened to, in milliseconds.
    var window: UInt64?
    /// The index of the worker that it happened to.
    var worker: Int?
    /// Nanoseconds since the start of the timeline.
    ///
    /// No two events have the same time.
    var time: Int64 = 0
    /// The story's caption for this event.
    var caption: (heading: String, text: String)?
    /// The rule to show instead of the one for its kind.
    var rule: GuideRule?
    /// The state that the viewer shows at this event.
    var picture = GuidePicture()

    init(_ kind: Kind, on nodeIndex: Int?, _ text: String) {
        self.kind = kind
        self.nodeIndex = nodeIndex
        self.text = text
    }

    var node: String { nodeIndex.map(GuideNode.name) ?? "the cluster" }
    var workerName: String { worker.map(GuideWorkers.name) ?? "a worker" }
}
