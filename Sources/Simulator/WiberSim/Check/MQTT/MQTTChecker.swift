import WiberBase

/// Checks what the devices of the scenario `mqtt` receive, and what their writes leave in the topics
/// (docs/design/protocols.md#mqtt-deliveries, docs/design/protocols.md#wills,
/// docs/design/protocols.md#fenced-sessions).
///
/// A payload starts with the name of its publisher, and with the message's position in ``messages``.
final class MQTTChecker {
    /// The first level of a topic name, whose second level is the publisher.
    enum Channel: String {
        /// A topic captures these.
        case readings
        case alarms, commands
        /// These have a shared subscription.
        case jobs
        /// These are retained, and `status` also has the wills.
        case state, status

        var isRetained: Bool { self == .state || self == .status }
        var filter: String { (self == .jobs ? "$share/workers/" : "") + rawValue + "/+" }
    }

    /// A publish or a will.
    final class Message {
        /// Higher for each later message of any device.
        let number: Int
        let publisher: String
        let channel: Channel
        let qos: UInt8
        let text: String
        var isWill = false
        /// The highest number that may precede the message; for a will, the last of its connection.
        var latestBefore: Int
        /// Whether the publish is acknowledged, or the will's connection was accepted.
        var isAccepted = false
        /// Whether an HTTP response has promised that the message is not stored.
        var isRefused = false
        /// Whether the subscribers must get the message, which is not so if it may have been lost.
        var isRequired = true
        /// The devices that got it, and the topics that have committed it.
        var holders: Set<String> = []
        /// Whether a device got it for a new subscription, with the retain flag.
        var wasSentAsRetained = false
        /// The machines that have delivered it as a core message, by the name of the device.
        var coreSenders: [String: Set<Int?>] = [:]
        /// The devices that had a confirmed end of their subscription before it was sent.
        var barred: Set<String> = []
        /// The earlier message of another device, whose topic name this one has.
        var replaced: Message?
        /// Whether a message that replaces this one is acknowledged.
        var isOutdated = false

        init(_ number: Int, of publisher: String, on channel: Channel, qos: UInt8, padding: Int) {
            self.number = number
            self.publisher = publisher
            self.channel = channel
            self.qos = qos
            latestBefore = number
            text = "\(publisher) \(number) " + String(repeating: ".", count: padding)
        }

        var topic: String { replaced?.topic ?? "\(channel.rawValue)/\(publisher)" }
        var label: String { "\(isWill ? "will" : "message") \(number) on \(topic)" }
    }

    private final class Session {
        let name: String
        /// Whether each subscription is confirmed to exist or to be gone; none while that is unknown.
        var subscriptions: [Channel: Bool] = [:]
        /// The messages that were sent during a confirmed subscription, and have not arrived.
        var owed: [Message] = []
        /// The number of the newest message that has arrived from each publisher.
        var newest: [String: Int] = [:]
        /// The retained messages that have arrived, by their topic name.
        var retained: [String: Message] = [:]
        /// The will of the open connection.
        var will: Message?
        var hasConnected = false

        init(_ name: String) { self.name = name }
    }

    static let queue = "$MQTT_msgs"
    static let retained = "$MQTT_rmsgs"
    private static let sessions = "$MQTT_sessions"
    static let topics = [queue, retained, sessions, Channel.readings.rawValue]

    private var messages: [Message] = []
    private var sessions: [Session] = []
    /// The jobs that were sent while the first device was in the shared subscription.
    private var jobs: [Message] = []
    /// The number of each publisher's newest acknowledged message in each topic, by both names.
    private var acknowledged: [[String]: Int] = [:]
    /// The last message that was committed on each retained topic name.
    private var lastRetained: [String: Message] = [:]

    /// The topic that captures the channel `readings`.
    static func capturing(replicas: Int) -> TopicConfiguration {
        var topic = TopicConfiguration(
            name: ByteString(Channel.readings.rawValue),
            replicas: replicas
        )
        (topic.subjects, topic.dedupKey) = (["readings.*"], .id)
        topic.dedupWindow = 3_600_000_000_000
        return topic
    }

    private func session(of device: Device) -> Session {
        if let known = sessions.first(where: { $0.name == device.name }) { return known }
        sessions.append(Session(device.name))
        return sessions[sessions.count - 1]
    }

    private func message(with payload: some Collection<UInt8>) -> Message? {
        let digits = payload.split(separator: UInt8(ascii: " "), maxSplits: 2).dropFirst().first
        guard let number = digits.flatMap({ Int(String(decoding: $0, as: UTF8.self)) }),
            messages.indices.contains(number), messages[number].text.utf8.elementsEqual(payload)
        else { return nil }
        return messages[number]
    }

