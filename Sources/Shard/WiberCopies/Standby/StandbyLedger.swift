import WiberBase
import WiberJetStream

/// Tracks how far each topic of a standby is current, and when its outline may be applied.
///
/// An outline says that jobs are done and that messages are gone. Their effects may be in any other
/// topic, such as a delayed message that has become due, or a worker's result. An outline therefore
/// waits until every topic has the messages of a later round
/// (docs/design/standby.md#following-a-primary).
struct StandbyLedger {
    /// One pass over the primary's topics.
    struct Round {
        var number: UInt64 = 0
        /// The time before the first request.
        var start = Timestamp.zero
    }

    /// The state of a topic on the primary in one round.
    struct Outline {
        var round: Round
        /// The sequence that the standby must reach first.
        var end = Sequence.zero
        /// The encoded pages; none if nothing has changed since the outline before.
        var pages: [PrimaryClient.Payload] = []
        var isDeletion = false
        /// The first round that started after the standby had reached ``end``.
        fileprivate var reached = Round()

        init(_ round: Round) { self.round = round }
    }

    struct Topic {
        /// The local group that the outlines are for.
        var group: GroupID?
        /// The version of the last outline, and a checksum of what clients can change in it.
        var version: UInt64 = 0
        var activity: UInt32?
        /// The end of the last outline whose messages have arrived.
        fileprivate var reachedEnd = Sequence.zero
        /// The reason why the topic's outline or messages do not arrive, if there is one.
        var problem: String?
        /// The reason why this cluster has refused the last command for the topic, if it has.
        var refusal: String?
        /// The reason why the topic cannot be promoted, if there is one.
        var conflict: String?
        /// The outline whose messages have yet to arrive.
        var pending: Outline?
        /// At most two outlines that wait for the other topics, oldest first.
        fileprivate var ready: [Outline] = []
        /// The last round whose messages the standby has.
        fileprivate var reachedRound: UInt64
        /// The time before which the standby has everything of this topic.
        fileprivate var completeUntil: Timestamp
        /// The last round whose outline is applied.
        fileprivate var completeRound: UInt64 = 0
        /// The queues to which this one can move jobs.
        var destinations: [ByteString] = []
        /// Whether the local log cannot take the primary's next message.
        var hasDiverged = false
        /// Whether the primary has lost messages that the standby has.
        var isAhead = false

        /// Whether the primary has deleted the topic.
        var isDeleted: Bool { (ready + [pending]).contains { $0?.isDeletion == true } }
    }

    /// The time after which an outline no longer waits for unrelated topics, in nanoseconds.
    private static let patience: UInt64 = 60_000_000_000

    private var topics: [ByteString: Topic] = [:]
    /// The last round whose list was complete, so that no unknown topic is older than it.
    private var listed: Round

    init(completeUntil time: Timestamp) { listed = Round(number: 0, start: time) }

    var count: Int { topics.count }
    /// The number of topics that both clusters have.
    var copiedCount: Int { topics.values.count { $0.group != nil && !$0.isDeleted } }
    var names: [ByteString] { topics.keys.sorted() }

    /// The time before which the standby has everything that the primary has acknowledged.
    var completeUntil: Timestamp {
        topics.values.reduce(listed.start) { min($0, $1.completeUntil) }
    }

    /// Returns whether each topic has applied an outline of this round or a later one.
    func isComplete(through round: UInt64) -> Bool {
        listed.number >= round && topics.values.allSatisfy { $0.completeRound >= round }
    }

    /// The topics with a problem, and those that hold back ``completeUntil`` beyond `time`.
    func laggards(before time: Timestamp) -> [(name: ByteString, problem: String?)] {
        var found: [(name: ByteString, problem: String?)] = []
        for (name, topic) in topics {
            var problem = topic.conflict ?? topic.refusal ?? topic.problem
            if topic.isAhead { problem = StandbyStatus.Topic.ahead }
            if problem != nil || topic.completeUntil < time { found.append((name, problem)) }
        }
        found.sort { $0.name < $1.name }
        return found.filter { $0.problem != nil } + found.filter { $0.problem == nil }
    }

    /// Returns the topics that the primary still has, and whose local group `isGone`.
    func lost(where isGone: (GroupID) -> Bool) -> [ByteString] {
        topics.filter { $0.value.group.map(isGone) == true && !$0.value.isDeleted }.keys.sorted()
    }

    subscript(name: ByteString) -> Topic? {
        get { topics[name] }
        set { topics[name] = newValue }
    }

