import WiberBase
import WiberConsumer
import WiberJetStream

/// A simulated NATS client that reads a topic through volatile consumers.
///
/// Like an ordered consumer of the client libraries, it checks only the consumer sequences, and
/// creates a new consumer when one is wrong (docs/design/consumers.md#ordered-consumers).
final class OrderedReader {
    private static let check = "ordered consumers"
    private static let heartbeat: UInt64 = 500_000_000

    let session: NATSSession
    /// Whether the client has stopped for good.
    var isStopped = false
    private var random: RandomSource
    private var plan: PlannedConsumer
    private var subscription: Int?
    /// The last delivery of the current consumer, and the last message of any consumer.
    private var last = ConsumerPosition()
    /// The true time at which the current consumer was last heard, or was requested.
    private var heardAt: UInt64 = 0
    private var consumerCount = 0

    init(name: String, _ policy: TopicConfiguration.RetentionPolicy, seed: UInt64) {
        random = RandomSource(seed: seed)
        session = NATSSession(name: name, seed: random.next())
        // A work queue allows no ordered consumers.
        let topic = policy == .workQueue ? "short" : PlannedConsumer.drawTopic(&random)
        var settings = ConsumerConfiguration()
        settings.filterSubjects = PlannedConsumer.drawFilters(topic, &random)
        settings.deliverPolicy = .byStartSequence
        (settings.push.heartbeat, settings.push.hasFlowControl) = (Self.heartbeat, true)
        (settings.replicas, settings.inactiveThreshold) = (1, 2_000_000_000)
        plan = PlannedConsumer(settings, topic: topic)
    }

    /// Keeps a consumer going, and moves to another node now and then.
    func live(_ world: World) {
        guard !isStopped else { return session.disconnect(world) }
        if !world.areFaultsOver, random.chance(perMille: 10) { session.disconnect(world) }
        if !session.isOpen {
            session.connect(world)
            restart(world)
        } else if world.now > heardAt + 4 * Self.heartbeat {
            restart(world)
        }
        world.after(random.draw(10_000_000...300_000_000)) { [self] in live($0) }
    }

    /// The number of matching messages that the client has yet to receive.
    func remaining(_ world: World) -> Int { missing(before: .max, world).count }

    private func missing(before end: UInt64, _ world: World) -> [UInt64] {
        world.checker.consumers.messages(of: plan.topic)
            .live(in: last.stream.rawValue + 1..<end, of: plan.subjects.certain)
    }

    private func restart(_ world: World) {
        if let subscription { session.unsubscribe(subscription, world) }
        consumerCount += 1
        var settings = plan.configuration
        settings.name = "\(session.name)-\(consumerCount)"
        settings.startSequence = last.stream.rawValue + 1
        settings.push.subject = ByteString(session.newSubject())
        plan = PlannedConsumer(settings, topic: plan.topic)
        (last.consumer, heardAt) = (0, world.now)
        subscription = session.subscribe(settings.push.subject.text, world) { [unowned self] in
            take($0, $1)
        }
        session.request(plan.subject("CREATE"), settings.json(stream: plan.topic), world) { _, _ in
        }
    }

    private func take(_ message: NATSSession.Message, _ world: World) {
        heardAt = world.now
        guard message.status == nil else {
            if let reply = message.reply { session.publish(reply, [], world) }
            let number = message.header("Nats-Last-Consumer").flatMap { UInt64($0) }
            if let number { _ = expect(last.consumer, got: number, world) }
            return
        }
        guard let delivery = world.checker.consumers.received(message, from: plan, world),
            expect(last.consumer + 1, got: delivery.consumerSequence, world)
        else { return }
        world.checker.require(
            delivery.sequence > last.stream
                && missing(before: delivery.sequence.rawValue, world).isEmpty,
            Self.check,
            "\(plan.name) delivered \(delivery.sequence) of \(plan.topic) right after \(last.stream)"
        )
        last = ConsumerPosition(consumer: delivery.consumerSequence, stream: delivery.sequence)
    }

    /// Returns whether a consumer sequence is the expected one; a gap recreates the consumer.
    private func expect(_ expected: UInt64, got number: UInt64, _ world: World) -> Bool {
        // A number that is used twice may name another message, and hide a loss from the client.
        world.checker.require(
            number >= expected,
            Self.check,
            "\(plan.name) went back to the consumer sequence \(number) after \(last.consumer)"
        )
        if number != expected { restart(world) }
        return number == expected
    }
}
