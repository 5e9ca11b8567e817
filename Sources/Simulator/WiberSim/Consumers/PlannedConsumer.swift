import WiberBase
import WiberConsumer
import WiberJetStream

/// A consumer that simulated clients want, and everything that they have asked of it.
///
/// It outlives resets and deletions. Only the filters and the limits change between requests.
final class PlannedConsumer {
    /// The longest ack wait or nak delay, in nanoseconds.
    static let waitMax: UInt64 = 3_000_000_000

    /// A nak or a progress report.
    struct Answer {
        /// The true time at which a client sent it.
        let sentAt: UInt64
        /// The delay of a nak in nanoseconds, or `nil` for a progress report.
        let delay: UInt64?
    }

    let topic: String
    private(set) var configuration: ConsumerConfiguration
    /// Whether any request for the consumer has had filters.
    private(set) var hadFilters: Bool
    /// The subjects that all requested filters match, and those that any of them matches.
    private(set) var subjects: (certain: SubjectSet, possible: SubjectSet)
    /// Whether any client has asked to delete the consumer.
    var mayBeDeleted = false
    /// Whether the topic is a work queue, whose consumers must not overlap.
    private var isExclusive = false
    /// The messages for which a client has sent an ack or a term that may count, and those with a
    /// committed dead letter.
    private var acknowledged: Set<UInt64> = []
    private var highestAcknowledged: UInt64 = 0
    /// The naks and progress reports that clients have sent for each message.
    var answers: [Sequence: [Answer]] = [:]
    /// Whether deliveries are logged before they are sent, or `nil` if an update may change that.
    private(set) var logsFirst: Bool?
    /// The limits and priorities, or `nil` once a request has asked for other ones.
    private(set) var scheduling: Scheduling?
    /// Whether all requests have asked for order by key.
    private(set) var keepsKeyOrder: Bool
    /// Whether any request has asked for a key or for priorities.
    private(set) var reorders: Bool
    private var shortestAckWait: UInt64
    private var longestAckWait: UInt64

    init(_ configuration: ConsumerConfiguration, topic: String) {
        self.topic = topic
        self.configuration = configuration
        let matching = SubjectSet(filters: configuration.filters)
        subjects = (matching, matching)
        hadFilters = !configuration.filters.isEmpty
        logsFirst = Self.logsFirst(configuration)
        shortestAckWait = configuration.ackWait
        longestAckWait = configuration.ackWait
        let settings = configuration.scheduling
        (scheduling, keepsKeyOrder, reorders) = (
            settings, settings.keepsKeyOrder, settings.reorders
        )
    }

    /// Chooses a durable consumer.
    convenience init(name: String, _ random: inout RandomSource, _ world: World) {
        let policy = world.settings.keysPolicy
        let topic = policy == .limits ? Self.drawTopic(&random) : RemovalChecker.topic
        var settings = ConsumerConfiguration()
        (settings.name, settings.isDurable) = (ByteString(name), true)
        settings.filterSubjects = Self.drawFilters(
            topic,
            isExclusive: policy == .workQueue,
            &random
        )
        if random.chance(perMille: 250) { settings.push.subject = "push.\(name)" }
        settings.ackPolicy = random.pick([.explicit, .explicit, .explicit, .all, .none]) ?? .all
        if policy == .workQueue { settings.ackPolicy = .explicit }
        if settings.ackPolicy != .none {
            Self.drawLimits(&settings, &random)
            if random.chance(perMille: 200) { settings.deliveriesMax = random.draw(2...4) }
            if random.chance(perMille: 150) { settings.backoff = [settings.ackWait, Self.waitMax] }
        }
        if topic == OrderedSubscription.topic, settings.ackPolicy != .all,
            random.chance(perMille: 700)
        {
            settings.reorderWindow = random.pick([1_000_000, 250_000_000, 2_000_000_000]) ?? 0
        }
        if topic == "keys", settings.ackPolicy == .explicit, random.chance(perMille: 550) {
            settings.metadata[KeySource.metadataKey] = "subject:2"
        }
        if !world.settings.isFocused { Self.drawScheduling(&settings, topic, &random) }
        if settings.ackPolicy == .explicit, random.chance(perMille: 400) {
            settings.deadLetterTopic = ByteString(DeadLetterChecker.topic)
        }
        if policy != .workQueue, random.chance(perMille: 450) {
            settings.deliverPolicy =
                random.pick(ConsumerConfiguration.DeliverPolicy.allCases) ?? .all
        }
        if world.settings.isFocused, settings.ackPolicy != .none {
            // With one open message, nothing else makes the leader log its state.
            (settings.ackPendingMax, settings.deliveriesMax) = (1, 2)
            (settings.ackWait, settings.backoff) = (1_000_000_000, [])
            settings.deadLetterTopic = nil
        }
        switch settings.deliverPolicy {
        case .all, .last, .new: break
        case .byStartSequence:
            settings.startSequence = random.draw(1...(world.history.topics[topic]?.last ?? 0) + 10)
        case .byStartTime:
            settings.startTime = Timestamp(MachineClock.epoch + random.draw(0...world.now))
        case .lastPerSubject:
            if settings.filters.isEmpty { settings.filterSubjects = [">"] }
        }
        self.init(settings, topic: topic)
        isExclusive = policy == .workQueue
    }

    var name: String { configuration.name.text }

    /// Returns the subject of a request about this consumer, such as `INFO`.
    func subject(_ verb: String) -> String { "$JS.API.CONSUMER.\(verb).\(topic).\(name)" }

