extension WiberClient {
    /// Sends a message to the current subscribers of a subject, at most once.
    ///
    /// It returns once the message is in the send buffer, and waits only while that is full. Call
    /// ``flush()`` to know that the server has the message, or use
    /// ``JetStream/publish(_:_:headers:options:)`` to know that it is stored.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument``, ``WiberError/Code/tooLarge``, or
    ///   ``WiberError/Code/timeout`` if the buffer stays full.
    public func publish(
        _ subject: String,
        _ payload: Payload = Payload(),
        headers: Headers = Headers(),
        replyTo: String? = nil
    ) async throws {
        try Subjects.validate(subject)
        if let replyTo { try Subjects.validate(replyTo) }
        let message = try outgoing(subject, payload, headers)
        guard try !connection.enqueue(message, replyTo: replyTo) else { return }
        try await connection.send(message, replyTo: replyTo, until: .now + options.timeout)
    }

    /// Answers a request.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if the message has no reply subject, and the
    ///   errors of ``publish(_:_:headers:replyTo:)``.
    public func reply(
        to request: Message,
        _ payload: Payload = Payload(),
        headers: Headers = Headers()
    ) async throws {
        guard let subject = request.replyTo else {
            throw WiberError(.invalidArgument, "The message is not a request: it has no replyTo.")
        }
        try await publish(subject, payload, headers: headers)
    }

    /// Waits until the server has processed everything that was sent before on this connection.
    ///
    /// Messages that were in transit when an earlier connection broke are not covered.
    ///
    /// - Throws: ``WiberError/Code/disconnected`` or ``WiberError/Code/timeout``.
    public func flush() async throws {
        try await connection.flush(until: .now + options.timeout)
    }

    /// Sends a request, and returns its first reply.
    ///
    /// The request is never repeated. The default for `timeout` is ``Options/timeout``.
    ///
    /// - Throws: ``WiberError/Code/noResponders``, ``WiberError/Code/timeout`` or
    ///   ``WiberError/Code/disconnected``.
    public func request(
        _ subject: String,
        _ payload: Payload = Payload(),
        headers: Headers = Headers(),
        within timeout: Duration? = nil
    ) async throws -> Message {
        try Subjects.validate(subject)
        let deadline = ContinuousClock.now + (timeout ?? options.timeout)
        let message = try outgoing(subject, payload, headers)
        return received(try await connection.exchange(message, until: deadline) { $0 })
    }

    /// Sends a request, and collects replies until there are `count` of them or the time is up.
    ///
    /// - Returns: At least one reply.
    /// - Throws: The errors of ``request(_:_:headers:within:)``.
    public func requestMany(
        _ subject: String,
        _ payload: Payload = Payload(),
        headers: Headers = Headers(),
        count: Int,
        within timeout: Duration? = nil
    ) async throws -> [Message] {
        try Subjects.validate(subject)
        let deadline = ContinuousClock.now + (timeout ?? options.timeout)
        let message = try outgoing(subject, payload, headers)
        var replies: [Message] = []
        do {
            return try await connection.exchange(message, until: deadline) { reply in
                replies.append(received(reply))
                return replies.count >= count ? replies : nil
            }
        } catch let error as WiberError where error.code == .timeout && !replies.isEmpty {
            return replies
        }
    }

    /// Subscribes to a subject, which may contain the wildcards `*` and `>`.
    ///
    /// It returns once the client's server knows of the subscription. Subscribers with the same
    /// `queue` share the messages, so that only one of them gets each.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument``, ``WiberError/Code/permissionDenied``,
    ///   ``WiberError/Code/disconnected`` or ``WiberError/Code/timeout``.
    public func subscribe(
        _ subject: String,
        queue: String? = nil,
        buffer: Subscription.Buffer = Subscription.Buffer()
    ) async throws -> Subscription {
        try Subjects.validate(subject, allowsWildcards: true)
        if let queue { try Subjects.validate(queue) }
        // A server hangs up on a longer line, and would do so again after each reconnect.
        guard subject.utf8.count + (queue?.utf8.count ?? 0) <= Subjects.lineLengthMax else {
            throw WiberError(.invalidArgument, "The subject and the queue exceed 4,000 bytes.")
        }
        let deadline = ContinuousClock.now + options.timeout
        let interest = try Interest(subject, queue: queue, buffer: buffer, of: self)
        // If the connection ends, the next one restores the subscription.
        try await jetStream.retrying(.read, until: deadline) {
            try await connection.flush(until: $0)
        }
        if let error = interest.mailbox.end { throw error }
        return Subscription(interest, overflow: buffer.overflow)
    }

    /// Returns a new, unique subject on which to receive replies.
    public func makeInbox() -> String { "\(options.inboxPrefix).\(UniqueID.make())" }

    /// Prepares one of the application's messages.
    func outgoing(_ subject: String, _ payload: Payload, _ headers: Headers) throws -> Outgoing {
        let headers = connection.options.keepsCausalOrder ? causalClock.stamp(headers) : headers
        return try Outgoing(subject, payload, headers: headers)
    }

    /// Notes that the application is about to see a message.
    func received(_ message: Message) -> Message {
        if !message.headerBlock.isEmpty, connection.options.keepsCausalOrder {
            causalClock.merge(CausalPosition(message.headers))
        }
        return message
    }
}
