import WiberBase
import WiberConsumer
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext
import WiberSubject

/// Follows the push consumer that an external origin has created for a copy
/// (docs/design/copies.md#external-origins).
///
/// A reply to flow control waits until the log has the messages before its request. For a durable
/// consumer, the reply acknowledges them, and so waits for their commit.
final class ConsumerFeed {
    private let channel: OriginChannel
    private let intake: CopyIntake
    private let target: CopyTarget
    private let consumer: SourcingResponse
    /// The end of the stream before the consumer was created; zero if it is unknown.
    private let knownEnd: Sequence
    /// Whether the copy is a standby, which also takes the gap at the origin's end.
    private let isStandby: Bool

    /// The numbers of heartbeats in a row after which the origin is taken to send nothing more.
    private static let heartbeatsMax = (checking: 3, accepting: 10)
    /// The time for which the origin may repeat a request that has been answered.
    private static let replyPatience = Instant.Span.seconds(8)

    private struct FlowRequest {
        let subject: String
        /// The last delivery before the request.
        let last: ConsumerPosition
        /// The entry that must be committed first, once the log has the messages.
        var fence: LogIndex?
    }

    private var last = ConsumerPosition(stream: .zero)
    private var flow: FlowRequest?
    /// The last request that was answered, and whether the answer had a receiver.
    private var answered: (subject: String, wasSent: Bool)?
    /// The time since which the origin sends nothing but that request.
    private var repeatedSince: Instant?
    private var idleHeartbeats = 0
    /// Why the consumer is of no more use; `nil` while it works.
    private(set) var ending: AttemptEnding?
    /// Whether a message or a heartbeat has arrived in order.
    private(set) var isLive = false
    /// Whether the replies to flow control are lost, so that the origin keeps its messages.
    private(set) var isUnconfirmed = false

    init(
        _ consumer: SourcingResponse,
        knownEnd: Sequence,
        isStandby: Bool,
        _ channel: OriginChannel,
        _ intake: CopyIntake,
        _ target: CopyTarget
    ) {
        (self.consumer, self.knownEnd, self.isStandby) = (consumer, knownEnd, isStandby)
        (self.channel, self.intake, self.target) = (channel, intake, target)
        intake.remaining = consumer.pending
        intake.begin(at: consumer.start)
    }

    private var isDurable: Bool { consumer.isDurable }

    /// Whether a reply to flow control waits for a commit.
    var awaitsCommit: Bool { flow?.fence != nil }

    // MARK: Input

    /// Takes a message on the deliver subject, and returns whether it came from the consumer.
    func receive(_ message: NATSPublish, at now: Instant) -> Bool {
        guard ending == nil else { return false }
        if let reply = message.reply, let subject = JetStreamSubject(reply),
            subject.endpoint == .acknowledge
        {
            guard subject.consumer.elementsEqual(consumer.name.utf8),
                let delivery = AckSubject.parse(subject.rest)
            else { return false }
            receive(message, delivery)
            return true
        }
        guard let status = JetStreamReply.Status(message), let headers = message.headers else {
            return false
        }
        if status.kind != .control {
            ending = .interrupted(.unreachable)
        } else if let reply = message.reply {
            noteRequest(reply, at: now)
        } else {
            receiveHeartbeat(headers, at: now)
        }
        return true
    }

    private func receive(_ message: NATSPublish, _ delivery: Delivery) {
        if Mutant.deliveryGapIgnored.isOn { last.consumer = delivery.consumerSequence &- 1 }
        guard delivery.consumerSequence == last.consumer + 1, delivery.count == 1,
            delivery.sequence > last.stream
        else {
            ending = .interrupted(.undelivered)
            return
        }
        do {
            try RemoteMessage.check(
                message,
                sequence: delivery.sequence.rawValue,
                time: delivery.time
            )
        } catch {
            ending = .failed(error == .oversizedResponse ? .tooLarge : .undelivered)
            return
        }
        last = ConsumerPosition(consumer: delivery.consumerSequence, stream: delivery.sequence)
        (idleHeartbeats, repeatedSince) = (0, nil)
        intake.remaining = min(delivery.pending, RemoteMessage.numberMax)
        // The repeated message alone does not show that the one after it can get through.
        if delivery.sequence >= intake.next || delivery.pending == 0 { isLive = true }
        intake.add(
            RemoteMessage.storedForm(of: message, sequence: delivery.sequence, time: delivery.time)
        )
    }

