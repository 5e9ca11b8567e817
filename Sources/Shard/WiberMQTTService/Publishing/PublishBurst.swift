import WiberBase
import WiberCluster
import WiberFrontend
import WiberMQTT
import WiberReplica
import WiberShardContext

/// Delivers and stores consecutive messages of one client, in stages.
///
/// Retained copies are stored first, so that a new subscriber gets either that copy or the message
/// itself. A client has one burst at a time, so that a repeated write cannot follow later messages.
final class PublishBurst {
    /// The order of the stages.
    enum Order {
        /// Core subscribers get the messages while the queue and the topics store them.
        case routedAtOnce
        /// No subscriber gets a message that a topic or a fence refuses.
        case storedFirst
        /// The topics that capture the subject come last, and are given up if they are unavailable.
        ///
        /// Otherwise one such topic would keep a will from all subscribers, and its client from returning.
        case will
    }

    /// The things that happen to each message in one stage.
    private struct Stage: OptionSet {
        let rawValue: UInt8

        static let retain = Stage(rawValue: 1)
        static let route = Stage(rawValue: 2)
        static let capture = Stage(rawValue: 4)
        static let queue = Stage(rawValue: 8)
        /// Asks whether the queues would take a message, if they have refused one like it.
        static let check = Stage(rawValue: 16)
    }

    /// The time for which a will is repeated in a topic that captures it, which outlasts an election.
    private static let willPatience = Instant.Span.seconds(3)
    /// The headers of a message that only tests the limits of a topic, because its condition fails.
    private static let checkHeaders: [UInt8] = Array(
        "NATS/1.0\r\n\(Header.expectedSequence): \(UInt64.max)\r\n\r\n".utf8
    )

    private let messages: [IncomingMessage]
    private let order: Order
    private let lease: SessionLease
    private let space: MQTTSpace
    private let context: MQTTContext
    private let sender: RoutedClient?
    private let deadline: Instant
    private let completion: () -> Void

    /// The current stage, and the later ones.
    private var stages: ArraySlice<Stage>
    /// The next message of the current stage.
    private var position = 0
    /// The writes of the current stage, one for each topic.
    private var writes: [OrderedWrite] = []
    private var pendingCount = 0

    /// `completion` is called once each message is stored, has its failure, or follows one that
    /// ``IncomingMessage/stopsSender``.
    init(
        _ messages: [IncomingMessage],
        of lease: SessionLease,
        from sender: RoutedClient?,
        order: Order,
        completion: @escaping () -> Void
    ) {
        self.messages = messages
        self.order = order
        self.lease = lease
        self.sender = sender
        self.completion = completion
        (space, context) = (lease.space, lease.space.context)
        deadline = space.store.deadline
        stages =
            switch order {
            case .routedAtOnce: [.retain, [.route, .capture, .queue]]
            case .storedFirst: [.capture, .retain, .queue, .route]
            case .will: [.retain, [.route, .queue], .capture]
            }
        if order != .will, !space.refused.isEmpty { stages.insert(.check, at: stages.startIndex) }
    }

    /// Continues with the current stage.
    func start() {
        guard let stage = stages.first else { return completion() }
        // In a closed account, no topic captures a message here. A leader that does not know that yet
        // would still queue it, and the client would get an acknowledgement.
        let refusal = space.closedText
        while position < messages.count, !messages[position].stopsSender {
            let message = messages[position]
            position += 1
            guard message.failure == nil, let subject = message.subject else { continue }
            if let refusal {
                fail(message, MQTTError(.serverBusy, refusal))
            } else if stage == .check {
                check(message, on: subject)
            } else if stage == .retain {
                retain(message, on: subject)
            } else {
                deliver(message, on: subject, stage)
            }
            if message.stopsSender { break }
            if context.steps.isExhausted, position < messages.count {
                return context.steps.add(for: space.account) { self.start() }
            }
        }
        let started = writes
        (stages, position, writes, pendingCount) = (stages.dropFirst(), 0, [], started.count)
        guard !started.isEmpty else { return start() }
        for write in started {
            // A will does not wait for a topic of MQTT that was deleted, either.
            let isOptional = order == .will && (stage == .capture || write.topic == nil)
            let deadline = isOptional ? context.shard.now + Self.willPatience : deadline
            let isQueue: Bool = write.topic == space.store.group(of: .messages)
            write.run(lease.writer, until: deadline) { [self] message, outcome in
                if isQueue { noteQueued(message, outcome) }
                switch outcome {
                case .stored(let sequence, _):
                    if stage == .retain { message.headers.retainedSequence = sequence }
                case .conflict where stage == .check: break
                case .conflict:
                    fail(message, MQTTError(.implementationSpecific, "A condition has failed."))
                case .failed(let error) where isOptional && error.reason == .serverBusy:
                    fail(message, MQTTError(.serverUnavailable, error.text))
                case .failed(let error): fail(message, error)
                }
                return !message.stopsSender
            } then: { [self] in
                pendingCount -= 1
                if pendingCount == 0 { context.steps.add(for: space.account) { self.start() } }
            }
        }
    }