    /// Changes the limits or the filters, in a way that an update allows.
    func change(_ random: inout RandomSource) {
        if configuration.ackPolicy != .none, configuration.backoff.isEmpty {
            Self.drawLimits(&configuration, &random)
            if random.chance(perMille: 150) { changeScheduling(&random) }
            if logsFirst != Self.logsFirst(configuration) { logsFirst = nil }
            shortestAckWait = min(shortestAckWait, configuration.ackWait)
            longestAckWait = max(longestAckWait, configuration.ackWait)
        }
        // With other filters, the last message would be ambiguous.
        guard ![.last, .lastPerSubject].contains(configuration.deliverPolicy),
            random.chance(perMille: 300)
        else { return }
        configuration.filterSubjects = Self.drawFilters(topic, isExclusive: isExclusive, &random)
        let matching = SubjectSet(filters: configuration.filters)
        hadFilters = hadFilters || !configuration.filters.isEmpty
        subjects = (subjects.certain.intersection(matching), subjects.possible.union(matching))
    }

    private func changeScheduling(_ random: inout RandomSource) {
        Self.drawScheduling(&configuration, topic, &random)
        let new = configuration.scheduling
        if new != scheduling { scheduling = nil }
        (keepsKeyOrder, reorders) = (keepsKeyOrder && new.keepsKeyOrder, reorders || new.reorders)
    }

    private static func logsFirst(_ settings: ConsumerConfiguration) -> Bool {
        settings.ackPendingMax == 1 || settings.scheduling.hasLimits
    }

    // MARK: Acknowledgements

    /// The most by which the requested updates can extend a running lease, in nanoseconds.
    var leaseExtensionMax: UInt64 { longestAckWait - shortestAckWait }

    /// Returns the shortest lease that any requested settings give the delivery with this count.
    func shortestWait(afterDelivery count: UInt64) -> UInt64 {
        count > 1 ? configuration.backoff.last ?? shortestAckWait : shortestAckWait
    }

    /// Returns the ack subject of a delivery, which need not have happened.
    func ackSubject(of delivery: Delivery) -> String {
        var bytes = AckSubject.prefix(stream: ByteString(topic), consumer: configuration.name)
        AckSubject.append(delivery, to: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Returns the numbers in a message's ack subject, or `nil` if it is not this consumer's.
    func delivery(of message: NATSSession.Message) -> Delivery? {
        let prefix = AckSubject.prefix(stream: ByteString(topic), consumer: configuration.name)
        guard let reply = message.reply?.utf8, reply.starts(with: prefix) else { return nil }
        return Array(reply.dropFirst(prefix.count)).withUnsafeBytes(AckSubject.parse)
    }

    func noteAcknowledged(_ sequence: UInt64) {
        acknowledged.insert(sequence)
        highestAcknowledged = max(highestAcknowledged, sequence)
    }

    /// The most messages that the acknowledgements sent so far can have ended.
    var acknowledgedMax: UInt64 {
        switch configuration.ackPolicy {
        case .none: .max
        case .all, .flowControl: highestAcknowledged
        case .explicit: UInt64(acknowledged.count)
        }
    }

    /// Whether the ack policy and the acknowledgements sent so far allow a message to be done.
    func mayBeDone(_ sequence: UInt64) -> Bool {
        switch configuration.ackPolicy {
        case .none: true
        case .all, .flowControl: sequence <= highestAcknowledged
        case .explicit: acknowledged.contains(sequence)
        }
    }

    // MARK: Random choices

    static func drawTopic(_ random: inout RandomSource) -> String {
        random.pick(["keys", "keys", "keys", "short", "short", OrderedSubscription.topic]) ?? "keys"
    }

    static func drawFilters(
        _ topic: String,
        isExclusive: Bool = false,
        _ random: inout RandomSource
    ) -> [ByteString] {
        if isExclusive, random.chance(perMille: 950) {
            return ["keys.\(random.draw(0...Settings.subjects - 1))"]
        }
        guard topic == "keys" else {
            return random.chance(perMille: 300) ? [ByteString(topic)] : []
        }
        return random.pick([[], [], ["keys.*"], ["keys.1"], ["keys.1", "keys.4"]]) ?? []
    }

    /// The metadata keys that an update can add, change or remove.
    static let changingKeys = [
        Scheduling.rateKey, Scheduling.prioritiesKey, Scheduling.keyInFlightKey,
        Scheduling.keyRateKey,
    ]

    private static func drawScheduling(
        _ settings: inout ConsumerConfiguration,
        _ topic: String,
        _ random: inout RandomSource
    ) {
        func draw(_ key: ByteString, perMille: UInt64, _ values: [ByteString]) {
            settings.metadata[key] = random.chance(perMille: perMille) ? random.pick(values) : nil
        }
        draw(Scheduling.rateKey, perMille: 120, ["3/s", "1/200ms", "20"])
        guard topic == "keys", settings.ackPolicy == .explicit else { return }
        draw(Scheduling.prioritiesKey, perMille: 450, ["true"])
        guard settings.keySource != nil else { return }
        draw(Scheduling.keyInFlightKey, perMille: 550, ["2", "3", Scheduling.unlimited])
        draw(Scheduling.keyRateKey, perMille: 250, ["1/s", "2/s", "1/300ms"])
    }

    private static func drawLimits(
        _ settings: inout ConsumerConfiguration,
        _ random: inout RandomSource
    ) {
        settings.ackWait = random.pick([300_000_000, 1_000_000_000, waitMax]) ?? waitMax
        settings.ackPendingMax = random.pick([1, 2, 10, 50]) ?? 10
    }
}