    /// Adds the topics that the primary or the standby has, after the list of a round.
    mutating func add(_ names: some Collection<ByteString>, listedIn round: Round) {
        for name in names where topics[name] == nil {
            topics[name] = Topic(reachedRound: listed.number, completeUntil: listed.start)
        }
        listed = round
    }

    /// Forgets the topics that the primary no longer lists, and that this cluster has never had.
    mutating func dropUncopied(except listed: Set<ByteString>) {
        topics = topics.filter { $0.value.group != nil || listed.contains($0.key) }
    }

    /// Forgets a topic's outlines, because its standby is gone; if it `wasNeeded`, so is its data.
    mutating func restart(_ name: ByteString, wasNeeded: Bool) {
        guard let old = topics[name] else { return }
        let time = wasNeeded ? .zero : old.completeUntil
        topics[name] = Topic(reachedRound: old.reachedRound, completeUntil: time)
    }

    /// Notes that the standby has the messages of a topic's pending outline, before `round` starts.
    mutating func didReach(_ name: ByteString, before round: Round) {
        guard var topic = topics[name], var outline = topic.pending.take() else { return }
        (outline.reached, topic.reachedRound) = (round, outline.round.number)
        topic.reachedEnd = outline.end
        topic.isAhead = false
        if topic.ready.count == 2, let replaced = topic.ready.popLast(), outline.pages.isEmpty {
            outline.pages = replaced.pages
        }
        topic.ready.append(outline)
        topics[name] = topic
    }

    /// Repeats a topic's last outline for `round`, and returns `false` unless it has that `version`.
    mutating func repeatOutline(of name: ByteString, version: UInt64, in round: Round) -> Bool {
        guard let topic = topics[name], version != 0, topic.version == version, topic.problem == nil
        else { return false }
        var outline = Outline(round)
        outline.end = topic.reachedEnd
        topics[name]?.pending = outline
        return true
    }

    /// Whether nothing is left to copy or to apply; it is valid between a list and its fetches.
    var isIdle: Bool {
        topics.values.allSatisfy { topic in
            topic.pending?.round.number == listed.number && !topic.isDeleted
                && topic.ready.allSatisfy(\.pages.isEmpty)
        }
    }

    /// Completes a round at once, because nothing has changed since the ledger was ``isIdle``.
    mutating func skip(_ round: Round) {
        listed = round
        topics = topics.mapValues { old in
            var topic = old
            topic.pending = nil
            topic.ready = []
            topic.reachedRound = round.number
            topic.completeRound = round.number
            topic.completeUntil = round.start
            return topic
        }
    }

    /// Returns the outlines that may be applied now.
    ///
    /// A delay queue always waits for its topic, because its due messages exist nowhere else. So does
    /// a job queue for those to which it can move jobs.
    func due(at now: Timestamp) -> [(name: ByteString, outline: Outline)] {
        // A primary that has lost messages may have lost whole topics, which looks like a deletion.
        guard !topics.values.contains(where: \.isAhead) else { return [] }
        let horizon = topics.values.reduce(listed.number) { min($0, $1.reachedRound) }
        return names.compactMap { name in
            guard let outline = topics[name]?.ready.first else { return nil }
            var reached = horizon
            if now.rawValue > outline.reached.start.rawValue &+ Self.patience {
                let related = Self.destination(of: name).map { [$0] } ?? destinations(of: name)
                reached = related.compactMap { topics[$0]?.reachedRound }.min() ?? listed.number
            }
            if Mutant.standbyAppliesAtOnce.isOn { reached = .max }
            return outline.reached.number <= reached ? (name, outline) : nil
        }
    }

    /// The queues in which a job of this one can be, also after it has left its dead-letter queue.
    private func destinations(of name: ByteString) -> [ByteString] {
        let direct = topics[name]?.destinations ?? []
        guard direct.count == 1 else { return direct }
        return direct + (topics[direct[0]]?.destinations ?? [])
    }

    /// The topic that gets the messages of this one, if this is a delay queue.
    private static func destination(of name: ByteString) -> ByteString? {
        guard name.starts(with: DelayQueue.namePrefix) else { return nil }
        return ByteString(bytes: name.utf8.dropFirst(DelayQueue.namePrefix.utf8.count))
    }

    /// Notes that a topic's oldest waiting outline is committed.
    mutating func didApply(_ name: ByteString) {
        guard var topic = topics[name], !topic.ready.isEmpty else { return }
        let outline = topic.ready.removeFirst()
        topic.completeUntil = outline.round.start
        topic.completeRound = outline.round.number
        if outline.isDeletion { topic.group = nil }
        let isOver =
            outline.isDeletion
            && (topic.ready + [topic.pending]).allSatisfy { $0?.isDeletion != false }
        topics[name] = isOver ? nil : topic
    }
}
