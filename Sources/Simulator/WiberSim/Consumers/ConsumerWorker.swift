import WiberBase
import WiberConsumer
import WiberJetStream

/// A simulated NATS client that manages a durable consumer, and takes messages from it.
final class ConsumerWorker {
    /// The client's behaviour in a phase of the run.
    enum Mode {
        /// It sends commands, and answers deliveries at random.
        case random
        /// It sends nothing, but keeps waiting for its pull request.
        case paused
        /// It acknowledges every delivery.
        case draining
        /// It receives messages, and acknowledges none.
        case ignoring
    }

    /// The pull request that the client waits for.
    private struct Pull {
        let subscription: Int
        var remaining: UInt64
        /// The true time at which the client gives up.
        let deadline: UInt64
    }

    var mode = Mode.random
    private(set) var plan: PlannedConsumer
    let session: NATSSession
    private var random: RandomSource
    /// The longest pause between two actions, in nanoseconds.
    private let pauseMax: UInt64
    /// Whether pull requests never expire, so that the client depends on a status if one is lost.
    private let isPatient: Bool
    /// The true time from which the client asks for its consumer to be created, if it must.
    private var createAt: UInt64? = 0
    private var pull: Pull?
    private var pushSubscription: Int?
    /// Deliveries that the client has ignored, and may acknowledge much later.
    private var ignored: [(plan: PlannedConsumer, delivery: Delivery)] = []
    private var commandCount = 0

    init(name: String, _ plan: PlannedConsumer, seed: UInt64) {
        self.plan = plan
        random = RandomSource(seed: seed)
        session = NATSSession(name: name, seed: random.next())
        pauseMax = random.pick([150_000_000, 600_000_000]) ?? 0
        isPatient = random.chance(perMille: 500)
    }

    /// Acts, and schedules the next action.
    func live(_ world: World) {
        if mode != .paused { act(world) }
        world.after(random.draw(10_000_000...pauseMax)) { [self] in live($0) }
    }

    /// Turns to another consumer, and usually deletes the one before.
    func adopt(_ next: PlannedConsumer, _ world: World) {
        if next !== plan, random.chance(perMille: 700) { delete(world) }
        endPull(world)
        if let pushSubscription { session.unsubscribe(pushSubscription, world) }
        (plan, createAt, pushSubscription) = (next, 0, nil)
    }

    private func act(_ world: World) {
        guard session.isOpen else {
            (pull, pushSubscription) = (nil, nil)
            return session.connect(world)
        }
        if let createAt, createAt <= world.now {
            self.createAt = world.now + 1_000_000_000
            put(plan.configuration, world)
        }
        if plan.configuration.isPush {
            subscribe(world)
        } else if createAt == nil, pull?.deadline ?? 0 < world.now {
            sendPull(world)
        }
        if mode != .ignoring, random.chance(perMille: 120) { askForInfo(world) }
        if mode == .random, random.chance(perMille: 120) { sendCommand(world) }
    }

    // MARK: Commands

    private func sendCommand(_ world: World) {
        switch random.draw(0...19) {
        case 0...3:
            if !world.settings.isFocused { plan.change(&random) }
            put(plan.configuration, action: .update, world)
        case 4:
            var forbidden = plan.configuration
            forbidden.replayPolicy = .original
            put(forbidden, action: .update, world)
        case 5: put(plan.configuration, action: .create, world)
        case 6...7:
            let sequence = random.chance(perMille: 500) ? drawSequence(world) : 0
            session.request(plan.subject("RESET"), Array("{\"seq\":\(sequence)}".utf8), world) {
                _,
                _ in
            }
        case 8: delete(world)
        case 9...12: forgeAck(world)
        case 13...18:
            guard let late = random.pick(ignored) else { return }
            acknowledge(late.delivery, of: late.plan, "+ACK", world)
        default: if !world.areFaultsOver { session.disconnect(world) }
        }
    }

    /// Creates or updates the consumer, with a description that identifies the request.
    private func put(
        _ settings: ConsumerConfiguration,
        action: ConsumerCreateRequest.Action = .createOrUpdate,
        _ world: World
    ) {
        commandCount += 1
        let label = "\(session.name)-\(commandCount)"
        var settings = settings
        settings.description = ByteString(label)
        // An update keeps each key that it leaves out.
        for key in PlannedConsumer.changingKeys where settings.metadata[key] == nil {
            settings.metadata[key] = ByteString(ConsumerSetting.removal)
        }
        let payload = settings.json(stream: plan.topic, action: action)
        session.request(plan.subject("CREATE"), payload, world) {
            [unowned self, plan] reply, world in
            do throws(APIError) {
                _ = try ConsumerInfo(json: reply.payload)
                if plan === self.plan { createAt = nil }
            } catch {
                // An overlap on a work queue may refuse only an update. A pull request finds out.
                if [10_099, 10_100].contains(error.code), plan === self.plan { createAt = nil }
                if error.code != APIError.unavailable.code, reply.status == nil {
                    world.checker.consumers.refused(label, world)
                }
            }
        }
    }

    private func delete(_ world: World) {
        plan.mayBeDeleted = true
        session.request(plan.subject("DELETE"), [], world) { _, _ in }
    }

    private func askForInfo(_ world: World) {
        let checker = RequestChecker(plan, world)
        session.request(plan.subject("INFO"), [], world) { [unowned self, plan] reply, world in
            do throws(APIError) {
                checker.check(try ConsumerInfo(json: reply.payload), world)
            } catch {
                guard error.code == APIError.consumerNotFound.code else { return }
                checker.checkNotFound(world)
                if plan === self.plan { createAt = createAt ?? 0 }
            }
        }
    }

