import WiberBase

/// The idle topics of the scenario `scale`, and a client that creates many consumers on two of them.
final class ScaleWorkload {
    /// The budget of an activity, which is small so that few topics already need several turns.
    static let turnWork = 256 << 10
    private static let topicCount = 256
    private static let consumerCount = 128
    private static let consumedTopics = ["t0", "t1"]

    private let session: NATSSession
    /// The number of consumers whose creation is confirmed, alternating between the topics.
    private var createdCount = 0
    /// When the last request was sent.
    private var sentAt: UInt64 = 0

    static func topics(replicas: Int) -> [TopicConfiguration] {
        (0..<topicCount).map { number in
            var topic = TopicConfiguration(name: ByteString("t\(number)"), replicas: replicas)
            if number == 1 { topic.stream.retentionPolicy = .interest }
            return topic
        }
    }

    init(in world: World) {
        session = NATSSession(name: "s", seed: world.random.next())
        watch(world)
    }

    private var isCreating: Bool { createdCount < Self.consumerCount * Self.consumedTopics.count }

    /// Connects again, and repeats a request that has got no answer.
    private func watch(_ world: World) {
        guard isCreating else { return session.disconnect(world) }
        if !session.isOpen { session.connect(world) }
        if session.isOpen, world.now - sentAt > 500_000_000 { createNext(world) }
        world.after(250_000_000) { [self] in watch($0) }
    }

    private func createNext(_ world: World) {
        let (number, topics) = (createdCount, Self.consumedTopics)
        let (topic, name) = (topics[number % topics.count], "c\(number / topics.count)")
        let settings =
            #""durable_name":"\#(name)","ack_policy":"explicit","#
            + #""filter_subject":"\#(topic).\#(name)""#
        let request = #"{"stream_name":"\#(topic)","config":{\#(settings)}}"#
        sentAt = world.now
        session.request("$JS.API.CONSUMER.CREATE.\(topic).\(name)", Array(request.utf8), world) {
            [unowned self] reply, world in
            let text = String(decoding: reply.payload, as: UTF8.self)
            guard number == createdCount, text.firstRange(of: "num_pending") != nil else { return }
            createdCount += 1
            if isCreating { createNext(world) }
        }
    }

    /// Ends all faults, and checks that the elections end, also after one more pause of a node.
    func finish(_ world: World) {
        FaultInjector(world: world).healAll()
        for machine in world.members {
            machine.downFaults = 0
            world.resume(machine.index)
            world.start(machine.index)
        }
        let checker = ScaleChecker(world: world)
        checker.checkTopicsAreCreated(Self.topicCount)
        let isCreated = world.run(within: ScaleChecker.timeout) { !isCreating }
        world.checker.require(isCreated, "elections end", "only \(createdCount) consumers exist")
        checker.checkElectionsEnd(topics: Self.topicCount)
        world.pause(0)
        _ = world.run(within: 1_500_000_000) { false }
        world.resume(0)
        checker.checkElectionsEnd(topics: Self.topicCount)
        for topic in Self.consumedTopics { checker.checkConsumers(Self.consumerCount, of: topic) }
    }
}
