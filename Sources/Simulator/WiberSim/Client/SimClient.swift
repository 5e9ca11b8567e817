import WiberAuth
import WiberBase

/// A simulated client of the text protocol.
///
/// It publishes, retries, reads history and subscribes, and reconnects to another node when its
/// connection fails.
final class SimClient {
    /// A request that is waiting for its reply.
    enum Request {
        case publish(Publish)
        case history(HistoryRequest)
        case subscribe(String)
        case other
    }

    /// A `HISTORY` request, and the state of the topic when it was sent.
    struct HistoryRequest {
        var topic: String
        var from: UInt64
        /// The highest acknowledged sequence.
        ///
        /// The reply must reach at least this far.
        var acknowledged: UInt64
        /// The number of committed entries.
        var applied: Int
    }

    /// A subscribed topic, and the next sequence that the client expects.
    struct Subscription {
        var topic: String
        var next: UInt64?
    }

    let name: String
    var random: RandomSource
    /// Increases with each connection.
    var epoch = 0
    var link: Link?
    var pending = RingBuffer<Request>()
    var subscriptions: [Subscription] = []
    /// When the client last got a reply, or began to wait for one, in nanoseconds of true time.
    var waitingSince: UInt64 = 0
    /// Whether the client has stopped sending new requests.
    var isIdle = false
    /// The topics that have stored a message from this client.
    private(set) var stored: Set<String> = []
    /// Whether the client uses the NATS protocol.
    ///
    /// Such a client only publishes.
    var speaksNATS = false
    /// NATS only: the number of publishes on this connection before the oldest pending one.
    var answeredFromFirst = 0
    /// NATS only: the number of the publish that the next lines answer.
    var answering: Int?
    /// The subscription of a client that only reads in event-time order.
    var ordered: OrderedSubscription?
    /// Receives all input instead of this client, which then only provides the connection.
    weak var session: NATSSession?
    /// Like ``session``, for a text client of an account.
    weak var tenant: TextTenant?
    /// Like ``session``, for an MQTT client.
    weak var device: Device?
    /// Like ``session``, for a client of the application port.
    weak var app: AppConnection?
    /// The client's account; `nil` for the global one.
    var team: Team?
    /// Whether the client only sends.
    var ignoresReplies = false
    /// The input after the last line feed, which ``IsolationChecker`` has yet to scan.
    var unscanned: [UInt8] = []
    private var rest: [UInt8] = []
    private var published = 0
    /// The last sequence that each topic acknowledged on this connection.
    private var lastStored: [String: UInt64] = [:]

    init(name: String, seed: UInt64) {
        self.name = name
        random = RandomSource(seed: seed)
    }

    // MARK: Sending

    /// Performs a random action, and schedules the next one.
    func live(_ world: World) {
        if !isIdle { act(world) }
        let pause = world.settings.workload.pause
        world.after(random.draw(pause)) { [self] world in live(world) }
    }

    private func act(_ world: World) {
        guard link != nil else { return reconnect(world) }
        if !pending.isEmpty, world.now - waitingSince > 12_000_000_000 {
            return disconnect(world)
        }
        guard pending.count < 200 || speaksNATS && unansweredInNATS < 200 else { return }
        guard !speaksNATS else { return publishInNATS(world) }
        switch random.draw(0...99) {
        case 0...64: publishSome(world)
        case 65...79: readHistory(world)
        case 80...87: subscribe(world)
        case 88...93: retry(world)
        case 94...97: ask("STATS\r\n", .other, world)
        default: disconnect(world)
        }
    }

    /// A name for the current connection that is unique among all clients.
    var connection: String { "\(name)/\(epoch)" }

    func reconnect(_ world: World) {
        let members = world.members
        guard !members.isEmpty else { return }
        connect(world, to: members[random.index(below: members.count)].index)
    }

    func connect(_ world: World, to machineIndex: Int) {
        epoch += 1
        (rest, unscanned) = ([], [])
        lastStored = [:]
        link = world.network.connect(
            self,
            to: machineIndex,
            port: device != nil ? .mqtt : app != nil ? .application : .standard
        )
        if speaksNATS { sendNATSHandshake(world) }
    }

    func disconnect(_ world: World) {
        if let link { world.network.close(link) }
        lostConnection(world)
    }

    /// Treats the outcome of all pending publishes as unknown.
    func lostConnection(_ world: World) {
        link = nil
        epoch += 1
        subscriptions = []
        device?.lostConnection(world)
        while let request = pending.popFirst() {
            if case .publish(let publish) = request { world.history.unknown(publish) }
        }
    }

    private func publishSome(_ world: World) {
        let topic = random.pick(world.settings.topics) ?? "news"
        guard !isPausing(topic, world) else { return }
        var lines = ""
        for _ in 0..<random.draw(1...world.settings.workload.burst) {
            let publish = newPublish(topic, world)
            noteSent(publish, world)
            add(.publish(publish), world)
            lines += publish.line
        }
        send(lines, world)
    }