    private func drawSequence(_ world: World) -> UInt64 {
        let last = world.history.topics[plan.topic]?.last ?? 0
        return last + 3 - random.draw(0...min(last + 2, 100))
    }

    // MARK: Deliveries

    private func subscribe(_ world: World) {
        guard pushSubscription == nil else { return }
        pushSubscription = session.subscribe(plan.configuration.push.subject.text, world) {
            [unowned self] message, world in
            if message.status == nil { take(message, pulledBy: nil, world) }
        }
    }

    /// Sends a request with a subscription of its own, which tells its deliveries from others.
    private func sendPull(_ world: World) {
        endPull(world)
        var request = PullRequest()
        request.batch = random.pick([1, 5, 20]) ?? 1
        request.isNoWait = random.chance(perMille: 100)
        if !isPatient { request.expiry = random.draw(100_000_000...1_000_000_000) }
        let (inbox, checker) = (session.newSubject(), RequestChecker(plan, world))
        let subscription = session.subscribe(inbox, world) { [unowned self] message, world in
            if message.status == 503 { createAt = createAt ?? 0 }
            guard message.status == nil else { return endPull(world) }
            take(message, pulledBy: checker, world)
            pull?.remaining -= 1
            if pull?.remaining == 0 { endPull(world) }
        }
        let deadline = isPatient ? .max : world.now + request.expiry + 1_000_000_000
        pull = Pull(subscription: subscription, remaining: request.batch, deadline: deadline)
        session.publish(plan.subject("MSG.NEXT"), request.json, reply: inbox, world)
    }

    private func endPull(_ world: World) {
        if let pull { session.unsubscribe(pull.subscription, world) }
        pull = nil
    }

    private func take(
        _ message: NATSSession.Message,
        pulledBy checker: RequestChecker?,
        _ world: World
    ) {
        guard let delivery = world.checker.consumers.received(message, from: plan, world) else {
            return
        }
        checker?.check(delivery, isLate: message.header("Wiber-Late") != nil, world)
        guard plan.configuration.ackPolicy != .none, mode == .random || mode == .draining else {
            return
        }
        if world.settings.isFocused, mode == .random, random.chance(perMille: 700) {
            // The worker reports progress late in its lease, and then abandons the job.
            return world.after(plan.configuration.ackWait / 10 * 7) { [self, plan] world in
                guard mode == .random, session.isOpen else { return }
                answer(delivery, of: plan, delay: nil, pulledBy: checker, world)
            }
        }
        if world.settings.scenario == .handovers, mode == .random, random.chance(perMille: 700) {
            return world.after(random.draw(0...plan.configuration.ackWait)) { [self, plan] world in
                guard mode == .random, session.isOpen else { return }
                acknowledge(delivery, of: plan, "+ACK", world)
            }
        }
        switch mode == .draining ? 0 : random.draw(0...19) {
        case 0...14: acknowledge(delivery, of: plan, "+ACK", world)
        case 15: acknowledge(delivery, of: plan, "+TERM", world)
        case 16:
            let delay = random.chance(perMille: 300) ? 0 : random.draw(1...PlannedConsumer.waitMax)
            answer(delivery, of: plan, delay: delay, pulledBy: checker, world)
        case 17:
            world.after(random.draw(0...plan.configuration.ackWait)) { [self, plan] world in
                guard mode == .random, session.isOpen else { return }
                answer(delivery, of: plan, delay: nil, pulledBy: checker, world)
            }
        default: ignored = ignored.suffix(15) + [(plan, delivery)]
        }
    }

    /// Sends a nak with a delay, or else a progress report, and often asks for a confirmation.
    private func answer(
        _ delivery: Delivery,
        of plan: PlannedConsumer,
        delay: UInt64?,
        pulledBy checker: RequestChecker?,
        _ world: World
    ) {
        let answer = PlannedConsumer.Answer(sentAt: world.now, delay: delay)
        plan.answers[delivery.sequence, default: []].append(answer)
        let verdict = delay.map { $0 == 0 ? "-NAK" : "-NAK {\"delay\":\($0)}" } ?? "+WPI"
        let (subject, payload) = (plan.ackSubject(of: delivery), Array(verdict.utf8))
        guard random.chance(perMille: 700) else { return session.publish(subject, payload, world) }
        session.request(subject, payload, world) { reply, world in
            if reply.status == nil { checker?.confirmed(answer, to: delivery, world) }
        }
    }

    /// Sends an ack or a term, and sometimes asks for a confirmation.
    private func acknowledge(
        _ delivery: Delivery,
        of plan: PlannedConsumer,
        _ verdict: String,
        _ world: World
    ) {
        if verdict != "+TERM" || plan.configuration.deadLetterTopic == nil {
            plan.noteAcknowledged(delivery.sequence.rawValue)
        }
        let (subject, payload) = (plan.ackSubject(of: delivery), Array(verdict.utf8))
        guard random.chance(perMille: 200) else { return session.publish(subject, payload, world) }
        let checker = RequestChecker(plan, world)
        session.request(subject, payload, world) { reply, world in
            if reply.status == nil { checker.checkConfirmation(of: delivery.sequence, world) }
        }
    }

    /// Acknowledges a message that the client has not received.
    private func forgeAck(_ world: World) {
        // An ack with an old time could come from an earlier topic of this name, and never counts.
        let isOld = random.chance(perMille: 500)
        let delivery = Delivery(
            count: 1,
            sequence: Sequence(drawSequence(world)),
            consumerSequence: 1,
            time: Timestamp(isOld ? 1 : .max / 2),
            pending: 0
        )
        guard isOld else { return acknowledge(delivery, of: plan, "+ACK", world) }
        session.publish(plan.ackSubject(of: delivery), [], world)
    }
}
