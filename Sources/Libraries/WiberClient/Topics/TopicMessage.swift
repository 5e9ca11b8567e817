/// A message that a topic stores.
///
/// If it came from a ``Consumer``, answer it with ``ack(confirmed:)``,
/// ``nak(after:reason:confirmed:)`` or ``term(reason:confirmed:)``. Otherwise the consumer
/// delivers it again.
public struct TopicMessage: Sendable {
    private let message: Message
    /// The consumer that has delivered the message.
    let consumer: Consumer?
    /// Counts the consumer's deliveries, starting at 1.
    let consumerSequence: UInt64

    /// The name of the topic.
    public let topic: String
    /// The message's position in the topic, starting at 1.
    public let sequence: UInt64
    /// When the topic stored the message.
    public let time: UnixTime
    /// How often the consumer has delivered the message, including this time; 0 without one.
    public let deliveryCount: UInt64
    /// The number of later messages that the consumer had not delivered yet; 0 without one.
    public let pending: UInt64

    init(_ message: Message, in topic: Topic, sequence: UInt64, time: UnixTime) {
        (self.message, self.topic, self.sequence, self.time) = (message, topic.name, sequence, time)
        (consumer, consumerSequence, deliveryCount, pending) = (nil, 0, 0, 0)
        noteReceived(by: topic.jetStream.client)
    }

    /// Reads the numbers in a delivery's reply subject; `nil` if it has none.
    init?(_ message: Message, from consumer: Consumer) {
        guard var replyTo = message.replyTo, let numbers = replyTo.withUTF8(DeliveryNumbers.init)
        else {
            return nil
        }
        (self.message, self.consumer, topic) = (message, consumer, consumer.topic.name)
        (deliveryCount, sequence) = (numbers.deliveryCount, numbers.sequence)
        consumerSequence = numbers.consumerSequence
        (time, pending) = (UnixTime(nanoseconds: numbers.time), numbers.pending)
        noteReceived(by: consumer.topic.jetStream.client)
    }

    /// The subject that the message was published to.
    public var subject: String { message.subject }
    /// The body.
    public var payload: Payload { message.payload }
    /// The headers, which are parsed on each access.
    public var headers: Headers { message.headers }
    /// The ID by which the topic recognizes duplicates, if the message has one.
    public var id: String? { header("Nats-Msg-Id") }

    /// When the event happened, if the publisher has set ``PublishOptions/eventTime``.
    public var eventTime: UnixTime? {
        headers["Wiber-Event-Time"].flatMap { text in
            UInt64(text).map(UnixTime.init(nanoseconds:)) ?? UnixTime(rfc3339: text)
        }
    }

    /// Whether the message has missed the consumer's ``Consumer/Configuration/eventTimeWindow``.
    public var isLate: Bool { headers["Wiber-Late"] == "true" }

    /// The origin of the message, if it is in a ``Consumer/Configuration/deadLetterTopic``.
    public var deadLetter: DeadLetter? { DeadLetter(headers) }

    var size: Int { message.size }

    /// Returns the first value of a header, without parsing the others.
    func header(_ name: StaticString) -> String? {
        Headers.value(of: name, in: message.headerBlock)
    }

    // MARK: Answering

    /// Tells the consumer that the message is done.
    ///
    /// By default, it does not wait for the server, and a failure can cause another delivery. With
    /// `confirmed`, it returns once the answer is durable.
    ///
    /// - Returns: The outcome, if the answer is `confirmed` and is for a job of a ``Queue``.
    /// - Throws: ``WiberError/Code/invalidArgument`` if no consumer has delivered the message.
    @discardableResult
    public func ack(confirmed: Bool = false) async throws -> Outcome? {
        try await answer("+ACK", confirmed)
    }

    /// Reports a failed attempt, so that the consumer delivers the message again.
    ///
    /// Without a delay, the consumer's retry policy applies. In a ``Queue``, a delay of zero means
    /// now, and `reason` becomes the job's last error. `confirmed`, the outcome and the errors are
    /// those of ``ack(confirmed:)``.
    @discardableResult
    public func nak(
        after delay: Duration? = nil,
        reason: String? = nil,
        confirmed: Bool = false
    ) async throws -> Outcome? {
        let fields: JSON = ["delay": JSON(delay.map { max(.zero, $0) }), "reason": JSON(reason)]
        let options = fields == [:] ? "" : " \(try fields.payload().text)"
        return try await answer("-NAK" + options, confirmed)
    }

    /// Tells the consumer to give up on the message, which then becomes a dead letter.
    ///
    /// `confirmed`, the outcome and the errors are those of ``ack(confirmed:)``.
    @discardableResult
    public func term(reason: String? = nil, confirmed: Bool = false) async throws -> Outcome? {
        try await answer("+TERM" + (reason.map { " \($0)" } ?? ""), confirmed)
    }

    /// Restarts the message's ``Consumer/Configuration/ackWait``, because the work goes on.
    ///
    /// It does not wait for the server. For a job, ``extend(lease:progress:)`` has an outcome.
    public func inProgress() async throws { _ = try await answer("+WPI", false) }

    /// Returns a message that the application has not seen, without waiting.
    func handBack() {
        guard let consumer, consumer.needsAnswers, let subject = message.replyTo else { return }
        let answer: Payload = consumer.isQueue ? #"-NAK {"release":true}"# : "-NAK"
        // If this fails, the message comes again after its ack wait.
        _ = try? consumer.connection.enqueue(Outgoing(subject, answer), replyTo: nil)
    }

    func answer(_ text: String, _ isConfirmed: Bool) async throws -> Outcome? {
        let (consumer, answer) = try addressed(Payload(text))
        guard consumer.needsAnswers else { return nil }
        let (connection, timeout) = (consumer.connection, consumer.connection.options.timeout)
        guard isConfirmed else {
            if try !connection.enqueue(answer, replyTo: nil) {
                try await connection.send(answer, replyTo: nil, until: .now + timeout)
            }
            return nil
        }
        return try await consumer.topic.jetStream.retrying(.repeatableWrite) { deadline in
            try await confirmOnce(Payload(text), until: deadline, patience: timeout)
        }
    }

    /// Sends an answer once, and waits for its confirmation.
    func confirmOnce(
        _ text: Payload,
        until deadline: ContinuousClock.Instant,
        patience: Duration? = nil
    ) async throws -> Outcome? {
        let (consumer, answer) = try addressed(text)
        do {
            let reply = try await consumer.connection
                .exchange(answer, until: deadline, patience: patience) { $0 }
            guard reply.status != nil else {
                return consumer.isQueue ? try Outcome(reply: reply.payload) : nil
            }
            throw WiberError(.unavailable, "The consumer has no leader.").afterSending
        } catch let error as WiberError where error.code == .noResponders {
            try await consumer.checkExists()
            throw WiberError(.unavailable, "The consumer has no leader.")
        }
    }

    private func addressed(_ answer: Payload) throws -> (Consumer, Outgoing) {
        guard let consumer, let subject = message.replyTo else {
            throw WiberError(.invalidArgument, "Only a consumer's messages take an answer.")
        }
        return (consumer, try Outgoing(subject, answer))
    }

    private func noteReceived(by client: WiberClient) {
        guard client.connection.options.keepsCausalOrder else { return }
        client.causalClock.merge(CausalPosition(time: time.nanoseconds))
        _ = client.received(message)
    }
}
