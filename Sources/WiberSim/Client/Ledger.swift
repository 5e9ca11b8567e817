/// What was published, what clients were told, and what the logs hold: they must agree.
final class Ledger {
    /// The messages of a topic as committed, by sequence.
    final class Topic {
        var texts: [UInt64: [UInt8]] = [:]
        /// Where a text is, the last time if it is there twice.
        var sequences: [MessageText: (sequence: UInt64, time: UInt64)] = [:]
        /// The highest sequence that was acknowledged.
        var acknowledged: UInt64 = 0
        var last: UInt64 = 0
        var lastTime: UInt64 = 0
        /// The first that retention has left.
        var first: UInt64 = 1
        /// What is there: subject and size of each message, and the log time at which it goes.
        var live: [UInt64: (subject: String, length: UInt64, end: UInt64?)] = [:]
        /// From which message on all must stay: the highest floor that anybody asked for.
        var floor: UInt64?
        var liveBytes: UInt64 = 0
        /// By subject, oldest first; what has left from the front may be there.
        var bySubject: [String: [UInt64]] = [:]
        /// What is gone from the middle, and when that was committed.
        var gone: [UInt64: Int] = [:]
        /// What somebody wanted to go.
        var asked: Set<UInt64> = []
        /// What somebody wanted erased, as committed, and the bodies of what may be.
        var erased: Set<UInt64> = []
        var bodies: [UInt64: [UInt8]] = [:]
        /// By subject the newest message that took all before it along, and the newest that did so whatever
        /// the subject.
        var rolledUp: [String: UInt64] = [:]
        var rolledUpAll: UInt64 = 0
        /// All that was taken along so.
        var takenAlong: Set<UInt64> = []
        /// What goes with the chunk that is being counted, and with nobody's publish.
        var leaving: Set<UInt64> = []
        /// The messages that the chunk being counted removes only because of their time to live.
        var expired: [UInt64] = []
        /// The latest in order of what each connection has sent and is committed.
        var orders: [String: Int] = [:]
    }

    private(set) var topics: [String: Topic] = [:]
    /// By name, what topics hold that are made from backups.
    var restores: [String: [UInt64: BackedUp]] = [:]
    /// Those of them that are not to be whole yet.
    var unfinishedRestores: Set<String> = []
    /// Publishes that depended on something, and are stored.
    var conditionsMet = 0
    /// The topics that ended because nobody used them, and when that was at the earliest.
    private var ended: [String: (topic: Topic, notBefore: UInt64)] = [:]
    /// How many entries were committed.
    var applied = 0
    /// The longest that a process stood still, in nanoseconds.
    var longestPause: UInt64 = 0
    /// By topic and text.
    private var publishes: [String: [MessageText: Publish]] = [:]
    /// Publishes with an unknown outcome that somebody may send again.
    var retries: [Publish] = []
    private(set) var acknowledgedCount = 0
    private var sentCount = 0

    /// In log time: a repeat that comes later may be stored again.
    private func dedupWindow(_ topic: String) -> UInt64 {
        topic == "short" ? shortWindow : 120_000_000_000
    }
    let shortWindow: UInt64

    init(shortWindow: UInt64) { self.shortWindow = shortWindow }

    /// The most that wait to be sent again.
    static let retriesMax = 64

    /// What is known of a topic, from now on.
    func topic(_ name: String) -> Topic {
        if let topic = topics[name] { return topic }
        let topic = Topic()
        topics[name] = topic
        return topic
    }

    func acknowledged(_ topic: String) -> UInt64 { topics[topic]?.acknowledged ?? 0 }

    /// Retention has moved on, as committed.
    func trimmed(_ topic: String, to first: UInt64) { self.topic(topic).first = first }

    /// Who wanted a message stored.
    func publish(_ bytes: [UInt8], in topic: String) -> Publish? {
        publishes[topic]?[MessageText(bytes)]
    }

    func sent(_ publish: Publish, on connection: String) {
        sentCount += 1
        publish.order = sentCount
        publish.connection = connection
        publish.acknowledgedBefore = acknowledged(publish.topic)
        publishes[publish.topic, default: [:]][MessageText(publish.bytes)] = publish
    }