    private func check(_ message: IncomingMessage, on subject: [UInt8]) {
        guard message.isAnswered, !message.isStored,
            order == .storedFirst || space.refused.contains(subject)
        else { return }
        // With its ID, a message that the queues already have passes as a duplicate.
        let copy = MQTTStore.Message(
            subject: MQTTTopic.messages.prefix + subject,
            headers: Self.checkHeaders,
            payload: [],
            id: message.isUnique ? message.id : nil
        )
        add(copy, of: message, to: space.store.group(of: .messages))
    }

    private func noteQueued(_ message: IncomingMessage, _ outcome: OrderedWrite.Outcome) {
        guard let subject = message.subject else { return }
        if case .stored(_, let isWanted) = outcome {
            message.mayBeQueued = isWanted
            space.refused.remove(subject)
        } else if case .failed(let error) = outcome, error.reason == .quotaExceeded {
            space.refused.insert(subject, at: context.shard.now)
        }
    }

    private func retain(_ message: IncomingMessage, on subject: [UInt8]) {
        guard message.publish.isRetained else { return }
        // An empty message replaces the retained one, and then expires.
        let lifetime = message.publish.payload.isEmpty ? 1 : Self.lifetime(of: message)
        var copy = MQTTStore.Message(
            subject: MQTTTopic.retained.prefix + subject,
            headers: message.headers.block(timeToLive: lifetime),
            payload: message.publish.payload
        )
        // No later reading would make up for the loss of a will or a deletion.
        copy.isDeferrable =
            message.publish.qos == .atMostOnce && order != .will && !copy.payload.isEmpty
        // A leader of release 0.4 would store the time with the message.
        if order != .will, context.meta.level >= .release05 { copy.receivedAt = message.receivedAt }
        add(copy, of: message, to: space.store.group(of: .retained))
    }

    /// The time after which a stored copy expires, in seconds.
    private static func lifetime(of message: IncomingMessage) -> UInt64? {
        message.publish.properties.expiry.map { UInt64(max(1, $0)) }
    }

    private func deliver(_ message: IncomingMessage, on subject: [UInt8], _ stage: Stage) {
        guard !message.isStored else { return }
        let isQueued = message.publish.qos > .atMostOnce
        if isQueued { message.headers.storedTag = subject.withUnsafeBytes(space.storedTag) }
        var block = message.headers.block()
        context.shard.work.charge(bytes: 1_024 + 4 * block.count)
        let routes = stage.contains(.route) && !message.isRepetition
        // A message with QoS 0 is captured when it is routed, and nobody waits for that.
        let captures = isQueued ? stage.contains(.capture) : routes
        if routes || captures { route(message, block, toSubscribers: routes, toTopics: captures) }
        guard isQueued, stage.contains(.queue), message.failure == nil else { return }
        if let lifetime = Self.lifetime(of: message), space.setup.expiresMessages {
            block = message.headers.block(timeToLive: lifetime)
        }
        let copy = MQTTStore.Message(
            subject: MQTTTopic.messages.prefix + subject,
            headers: block,
            payload: message.publish.payload,
            id: message.isUnique ? message.id : nil,
            isPrivileged: order == .will
        )
        add(copy, of: message, to: space.store.group(of: .messages))
    }

    private func route(
        _ message: IncomingMessage,
        _ block: [UInt8],
        toSubscribers: Bool,
        toTopics: Bool
    ) {
        guard let clearance = message.clearance else { return }
        let unsupported = IncomingMessage.unsupportedFeature(of: message.publish.properties)
        func capture(_ task: TopicWrite) {
            guard toTopics else { return }
            switch task {
            case .refused(let text): fail(message, MQTTError(.implementationSpecific, text))
            case .store(let stored, let slot):
                if let unsupported { return fail(message, unsupported) }
                let (subject, headers) = (Array(stored.subject), stored.headers.map(Array.init))
                let id = message.chosenID ?? message.id
                add(message, subject, headers ?? block, id: id, to: context.groups[slot].id)
            }
        }
        let isHeard = context.routing.publish(
            clearance,
            headers: block,
            payload: message.publish.payload,
            from: sender,
            isRepetition: !toSubscribers,
            write: message.publish.qos > .atMostOnce || unsupported != nil ? capture : nil
        )
        guard toSubscribers, toTopics, message.isAnswered, message.failure == nil else { return }
        message.mayBeHeard = isHeard || message.publish.isRetained
        space.dropped.note(clearance.subject, isHeard: message.mayBeHeard)
    }

    private func add(
        _ message: IncomingMessage,
        _ subject: [UInt8],
        _ block: [UInt8],
        id: [UInt8]?,
        to topic: GroupID?
    ) {
        let copy = MQTTStore.Message(
            subject: subject,
            headers: block,
            payload: message.publish.payload,
            id: id
        )
        add(copy, of: message, to: topic)
    }

    private func add(_ copy: MQTTStore.Message, of message: IncomingMessage, to topic: GroupID?) {
        if let write = writes.last(where: { $0.topic == topic }) {
            return write.add(copy, of: message)
        }
        writes.append(OrderedWrite(to: topic))
        writes.last?.add(copy, of: message)
    }

    private func fail(_ message: IncomingMessage, _ error: MQTTError) {
        if !message.stopsSender { message.failure = error }
        guard !message.isAnswered, !message.stopsSender else { return }
        message.failure = nil
        context.counters.refusedPublishes += 1
        context.warn(
            message.publish.qos == .atMostOnce
                ? "MQTT message with QoS 0 not stored" : "MQTT will not stored",
            [("reason", error.text)]
        )
    }
}
