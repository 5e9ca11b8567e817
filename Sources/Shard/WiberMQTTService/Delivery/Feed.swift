import WiberBase
import WiberConsumer
import WiberFrontend
import WiberJetStream
import WiberMQTT
import WiberShardContext

/// Reads one consumer for one connection, with one pull request at a time.
///
/// The feed of a session's own consumer gets the messages in the order of the log, and without a
/// gap. Each request names the last message that has arrived, so the leader repeats any later ones.
/// Each request also has a new reply subject, so the messages of an earlier one are ignored.
final class Feed {
    private struct Pull {
        let listener: UInt64
        let attempt: FencedWriter.Attempt
        /// The messages and the bytes that may still come; no limit on bytes is the maximum.
        var left: (messages: Int, bytes: Int)
        var deadline: Instant
        /// The consumer sequence of the next delivery, once the leader has stated it.
        var expected: UInt64?
        var isServed = false
    }

    private static let bytesMax = 512 << 10
    private static let expiry = Instant.Span.seconds(60)
    /// The time in which the leader must confirm a request, or end an expired one.
    private static let timeout = Instant.Span.seconds(3)

    /// The shared subscription, or `nil` for the session's own consumer.
    let share: Subscription?
    /// The messages that the connection has taken, and not acknowledged yet.
    var heldCount = 0

    private let writer: FencedWriter
    private let inbox: ReplyInbox
    private let subject: [UInt8]
    private let ackPrefixLength: Int
    private let batchMax: Int
    private unowned let window: SendWindow
    private var reader: UInt64?
    private var pull: Pull?
    private var received = Sequence.zero
    /// Whether the next message is too large for a request with a limit on bytes.
    private var isNextLarge = false
    private var isPaused = false
    private var isStopped = false

    init(
        _ consumer: String,
        share: Subscription?,
        batchMax: Int,
        _ writer: FencedWriter,
        _ window: SendWindow
    ) {
        self.share = share
        self.batchMax = batchMax
        self.writer = writer
        inbox = writer.store.inbox
        self.window = window
        subject = Array(Endpoint.pull.subject(MQTTTopic.messages.name, consumer).utf8)
        ackPrefixLength =
            AckSubject.prefix(stream: MQTTTopic.messages.name, consumer: ByteString(consumer)).count
    }

    private var now: Instant { inbox.context.shard.now }

    /// Asks for more messages, unless a request is waiting.
    func requestMore() {
        // A member that has enough to do leaves the messages to the others.
        let batch = isNextLarge ? 1 : batchMax - (share == nil ? 0 : heldCount)
        guard pull == nil, !isPaused, !isStopped, batch > 0, isNextLarge || 2 * batch >= batchMax
        else { return }
        guard case .success(let attempt) = writer.attempt(in: writer.store.slot(of: .messages))
        else {
            stop()
            // A lease that is lost ends the connection by itself.
            return writer.failure == nil ? window.consumerWasDeleted() : ()
        }
        var request = PullRequest()
        (request.batch, request.expiry) = (UInt64(batch), Self.expiry.nanoseconds)
        request.bytesMax = isNextLarge ? 0 : UInt64(Self.bytesMax)
        if share == nil { request.resumeAfter = received }
        let listener = inbox.listen { [unowned self] in receive($0) }
        let deadline = (share == nil ? now : now + Self.expiry) + Self.timeout
        pull = Pull(
            listener: listener,
            attempt: attempt,
            left: (batch, isNextLarge ? .max : Self.bytesMax),
            deadline: deadline
        )
        (reader, isNextLarge) = (reader ?? listener, false)
        inbox.context.shard.work.charge(steps: 64)
        inbox.submit(subject, request.json, as: attempt, replyingTo: listener, reader: reader)
    }

    private func receive(_ message: NATSPublish) {
        guard var current = pull else { return }
        guard let ack = message.reply,
            let delivery = AckSubject.parse(.init(rebasing: ack.dropFirst(ackPrefixLength)))
        else {
            return receive(status: JetStreamReply(message))
        }
        guard share != nil || delivery.consumerSequence == current.expected else {
            return endPull(pausing: true)
        }
        received = max(received, delivery.sequence)
        (current.expected, current.isServed) = (delivery.consumerSequence &+ 1, true)
        current.left.messages -= 1
        current.left.bytes -=
            message.subject.count + ack.count + (message.headers?.count ?? 0)
            + message.payload.count
        pull = current
        window.add(message, delivery, ack: Array(ack), from: self)
        if current.left.messages == 0 || current.left.bytes <= 0 { endPull(pausing: false) }
    }

    private func receive(status reply: JetStreamReply) {
        switch reply.status?.kind {
        case .control:
            pull?.expected = reply.number(.lastDelivery).map { $0 &+ 1 }
            pull?.deadline = now + Self.expiry + Self.timeout
        case .fenced(let epoch):
            guard let refused = pull.take() else { return }
            inbox.stopListening(refused.listener)
            recover(from: refused.attempt, epoch: epoch)
        case .unavailable, .consumerDeleted:
            stop()
            window.consumerWasDeleted()
        case let kind:
            isNextLarge = kind == .messageTooLarge && pull?.isServed == false
            endPull(pausing: kind != .messageTooLarge && kind != .timeout)
        }
    }

    private func endPull(pausing: Bool) {
        if let ended = pull.take() { inbox.stopListening(ended.listener) }
        guard pausing else { return window.wake() }
        isPaused = true
        inbox.context.steps.add(after: .milliseconds(100), for: inbox.account, unpause)
    }

    /// Checks the lease, and asks again even if that fails, because the leader then refuses again.
    private func recover(from attempt: FencedWriter.Attempt, epoch: UInt64) {
        isPaused = true
        inbox.context.steps.add(for: inbox.account) { [self] in
            writer.recover(from: attempt, epoch: epoch, until: writer.store.deadline) { _ in
                self.unpause()
            }
        }
    }

    private func unpause() {
        isPaused = false
        if !isStopped { window.wake() }
    }

    /// Replaces a request that the leader has not answered in time.
    func sweep() { if pull?.deadline ?? .distantFuture <= now { endPull(pausing: false) } }

    func stop() {
        isStopped = true
        if let ended = pull.take() { inbox.stopListening(ended.listener) }
    }
}