    // MARK: Connections and subscriptions

    /// Returns the will for a new connection.
    func willConnect(_ device: Device) -> Message {
        let will = add(Message(messages.count, of: device.name, on: .status, qos: 1, padding: 0))
        (will.isWill, will.latestBefore) = (true, .max)
        session(of: device).will = will
        return will
    }

    func didConnect(_ device: Device, will: Message, isSessionPresent: Bool, _ world: World) {
        let session = session(of: device)
        world.statistics.mqtt.connections += 1
        world.checker.require(
            device.profile.isPersistent
                ? isSessionPresent || !session.hasConnected : !isSessionPresent,
            "MQTT sessions",
            "the session of \(device.name) is \(isSessionPresent ? "not clean" : "lost")"
        )
        (will.isAccepted, session.hasConnected) = (true, true)
    }

    func didDisconnect(_ device: Device, will: Message) {
        let session = session(of: device)
        (session.will, will.latestBefore) = (nil, messages.count - 1)
        if !will.isAccepted { will.isRequired = false }
        guard !device.profile.isPersistent else { return }
        (session.subscriptions, session.owed) = ([:], [])
        for message in messages[will.number...] where message.publisher == device.name {
            if !message.isAccepted { message.isRequired = false }
        }
    }

    func isSubscribed(_ device: Device, to channel: Channel) -> Bool {
        session(of: device).subscriptions[channel] == true
    }

    func willChange(_ channel: Channel, of device: Device, isSubscribing: Bool) {
        let session = session(of: device)
        session.subscriptions[channel] = nil
        session.owed.removeAll { $0.channel == channel }
        guard isSubscribing else { return }
        for message in messages where message.channel == channel {
            message.barred.remove(device.name)
        }
    }

    func didChange(_ channel: Channel, of device: Device, isSubscribing: Bool) {
        session(of: device).subscriptions[channel] = isSubscribing
    }

    // MARK: Publishes

    func willPublish(_ device: Device, on channel: Channel, padding: Int) -> Message {
        add(
            Message(
                messages.count,
                of: device.name,
                on: channel,
                qos: device.profile.qos,
                padding: padding
            )
        )
    }

    /// Returns a retained message with QoS 0, which no device is owed.
    func willReport(_ device: Device) -> Message {
        let message = Message(messages.count, of: device.name, on: .state, qos: 0, padding: 0)
        message.isRequired = false
        return add(message)
    }

    /// Returns a reading for an HTTP client, which a device gets at most once from each node.
    func willPost() -> Message {
        // The client never repeats a request, so the rules of QoS 2 apply to its topic.
        let message = Message(messages.count, of: AppSensor.name, on: .readings, qos: 2, padding: 0)
        message.isRequired = false
        return add(message)
    }

    /// Checks the response to a reading; the status 504 leaves its outcome open.
    func posted(_ message: Message, status: Int, _ world: World) {
        guard status != 504 else { return }
        message.isRefused = status != 200
        world.checker.require(
            message.holders.contains(Channel.readings.rawValue) != message.isRefused,
            "log and clients",
            "the log contradicts the status \(status) for \(message.label)"
        )
    }

    private func add(_ message: Message) -> Message {
        messages.append(message)
        for session in sessions {
            guard let isSubscribed = session.subscriptions[message.channel] else { continue }
            if !isSubscribed {
                message.barred.insert(session.name)
            } else if message.channel != .jobs {
                session.owed.append(message)
            } else if session.name == "d1" {
                jobs.append(message)
            }
        }
        return message
    }

    func acknowledged(_ message: Message, _ world: World) {
        world.statistics.mqtt.publishes += 1
        message.isAccepted = true
        message.replaced?.isOutdated = true
        var topics = [Self.queue] + (message.channel.isRetained ? [Self.retained] : [])
        if message.channel == .readings { topics.append(Channel.readings.rawValue) }
        for topic in topics {
            world.checker.require(
                message.holders.contains(topic),
                "MQTT deliveries",
                "\(message.label) is acknowledged, but \(topic) has not committed it"
            )
            acknowledged[[topic, message.publisher]] = message.number
        }
    }

    /// Checks an entry of one of ``topics``, when the first node applies it.
    func committed(_ chunk: Chunk, in topic: String, _ world: World) {
        let record = world.history.topic(topic)
        record.released = []  // A removal needs no request here.
        let problem = world.history.counted(topic, chunk, limit: nil)
        world.checker.require(problem == nil, "statistics", problem ?? "")
        chunk.forEachMessage { stored in
            record.texts[stored.sequence.rawValue] = Array(stored.body.payload)
            if topic != Self.sessions { committed(stored.body.payload, in: topic, world) }
            return true
        }
    }

