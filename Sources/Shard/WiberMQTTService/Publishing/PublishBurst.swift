import WiberBase
import WiberFrontend
import WiberMQTT
import WiberReplica
import WiberShardContext

/// Delivers and stores consecutive messages of one client, and repeats the writes that fail.
///
/// Retained copies are stored first, so that a new subscriber gets either that copy or the message
/// itself. A client has one burst at a time, so that a repeated write cannot follow later messages.
final class PublishBurst {
    private let messages: [IncomingMessage]
    private let space: MQTTSpace
    private let context: MQTTContext
    private let sender: RoutedClient?
    private let deadline: Instant
    private let completion: () -> Void

    private var isRetaining: Bool
    /// The next message of the current round.
    private var position = 0
    /// The writes of this round without an outcome, and one more until all are started.
    private var pendingCount = 0
    private var mustRepeat = false

    /// `completion` is called once each message is stored, or has its failure.
    init(
        _ messages: [IncomingMessage],
        in space: MQTTSpace,
        from sender: RoutedClient?,
        completion: @escaping () -> Void
    ) {
        self.messages = messages
        self.space = space
        self.sender = sender
        self.completion = completion
        context = space.context
        deadline = space.store.deadline
        isRetaining = messages.contains(where: \.publish.isRetained)
    }

    /// Starts a round over all messages.
    func start() {
        (position, pendingCount, mustRepeat) = (0, 1, false)
        continueRound()
    }

    private func continueRound() {
        let queue = space.store.slot(of: isRetaining ? .retained : .messages)
        while position < messages.count {
            let message = messages[position]
            position += 1
            guard message.failure == nil, let subject = message.subject else { continue }
            if isRetaining {
                retain(message, on: subject, in: queue)
            } else {
                deliver(message, on: subject, through: queue)
            }
            if context.steps.isExhausted, position < messages.count {
                return context.steps.add(for: space.account) { self.continueRound() }
            }
        }
        finishWrite()
    }

    private func finishWrite() {
        pendingCount -= 1
        guard pendingCount == 0 else { return }
        if mustRepeat {
            // A retained copy that is repeated must not replace a later one.
            for message in messages.drop(while: { $0.isRetainedStored || !$0.publish.isRetained }) {
                message.isRetainedStored = false
            }
            context.steps.add(after: .milliseconds(50), for: space.account) { self.start() }
        } else if isRetaining {
            isRetaining = false
            context.steps.add(for: space.account) { self.start() }
        } else {
            context.steps.add(for: space.account, completion)
        }
    }

    private func retain(_ message: IncomingMessage, on subject: [UInt8], in slot: GroupSlot?) {
        guard message.publish.isRetained, !message.isRetainedStored else { return }
        // An empty message replaces the retained one, and then expires.
        let lifetime =
            message.publish.payload.isEmpty
            ? 1 : message.publish.properties.expiry.map { UInt64(max(1, $0)) }
        let block = message.headers.block(timeToLive: lifetime)
        write(message, MQTTTopic.retained.prefix + subject, block, id: nil, to: slot) { sequence in
            (message.isRetainedStored, message.headers.retainedSequence) = (true, sequence)
        }
    }

    private func deliver(_ message: IncomingMessage, on subject: [UInt8], through queue: GroupSlot?)
    {
        let isAcknowledged = message.publish.qos > .atMostOnce
        if isAcknowledged { message.headers.storedTag = subject.withUnsafeBytes(space.storedTag) }
        let block = message.headers.block()
        context.shard.work.charge(bytes: 1_024 + 4 * block.count)
        if !message.isRouted || isAcknowledged && !message.isCaptured {
            route(message, block, waitsForTopics: isAcknowledged)
        }
        if isAcknowledged, !message.isQueued, message.failure == nil {
            let id = message.isUnique ? message.id : nil
            write(message, MQTTTopic.messages.prefix + subject, block, id: id, to: queue) { _ in
                message.isQueued = true
            }
        }
    }

    /// Passes a message to the core subscribers once, and to the topics until they have it.
    private func route(_ message: IncomingMessage, _ block: [UInt8], waitsForTopics: Bool) {
        guard let clearance = message.clearance else { return }
        let (isRepetition, unsupported) = (message.isRouted, message.unsupportedFeature)
        (message.isRouted, message.isCaptured) = (true, true)
        func capture(_ task: TopicWrite) {
            switch task {
            case .refused(let text): fail(message, MQTTError(.implementationSpecific, text))
            case .store(let stored, let slot):
                if let unsupported { return fail(message, unsupported) }
                let (subject, headers) = (Array(stored.subject), stored.headers.map(Array.init))
                write(
                    message,
                    subject,
                    headers ?? block,
                    id: message.chosenID ?? message.id,
                    to: slot,
                    willRepeat: { message.isCaptured = false },
                    didStore: { _ in }
                )
            }
        }
        context.routing.publish(
            clearance,
            headers: block,
            payload: message.publish.payload,
            from: sender,
            isRepetition: isRepetition,
            write: waitsForTopics || unsupported != nil ? capture : nil
        )
    }

    private func write(
        _ message: IncomingMessage,
        _ subject: [UInt8],
        _ block: [UInt8],
        id: [UInt8]?,
        to slot: GroupSlot?,
        willRepeat: @escaping () -> Void = {},
        didStore: @escaping (UInt64) -> Void
    ) {
        pendingCount += 1
        space.store.write(subject, block, message.publish.payload, id: id, to: slot) {
            [self] result in
            switch result {
            case .success(let sequence): didStore(sequence)
            case .failure(.temporary) where context.shard.now < deadline:
                mustRepeat = true
                willRepeat()
            case .failure(.temporary(let error)), .failure(.permanent(let error)):
                fail(message, error)
            case .failure(.conflict):
                fail(
                    message,
                    MQTTError(.implementationSpecific, "The topic has refused the message.")
                )
            }
            finishWrite()
        }
    }

    private func fail(_ message: IncomingMessage, _ error: MQTTError) {
        // With QoS 0, nothing tells the client to send the message again.
        guard message.publish.qos == .atMostOnce else {
            message.failure = error
            return
        }
        context.counters.refusedPublishes += 1
        context.warn("MQTT message with QoS 0 not stored", [("reason", error.text)])
    }
}