    private func receiveHeartbeat(_ headers: UnsafeRawBufferPointer, at now: Instant) {
        func number(_ header: Header) -> UInt64? {
            NATSHeaders.text(of: header, in: headers).flatMap { UInt64($0) }
        }
        guard var delivered = number(.lastDelivery), let passed = number(.lastDeliveredSequence),
            passed < RemoteMessage.numberMax
        else { return }
        if Mutant.deliveryGapIgnored.isOn { delivered = last.consumer }
        guard delivered == last.consumer else {
            ending = .interrupted(.undelivered)
            return
        }
        if let subject = NATSHeaders.value(of: .stalled, in: headers) {
            return noteRequest(subject, at: now)
        }
        (isUnconfirmed, repeatedSince) = (false, nil)
        guard intake.remaining == 0 else { return noteIdleWithBacklog() }
        intake.pass(before: max(Sequence(passed + 1), knownEnd), movesPosition: isStandby)
        if intake.awaited != nil { ending = .behind } else { isLive = true }
    }

    /// Handles a heartbeat of a consumer that was said to have more messages.
    private func noteIdleWithBacklog() {
        idleHeartbeats += 1
        // The repeated messages fill `max_ack_pending`, and are acknowledged only after the check.
        if isDurable, idleHeartbeats == Self.heartbeatsMax.checking { intake.giveUpAnchor() }
        if idleHeartbeats >= Self.heartbeatsMax.accepting { ending = .interrupted(.undelivered) }
    }

    private func noteRequest(_ given: UnsafeRawBufferPointer, at now: Instant) {
        guard let subject = flowSubject(given), subject != flow?.subject else { return }
        guard let answered, subject == answered.subject else {
            flow = FlowRequest(subject: subject, last: last)
            (isUnconfirmed, repeatedSince) = (false, nil)
            return
        }
        // A slow link delivers heartbeats that were sent before the answer arrived.
        let since = repeatedSince ?? now
        repeatedSince = since
        if !answered.wasSent || now.since(since) > Self.replyPatience {
            // A new ephemeral consumer has a new window, so the copy advances without replies.
            if isDurable { isUnconfirmed = true } else { ending = .interrupted(.unconfirmed) }
        }
        flow = FlowRequest(subject: subject, last: last)
    }

    /// Returns the subject on which to answer, or `nil` if it is not one of this consumer.
    ///
    /// The origin must not choose what this node publishes. An import may have renamed the stream.
    private func flowSubject(_ given: UnsafeRawBufferPointer) -> String? {
        guard given.count <= 1_024, given.starts(with: Endpoint.flowControl.subjectStart),
            Subject.isLiteral(given)
        else { return nil }
        var tokens = Array(given).split(separator: UInt8(ascii: "."))
        guard tokens.count == 5 || tokens.count == 7,
            tokens[tokens.count - 2].elementsEqual(consumer.name.utf8)
        else { return nil }
        tokens[tokens.count - 3] = Array(target.origin.name.utf8)[...]
        return String(decoding: Array(tokens.joined(separator: ".".utf8)), as: UTF8.self)
    }

    // MARK: Output

    /// Answers the request for flow control, if the messages before it are safe.
    func answerFlowControl() {
        guard let request = flow, ending == nil else { return }
        if Mutant.originAckedBeforeCommit.isOn, intake.state == .accepting {
            return acknowledge(request)
        }
        if intake.state != .checking {
            guard intake.state == .accepting, request.last.stream < target.position.next else {
                return
            }
            if isDurable {
                let fence = request.fence ?? target.fence()
                flow?.fence = fence
                if target.isCommitted(fence) { acknowledge(request) }
                return
            }
        }
        send(RemoteOperation.Publish(request.subject))
    }

    private func acknowledge(_ request: FlowRequest) {
        var reply = RemoteOperation.Publish(request.subject)
        reply.headers = [
            (Header.lastDelivery.description, "\(request.last.consumer)"),
            (Header.lastDeliveredSequence.description, "\(request.last.stream.rawValue)"),
        ]
        send(reply)
    }

    private func send(_ reply: RemoteOperation.Publish) {
        flow = nil
        answered = (reply.subject, channel.publish(reply))
    }
}