    private func committed(_ payload: UnsafeRawBufferPointer, in topic: String, _ world: World) {
        guard let message = message(with: payload) else {
            return world.checker.require(
                false,
                "log and clients",
                "\(topic) has a message that nobody sent"
            )
        }
        world.checker.require(
            !message.isRefused,
            "refused request",
            "\(topic) stores \(message.label) after a refusal"
        )
        // A CONNECT that its device has given up on can still take the session, and leave its will.
        let newest = acknowledged[[topic, message.publisher]] ?? -1
        world.checker.require(
            message.latestBefore >= newest || message.isWill && !message.isAccepted,
            "fenced sessions",
            "\(topic) stores \(message.label) after message \(newest) was acknowledged"
        )
        world.checker.require(
            !message.isOutdated,
            "retained messages",
            "\(topic) stores \(message.label) after a later value was acknowledged"
        )
        let isNew = message.holders.insert(topic).inserted
        world.checker.require(
            isNew || topic == Self.retained || message.qos < 2 && !message.isWill,
            "exactly once",
            "\(topic) stores \(message.label) twice"
        )
        if topic == Self.retained { lastRetained[message.topic] = message }
    }

    // MARK: Deliveries

    /// Checks a message that a device passes to its application.
    func received(
        _ payload: [UInt8],
        isRetained: Bool,
        by device: Device,
        from node: Int?,
        _ world: World
    ) {
        let (session, name) = (session(of: device), device.name)
        guard let message = message(with: payload) else {
            return world.checker.require(
                false,
                "MQTT deliveries",
                "\(name) got a message that nobody sent"
            )
        }
        if message.channel.isRetained { session.retained[message.topic] = message }
        if isRetained { message.wasSentAsRetained = true }
        guard !isRetained else { return }
        world.statistics.deliveries += 1
        var mayRepeat = message.qos < 2
        if message.publisher == AppSensor.name {
            world.statistics.mqtt.deliveriesFromHTTP += 1
            // A device that moves can reach another node before that node's copy does.
            mayRepeat = message.coreSenders[name, default: []].insert(node).inserted
        }
        world.checker.require(
            !message.barred.contains(name),
            "MQTT subscriptions",
            "\(name) got \(message.label), which was sent after its UNSUBACK"
        )
        let isNew = message.holders.insert(name).inserted
        guard message.channel != .jobs else { return jobs.removeAll { $0 === message } }
        world.checker.require(
            isNew || mayRepeat,
            "exactly once",
            "\(name) got \(message.label) twice"
        )
        if isNew { checkOrder(of: message, in: session, world) }
        session.owed.removeAll { $0 === message || !$0.isRequired }
    }

    private func checkOrder(of message: Message, in session: Session, _ world: World) {
        let newest = session.newest[message.publisher] ?? -1
        guard !message.isWill else {
            world.statistics.mqtt.wills += 1
            return world.checker.require(
                !message.isAccepted || newest <= message.latestBefore,
                "wills",
                "\(session.name) got \(message.label) after message \(newest) of a later connection"
            )
        }
        session.newest[message.publisher] = max(newest, message.number)
        let skipped = session.owed.first {
            $0.publisher == message.publisher && $0.number < message.number && $0.isRequired
                && !$0.isWill
        }
        world.checker.require(
            skipped == nil,
            "MQTT deliveries",
            "\(session.name) got \(message.label), but not the earlier \(skipped?.label ?? "")"
        )
    }

    // MARK: The end of a run

    /// Describes a message that a device must still get, if there is one.
    var missingDelivery: String? {
        let open = sessions.compactMap(\.will)
        for session in sessions {
            let missing = session.owed.first { owed in
                owed.isRequired && !open.contains { $0 === owed }
            }
            if let missing { return "\(session.name) has not got \(missing.label)" }
        }
        return jobs.first(where: \.isRequired).map { "no member of the group has got \($0.label)" }
    }

    /// Describes a retained message that a new subscriber lacks, or a connected device that seems gone.
    func wrongRetained(at device: Device) -> String? {
        for (topic, message) in lastRetained.sorted(by: { $0.key < $1.key }) {
            guard session(of: device).retained[topic] === message else {
                return "a new subscriber has not got the retained \(message.label)"
            }
            if message.isWill {
                return "\(message.label) stays retained, although its device is back"
            }
        }
        return nil
    }
}