    /// A message is committed; returns what is wrong with that.
    func committed(
        _ topic: String,
        _ sequence: UInt64,
        _ time: UInt64,
        _ bytes: [UInt8]
    ) -> String? {
        if let problem = self.problem(topic, sequence, time, bytes) { return problem }
        let known = self.topic(topic)
        known.last = sequence
        known.lastTime = time
        known.texts[sequence] = bytes
        known.sequences[MessageText(bytes)] = (sequence, time)
        if let publish = publishes[topic]?[MessageText(bytes)], !publish.isRepeatable {
            known.orders[publish.connection] = publish.order
        }
        return nil
    }

    private func problem(
        _ topic: String,
        _ sequence: UInt64,
        _ time: UInt64,
        _ bytes: [UInt8]
    ) -> String? {
        var text: String {
            "\(String(decoding: bytes.prefix(40), as: UTF8.self)) at \(sequence) of \(topic)"
        }
        let known = topics[topic]
        if let other = known?.sequences[MessageText(bytes)], time - other.time < dedupWindow(topic)
        {
            return "\(text) was already stored at \(other.sequence),"
                + " \((time - other.time) / 1_000_000) ms of log time earlier"
        }
        guard let publish = publishes[topic]?[MessageText(bytes)] else {
            return "\(text) was never published"
        }
        if publish.outcome == .refused { return "\(text) was refused but is stored" }
        if !publish.isRepeatable, publish.order < known?.orders[publish.connection] ?? 0 {
            return "\(text) is stored after a message that its connection sent later"
        }
        let last = known?.last ?? 0
        guard sequence == last + 1 else { return "\(text) follows \(last)" }
        let lastTime = known?.lastTime ?? 0
        return time > lastTime ? nil : "\(text) has the time \(time), after \(lastTime)"
    }

    /// A client is told that its message is stored; returns what is wrong with that.
    func stored(_ publish: Publish, at sequence: UInt64, isDuplicate: Bool) -> String? {
        let topic = publish.topic
        if let before = ended[topic], before.topic.texts[sequence] == publish.bytes {
            publish.outcome = .stored(sequence)
            return publish.sentAt <= before.notBefore
                ? nil
                : "\(publish.text) was acknowledged by \(topic), which was deleted as idle"
        }
        let bytes = topics[topic]?.texts[sequence]
        guard bytes == publish.bytes else {
            return "\(publish.text) was acknowledged at \(sequence) of \(topic), where"
                + " \(bytes.map { String(decoding: $0, as: UTF8.self) } ?? "nothing") is committed"
        }
        if !isDuplicate, sequence <= publish.acknowledgedBefore, publish.sentAt == 0 {
            return "\(publish.text) got \(sequence) of \(topic), though"
                + " \(publish.acknowledgedBefore) had been acknowledged before it was sent"
        }
        if isDuplicate, !publish.isRepeatable {
            return "\(publish.text) was wrongly treated as a duplicate in \(topic)"
        }
        publish.outcome = .stored(sequence)
        acknowledgedCount += 1
        let highest = max(sequence, acknowledged(topic))
        topics[topic]?.acknowledged = highest
        return nil
    }

    /// A topic has ended because nobody had used it since `use`; returns what is wrong with that.
    func ended(_ name: String, unusedSince use: UInt64) -> String? {
        ended[name] = (topic(name), use)
        topics[name] = nil
        let used = publishes[name]?.values.first { publish in
            if case .stored = publish.outcome { publish.sentAt > use } else { false }
        }
        return used.map { "\(name) was deleted as idle although it had just stored \($0.text)" }
    }

    /// A client is told that its message is not stored; returns what is wrong with that.
    func refused(_ publish: Publish) -> String? {
        // A repeat may be refused where the first one is stored: nobody was told about that one.
        guard !publish.isRepeatable else { return nil }
        publish.outcome = .refused
        guard let found = topics[publish.topic]?.sequences[MessageText(publish.bytes)] else {
            return nil
        }
        return "\(publish.text) was refused but is stored at \(found.sequence) of \(publish.topic)"
    }

    func unknown(_ publish: Publish) {
        guard publish.isRepeatable, retries.count < Self.retriesMax else { return }
        retries.append(publish)
    }
}