    /// As long as the longest padding.
    private static let dots = String(repeating: ".", count: 4_096)

    func newPublish(_ topic: String, _ world: World) -> Publish {
        published += 1
        let padding = Int(random.draw(0...world.settings.workload.padding))
        let text = "\(name)-\(published)" + Substring(Self.dots.utf8.prefix(padding))
        let hasID = topic == "ids" || topic == "short" && random.chance(perMille: 300)
        let id = hasID ? "\(name)/\(published)" : nil
        let subject = topic == "keys" ? "keys.\(drawKey(world))" : nil
        let publish = Publish(topic: topic, text: text, id: id, subject: subject)
        publish.createdAt = world.now
        publish.eventTime = eventTime(for: topic, world)
        return publish
    }

    /// Chooses the number of a subject of `keys`.
    ///
    /// In the scenario `relocations`, each subject is about four times as rare as the one before.
    private func drawKey(_ world: World) -> UInt64 {
        let last = Settings.subjects - 1
        guard world.settings.scenario == .relocations else { return random.draw(0...last) }
        var number: UInt64 = 0
        while number < last, random.chance(perMille: 250) { number += 1 }
        return number
    }

    func publish(_ publish: Publish, _ world: World) {
        noteSent(publish, world)
        ask(publish.line, .publish(publish), world)
    }

    /// Resends a publish whose outcome is unknown.
    private func retry(_ world: World) {
        guard let publish = world.history.retries.popLast() else { return }
        self.publish(publish, world)
    }

    private func readHistory(_ world: World) {
        let topic = random.pick(world.settings.topics) ?? "news"
        let known = world.history.acknowledged(topic)
        var request = HistoryRequest(
            topic: topic,
            from: 1,
            acknowledged: known,
            applied: world.history.applied
        )
        var line = "HISTORY \(topic)"
        if random.chance(perMille: 700) {
            request.from = max(1, known - min(known, random.draw(0...30)))
            line += " \(request.from)"
        }
        ask(line + "\r\n", .history(request), world)
    }

    private func subscribe(_ world: World) {
        guard subscriptions.count < 2, let topic = random.pick(world.settings.topics),
            !subscriptions.contains(where: { $0.topic == topic })
        else { return }
        let from = random.chance(perMille: 500) ? " 1" : ""
        subscriptions.append(Subscription(topic: topic, next: nil))
        ask("SUB \(topic)\(from)\r\n", .subscribe(topic), world)
    }

    private func ask(_ line: String, _ request: Request, _ world: World) {
        add(request, world)
        send(line, world)
    }

    func add(_ request: Request, _ world: World) {
        if pending.isEmpty { waitingSince = world.now }
        pending.append(request)
    }

    func send(_ text: String, _ world: World) {
        guard let link, !link.isClosed[0] else { return }
        world.network.send(.bytes(Array(text.utf8)), on: link, from: 0)
    }

    // MARK: Receiving

    func receive(_ bytes: [UInt8], _ world: World) {
        if world.sharing != nil { world.checker.isolation.received(bytes, by: self, world) }
        guard !ignoresReplies else { return }
        if let session { return session.receive(bytes, world) }
        if let tenant { return tenant.receive(bytes, world) }
        if let device { return device.receive(bytes, world) }
        if let app { return app.receive(bytes, world) }
        rest += bytes
        var start = 0
        while let end = rest[start...].position(of: UInt8(ascii: "\n")) {
            let line = rest[start..<max(start, end - 1)]
            start = end + 1
            handleLine(line, world)
            if rest.isEmpty { return }  // The client has disconnected.
        }
        rest.removeFirst(start)
    }

    private func handleLine(_ line: ArraySlice<UInt8>, _ world: World) {
        if line.starts(with: "INFO ".utf8) { return }
        if speaksNATS { return handleNATSLine(line, world) }
        if ordered != nil { return handleOrderedLine(line, world) }
        if line.starts(with: "MSG ".utf8) { return message(line, world) }
        guard let request = nextRequest(line, world) else { return }
        switch request {
        case .publish(let publish): answered(publish, line, world)
        case .history(let request): history(request, line, world)
        case .subscribe(let topic):
            if !line.starts(with: "OK".utf8) { subscriptions.removeAll { $0.topic == topic } }
        case .other: break
        }
    }

    /// Removes and returns the request that a reply answers.
    private func nextRequest(_ line: ArraySlice<UInt8>, _ world: World) -> Request? {
        guard let request = pending.popFirst() else { return replyToNothing(line, world) }
        noteReply(line, world)
        return request
    }

    func replyToNothing(_ line: ArraySlice<UInt8>, _ world: World) -> Request? {
        let text = String(decoding: line, as: UTF8.self)
        world.checker.require(false, "reply", "\(name) got a reply without a request: \(text)")
        return nil
    }

    func noteReply(_ line: ArraySlice<UInt8>, _ world: World) {
        waitingSince = world.now
        world.statistics.operations += 1
        world.trace.note(
            .reply,
            0,
            UInt64(line.count),
            UInt64(world.statistics.operations),
            world.now
        )
    }

