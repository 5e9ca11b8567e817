import WiberBase
import WiberConsumer
import WiberJetStream

/// The client of a filtered consumer, which is absent for most of the time, so that a backlog grows
/// (docs/design/consumers.md#pending-counts, docs/design/consumers.md#consumer-liveness).
final class BacklogReader {
    private let session: NATSSession
    private let topic: IndexChecker
    private let filter: KeyPattern
    private let plan: PlannedConsumer
    private var random: RandomSource
    private var isCreated = false
    private var received: Set<UInt64> = []
    /// The last committed entry when the last answered info request was sent.
    private var countedAt: LogIndex?
    /// Whether the client has returned, and pulls all remaining messages.
    var isDraining = false

    init(name: String, _ topic: IndexChecker, filter: KeyPattern, in world: World) {
        self.topic = topic
        self.filter = filter
        random = RandomSource(seed: world.random.next())
        session = NATSSession(name: name, seed: random.next())
        var settings = ConsumerConfiguration()
        settings.name = ByteString(name)
        settings.isDurable = true
        settings.filterSubjects = [ByteString(filter.subject(in: topic.topic))]
        settings.ackPolicy = .explicit
        settings.ackWait = 1_000_000_000
        settings.ackPendingMax = 16
        plan = PlannedConsumer(settings, topic: topic.name)
    }

    var name: String { "\(plan.name) of \(topic.name)" }

    /// The matching messages that exist, and have never arrived.
    var missing: [UInt64] { topic.ledger.live(filter).filter { !received.contains($0) } }

    /// Whether the consumer has reported its pending count since the given entry.
    func hasCounted(since index: LogIndex) -> Bool { countedAt.map { $0 >= index } ?? false }

    /// The last committed entry of the consumer's topic.
    var index: LogIndex { topic.ledger.index }

    /// Takes a step, and schedules the next one until the backlog is drained.
    func live(_ world: World) {
        guard !isDraining || !missing.isEmpty else { return }
        world.after(random.draw(200_000_000...1_500_000_000)) { [self] in live($0) }
        if !session.isOpen { session.connect(world) }
        guard isCreated else {
            let json = plan.configuration.json(stream: topic.name)
            return session.request(plan.subject("CREATE"), json, world) { [unowned self] reply, _ in
                if !reply.isRefusal { isCreated = true }
            }
        }
        if isDraining || random.chance(perMille: 120) {
            pull(isDraining ? 2_000 : random.draw(1...40), world)
        } else {
            askForInfo(world)
        }
    }

    private func askForInfo(_ world: World) {
        let start = index
        session.request(plan.subject("INFO"), [], world) { [unowned self] reply, world in
            guard !reply.isRefusal, let info = try? ConsumerInfo(json: reply.payload) else {
                return
            }
            countedAt = start
            world.statistics.index.pendingCounts += 1
            let later = topic.ledger.possible(filter, since: start)
                .filter { $0 > info.delivered.stream.rawValue }
            let counts = topic.ledger.counts(of: later, since: start)
            world.checker.require(
                counts.contains(Int(clamping: info.pending)),
                "pending counts",
                "\(name) reported \(info.pending) pending after \(info.delivered.stream), not \(counts)"
            )
            let first = missing.first ?? .max
            world.checker.require(
                info.ackFloor.stream.rawValue < first,
                "consumer acknowledgements",
                "\(name) has skipped message \(first)"
            )
        }
    }

    private func pull(_ batch: UInt64, _ world: World) {
        let inbox = session.newSubject()
        session.subscribe(inbox, world) { [unowned self] in take($0, $1) }
        let json = #"{"batch":\#(batch),"expires":1000000000}"#
        session.publish(plan.subject("MSG.NEXT"), Array(json.utf8), reply: inbox, world)
    }

    private func take(_ message: NATSSession.Message, _ world: World) {
        guard message.status == nil, let reply = message.reply else { return }
        world.statistics.deliveries += 1
        let sequence = plan.delivery(of: message)?.sequence.rawValue ?? 0
        world.checker.require(
            topic.record.texts[sequence] == message.payload
                && filter.matches(topic.ledger.key(of: sequence)),
            "committed deliveries",
            "\(reply) on \(message.subject) is not a committed message that \(name) may deliver"
        )
        received.insert(sequence)
        session.publish(reply, [], world)
    }
}
