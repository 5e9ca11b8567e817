import WiberBase

/// A NATS client of the scenario `index`, which writes, gets and lists keys through any node.
final class IndexClient {
    private let session: NATSSession
    private let topics: [IndexChecker]
    private var random: RandomSource

    init(name: String, _ topics: [IndexChecker], in world: World) {
        self.topics = topics
        random = RandomSource(seed: world.random.next())
        session = NATSSession(name: name, seed: random.next())
    }

    /// Schedules the next random action.
    func live(_ world: World) {
        world.after(random.draw(1_000_000...400_000_000)) { [self] world in
            guard !world.areFaultsOver, let topic = random.pick(topics) else { return }
            live(world)
            if session.isOpen { act(on: topic, world) } else { session.connect(world) }
        }
    }

    private func act(on topic: IndexChecker, _ world: World) {
        switch random.draw(0...99) {
        case 0...54: putSome(topic, world)
        case 55...59: putSecret(topic, world)
        case 60...66: crowd(topic, world)
        case 67...84: for _ in 0..<4 { get(key(topic), topic, world) }
        case 85...91: get(pattern(topic), topic, world)
        case 92...95: list(pattern(topic), topic, world)
        default: session.disconnect(world)
        }
    }

    /// Checks that a healed cluster answers each kind of request.
    func finish(_ world: World) {
        for topic in topics {
            insist("a conditional publish to \(topic.name)", world) { done in
                var put = IndexChecker.Put(key(topic))
                put.expected = topic.ledger.live(put.key).last ?? 0
                send(put, topic, world, done: done)
            }
            insist("a get from \(topic.name)", world) { get(key(topic), topic, world, done: $0) }
            insist("a list of \(topic.name)", world) { list(KeyPattern(), topic, world, done: $0) }
        }
    }

    /// Repeats a request through random nodes until it succeeds.
    private func insist(_ what: String, _ world: World, send: (@escaping () -> Void) -> Void) {
        var isDone = false
        for _ in 0..<5 where !isDone {
            session.disconnect(world)
            session.connect(world)
            send { isDone = true }
            _ = world.run(within: Simulation.recoveryTimeout / 5) { isDone }
        }
        world.checker.require(isDone, "index liveness", "\(what) does not succeed")
    }

    // MARK: Keys

    /// Chooses a key, and sometimes one that any client has just used, so that requests overlap.
    private func key(_ topic: IndexChecker) -> KeyPattern {
        if random.chance(perMille: 150), let recent = random.pick(Array(topic.puts.suffix(8))),
            recent.key.secret == nil
        {
            return recent.key
        }
        return KeyPattern(
            group: random.index(below: KeyPattern.groups),
            number: random.index(below: topic.topic.keysPerGroup)
        )
    }

    private func pattern(_ topic: IndexChecker) -> KeyPattern {
        var pattern = key(topic)
        if random.chance(perMille: 500) { pattern.group = nil } else { pattern.number = nil }
        return pattern
    }

    // MARK: Publishes

    private func putSome(_ topic: IndexChecker, _ world: World) {
        let allowsRollup = !topic.topic.isPlain(seed: world.settings.seed)
        // A publish without a condition need not wait for a new leader's index.
        let hasHeaders = random.chance(perMille: 600)
        for _ in 0..<random.draw(1...20) {
            var put = IndexChecker.Put(key(topic))
            if hasHeaders, random.chance(perMille: 600) {
                let live = topic.ledger.live(put.key)
                let isStale = random.chance(perMille: 250)
                put.expected = (isStale ? random.pick([0] + live.suffix(2)) : live.last) ?? 0
            }
            put.isRollup =
                hasHeaders && allowsRollup && put.key != .crowded && random.chance(perMille: 80)
            send(put, topic, world)
        }
    }

    private func putSecret(_ topic: IndexChecker, _ world: World) {
        // The topics share the write-ahead log, so the number must be unique among all of them.
        let number = topics.reduce(KeyPattern.firstSecret) { $0 + $1.puts.count }
        let key = KeyPattern(group: random.index(below: KeyPattern.groups), number: number)
        send(IndexChecker.Put(key), topic, world)
    }

    /// Adds many messages to one key, or rolls them up once there are enough.
    private func crowd(_ topic: IndexChecker, _ world: World) {
        var put = IndexChecker.Put(.crowded)
        guard topic.ledger.live(.crowded).count < 1_050 else {
            // Until then, these messages make the backlogs of the consumers large.
            guard world.now > 32_000_000_000 else { return }
            put.isRollup = !topic.topic.isPlain(seed: world.settings.seed)
            return send(put, topic, world)
        }
        let isGrowing =
            topic.topic == .events && topic.record.rolledUp[put.key.subject(in: .events)] == nil
        for _ in 0..<(isGrowing ? 370 : topic.topic == .versions ? 40 : 8) {
            session.publish(
                put.key.subject(in: topic.topic),
                Array("\(topic.add(put))".utf8),
                world
            )
        }
    }

    private func send(
        _ put: IndexChecker.Put,
        _ topic: IndexChecker,
        _ world: World,
        done: @escaping () -> Void = {}
    ) {
        let id = topic.add(put)
        let start = topic.ledger.index
        var headers = put.isRollup ? ["Nats-Rollup: sub"] : []
        if let last = put.expected {
            headers.append("Nats-Expected-Last-Subject-Sequence: \(last)")
        }
        let subject = put.key.subject(in: topic.topic)
        session.request(subject, Array("\(id)".utf8), headers: headers, world) { reply, world in
            topic.published(id, since: start, reply, world)
            if !reply.isRefusal { done() }
        }
    }

    // MARK: Lookups

    /// Asks the leader or any replica for the newest match, or for the next one after a sequence.
    private func get(
        _ pattern: KeyPattern,
        _ topic: IndexChecker,
        _ world: World,
        done: @escaping () -> Void = {}
    ) {
        let start = topic.ledger.index
        let subject = pattern.subject(in: topic.topic)
        let first = random.chance(perMille: 300) ? random.draw(1...topic.ledger.messages.end) : nil
        let json =
            first.map { #"{"seq":\#($0),"next_by_subj":"\#(subject)"}"# }
            ?? #"{"last_by_subj":"\#(subject)"}"#
        let isDirect =
            !topic.topic.isPlain(seed: world.settings.seed) && random.chance(perMille: 600)
        let endpoint = isDirect ? "DIRECT.GET" : "STREAM.MSG.GET"
        session.request("$JS.API.\(endpoint).\(topic.name)", Array(json.utf8), world) {
            reply,
            world in
            let isAbsent = reply.status == 404 || reply.number("err_code") == 10_037
            guard isAbsent || !reply.isRefusal else { return }
            let number = reply.header("Nats-Sequence").flatMap { Int($0) } ?? reply.number("seq")
            let sequence = isAbsent ? 0 : UInt64(number ?? .max)
            topic.found(sequence, for: pattern, from: first, since: start, world)
            done()
        }
    }

    private func list(
        _ pattern: KeyPattern,
        _ topic: IndexChecker,
        _ world: World,
        done: @escaping () -> Void = {}
    ) {
        let start = topic.ledger.index
        let json = #"{"subjects_filter":"\#(pattern.subject(in: topic.topic))"}"#
        session.request("$JS.API.STREAM.INFO.\(topic.name)", Array(json.utf8), world) {
            reply,
            world in
            guard !reply.isRefusal else { return }
            topic.listed(reply.payload, for: pattern, since: start, world)
            done()
        }
    }
}