    /// The reply to a publish.
    enum Answer {
        case stored(UInt64, isDuplicate: Bool)
        case unknown
        case refused
    }

    private func answered(_ publish: Publish, _ line: ArraySlice<UInt8>, _ world: World) {
        var rest = line
        let (first, second) = (rest.takeWord(), rest.takeWord())
        if first == "OK", let sequence = UInt64(second) {
            answered(publish, .stored(sequence, isDuplicate: !rest.isEmpty), world)
        } else {
            let isUnknown = first == "ERR" && second == "UNKNOWN"
            answered(publish, isUnknown ? .unknown : .refused, world)
        }
    }

    func answered(_ publish: Publish, _ answer: Answer, _ world: World) {
        var problem: String?
        switch answer {
        case .stored(let sequence, let isDuplicate):
            problem = world.history.stored(publish, at: sequence, isDuplicate: isDuplicate)
            stored.insert(publish.topic)
            if let server = server(world), publish.sentAt == 0 {
                world.checker.causality.acknowledged(sequence, of: publish.topic, by: server)
            }
            if !isDuplicate, publish.sentAt == 0 {  // An idle topic restarts at sequence 1.
                let last = lastStored[publish.topic] ?? 0
                if sequence <= last {
                    problem = "\(name) got \(sequence) of \(publish.topic) after \(last)"
                }
                lastStored[publish.topic] = sequence
            }
        case .unknown: world.history.unknown(publish)
        case .refused:
            problem = world.history.refused(publish)
            if publish.isRepeatable { world.history.unknown(publish) }
        }
        world.checker.require(problem == nil, "publish", problem ?? "")
    }

    /// Checks that the reply has every message that was acknowledged before the request, unchanged.
    private func history(
        _ request: HistoryRequest,
        _ line: ArraySlice<UInt8>,
        _ world: World
    ) {
        let topic = request.topic
        guard line.starts(with: "OK {".utf8) else {
            return world.checker.require(
                !line.starts(with: "ERR NO_TOPIC".utf8) || request.acknowledged == 0,
                "stale read",
                "\(name) was told that \(topic) does not exist, but it had acknowledged"
                    + " \(request.acknowledged)"
            )
        }
        var last: UInt64 = 0
        // The reply may skip messages that retention deleted during the read.
        let first = world.history.topics[topic]?.first ?? 0
        HistoryLine.forEachMessage(in: line) { sequence, data in
            check(topic, sequence, data, "history", world)
            world.checker.require(
                last == 0
                    || sequence > last
                        && world.history.areDeleted(topic, max(last + 1, first), before: sequence),
                "history",
                "\(name) read \(sequence) of \(topic) after \(last)"
            )
            world.checker.require(
                world.history.removal(of: sequence, topic) ?? .max > request.applied,
                "removed",
                "\(name) read \(sequence) of \(topic), which had been removed before it asked"
            )
            last = sequence
        }
        world.checker.require(
            world.history.areDeleted(
                topic,
                max(last + 1, request.from),
                before: request.acknowledged + 1
            ),
            "stale read",
            "\(name) read \(topic) up to \(last), but \(request.acknowledged) had been acknowledged before"
        )
    }

    /// Checks that a received message equals the committed message at its sequence.
    private func check(
        _ topic: String,
        _ sequence: UInt64,
        _ data: ArraySlice<UInt8>,
        _ check: String,
        _ world: World
    ) {
        let stored = world.history.topics[topic]?.texts[sequence]
        world.checker.require(
            data.withUnsafeBytes { stored?.isSame(as: $0) ?? false },
            check,
            "\(name) got \(String(decoding: data, as: UTF8.self)) at \(sequence) of \(topic), where"
                + " \(stored.map { String(decoding: $0, as: UTF8.self) } ?? "nothing") is stored"
        )
    }

    private func message(_ line: ArraySlice<UInt8>, _ world: World) {
        var rest = line.dropFirst("MSG ".utf8.count)
        let topic = rest.takeWord()
        guard let sequence = UInt64(rest.takeWord()),
            let timeEnd = rest.position(of: UInt8(ascii: " "))
        else {
            let text = String(decoding: line, as: UTF8.self)
            return world.checker.require(false, "subscription", "\(name) got \(text)")
        }
        check(topic, sequence, rest[(timeEnd + 1)...], "subscription", world)
        guard let position = subscriptions.firstIndex(where: { $0.topic == topic }) else { return }
        // The subscription may skip deleted messages.
        let next = subscriptions[position].next
        let isNext = next.map {
            sequence >= $0 && world.history.areDeleted(topic, $0, before: sequence)
        }
        world.checker.require(
            isNext ?? true,
            "subscription",
            "\(name) got \(sequence) of \(topic) where \(next ?? 0) was expected"
        )
        subscriptions[position].next = sequence + 1
    }
}
