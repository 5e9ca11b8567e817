import WiberSim

/// The NATS clients of the consumers guide: a publisher and two workers.
///
/// A worker asks for one message, and keeps it until the story or the reader chooses its answer.
final class GuideWorkers {
    /// A worker's report on its message.
    enum Answer {
        case ack, terminate
        /// The delay is in milliseconds.
        case nak(delay: UInt64)
    }

    private final class Worker {
        let session: NATSSession
        /// The subject for the answer to its message.
        var ackSubject: String?
        /// The waiting pull request, and the true time at which it counts as lost.
        var pull: (subscription: Int, lostAt: UInt64)?

        init(_ session: NATSSession) { self.session = session }
    }

    /// How long a pull request waits, in nanoseconds.
    private static let pullExpiry: UInt64 = 2_000_000_000
    /// How often the clients reconnect and repeat lost requests, in nanoseconds.
    private static let retryInterval: UInt64 = 100_000_000
    private static let target = "\(Guide.topicName).\(ConsumerPicture.name)"

    private let world: World
    private let timeline: GuideTimeline
    private let publisher: NATSSession
    private let workers: [Worker]

    init(_ world: World, _ timeline: GuideTimeline, seed: UInt64) {
        self.world = world
        self.timeline = timeline
        publisher = NATSSession(name: "publisher", seed: seed)
        workers = timeline.picture.consumer.workers.indices.map {
            Worker(NATSSession(name: Self.name($0), seed: seed &* 3 &+ UInt64($0) &+ 1))
        }
    }

    static func name(_ index: Int) -> String { "w\(index + 1)" }

    var indices: Range<Int> { workers.indices }
    private var views: [ConsumerPicture.Worker] { timeline.picture.consumer.workers }

    func createConsumer() {
        let request = """
            {"stream_name":"\(Guide.topicName)","config":{"durable_name":"\(ConsumerPicture.name)",\
            "ack_policy":"explicit","ack_wait":\(ConsumerPicture.ackWait * 1_000_000_000),\
            "max_deliver":\(ConsumerPicture.deliveriesMax),\
            "metadata":{"wiber.key":"subject:2","wiber.dlq":"\(ConsumerPicture.deadLetterTopic)"}}}
            """
        publisher.connect(world)
        let subject = "$JS.API.CONSUMER.CREATE.\(Self.target)"
        publisher.request(subject, Array(request.utf8), world) { _, _ in }
    }

    /// Keeps the clients connected, and the idle workers asking, from now on.
    func start() {
        if !publisher.isOpen { publisher.connect(world) }
        for index in indices where views[index].isUp {
            if !workers[index].session.isOpen {
                workers[index].session.connect(world)
                workers[index].pull = nil
            }
            if world.now >= workers[index].pull?.lostAt ?? 0 { pull(index) }
        }
        world.after(Self.retryInterval) { [weak self] _ in self?.start() }
    }

    // MARK: Commands

    /// Publishes a message, with a delay in milliseconds unless that is 0.
    func publish(_ label: String, key: String, delay: UInt64 = 0) throws(GuideError) {
        guard publisher.isOpen else {
            throw GuideError("The publisher has no connection. Restart a node, and let time pass.")
        }
        let headers = delay > 0 ? ["Wiber-Delay: \(delay)ms"] : []
        let subject = "\(Guide.topicName).\(key)"
        publisher.request(subject, Array(label.utf8), headers: headers, world) {
            [weak self] reply, world in
            let error = #"{"error""#.utf8
            guard reply.status != nil || reply.payload.starts(with: error) else { return }
            let event = GuideEvent(.unknown, on: nil, "The publisher gets an error for \(label)")
            self?.timeline.add(event, at: world.now)
        }
    }

    func answer(_ answer: Answer, by index: Int) throws(GuideError) {
        guard let label = views[index].job, let subject = workers[index].ackSubject else {
            throw GuideError("\(Self.name(index)) has no message. Publish one first.")
        }
        let (body, text) =
            switch answer {
            case .ack: ("+ACK", "acknowledges \(label)")
            case .terminate: ("+TERM", "terminates \(label)")
            case .nak(0): ("-NAK", "returns \(label) with a nak")
            case .nak(let delay):
                (#"-NAK {"delay":\#(delay * 1_000_000)}"#, "returns \(label) for \(delay) ms")
            }
        workers[index].session.publish(subject, Array(body.utf8), world)
        note(.answered, index, ConsumerPicture.Worker(), label, text)
        pull(index)
    }

    func crash(_ index: Int) {
        guard views[index].isUp else { return }
        workers[index].session.disconnect(world)
        note(.workerCrashed, index, ConsumerPicture.Worker(isUp: false), nil, "crashes")
    }

    func restart(_ index: Int) {
        guard !views[index].isUp else { return }
        note(.workerStarted, index, ConsumerPicture.Worker(), nil, "restarts")
    }

    // MARK: Pulling

    private func pull(_ index: Int) {
        guard views[index].job == nil else { return }
        endPull(index)
        let session = workers[index].session
        let inbox = session.newSubject()
        let subscription = session.subscribe(inbox, world) { [weak self] message, _ in
            self?.receive(message, by: index)
        }
        workers[index].pull = (subscription, world.now + Self.pullExpiry + Self.retryInterval)
        let request = Array(#"{"batch":1,"expires":\#(Self.pullExpiry)}"#.utf8)
        session.publish("$JS.API.CONSUMER.MSG.NEXT.\(Self.target)", request, reply: inbox, world)
    }

    private func endPull(_ index: Int) {
        guard let pull = workers[index].pull else { return }
        workers[index].session.unsubscribe(pull.subscription, world)
        workers[index].pull = nil
    }

    private func receive(_ message: NATSSession.Message, by index: Int) {
        endPull(index)
        // An ack subject ends with the number of deliveries and four more numbers.
        guard message.status == nil, let subject = message.reply,
            let attempt = subject.split(separator: ".").dropLast(4).last.flatMap({ UInt64($0) })
        else { return }
        workers[index].ackSubject = subject
        let label = String(decoding: message.payload, as: UTF8.self)
        let view = ConsumerPicture.Worker(job: label, attempt: attempt)
        let text = attempt == 1 ? "receives \(label)" : "receives \(label), attempt \(attempt)"
        note(attempt == 1 ? .delivered : .redelivered, index, view, label, text)
    }

    private func note(
        _ kind: GuideEvent.Kind,
        _ index: Int,
        _ view: ConsumerPicture.Worker,
        _ label: String?,
        _ text: String
    ) {
        timeline.picture.consumer.workers[index] = view
        timeline.add(to: .consumer, at: world.now, timeline.picture.consumer.write)
        var event = GuideEvent(kind, on: nil, "\(Self.name(index)) \(text)")
        event.worker = index
        event.labels = label.map { [$0] } ?? []
        timeline.add(event, at: world.now)
    }
}
