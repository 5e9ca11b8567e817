/// The messages that wait for a topic because of their ``PublishOptions/delay``.
///
/// The server keeps them in a second topic, whose name starts with `DELAYED_`. Permissions for
/// these operations must name that topic.
///
/// A ``Queue`` has delayed jobs instead, so these operations fail for it with
/// ``WiberError/Code/unsupported``.
public struct DelayedMessages: Sendable {
    /// The codes with which a server refuses to delete a message that it does not have.
    private static let missingCodes = [10_043, 10_057]

    /// The topic that gets the messages when they are due.
    public let topic: Topic
    private let storage: Topic

    fileprivate init(of topic: Topic) {
        self.topic = topic
        storage = Topic(name: "DELAYED_" + topic.name, jetStream: topic.jetStream)
    }

    /// Returns the number of messages that have not reached the topic yet.
    public func count() async throws -> UInt64 {
        try await ifCreated { try await storage.info() }?.messages ?? 0
    }

    /// Returns a message; `nil` if it was delivered, cancelled or rescheduled.
    public func message(_ id: UInt64) async throws -> DelayedMessage? {
        try await ifCreated { try await storage.message(at: id) }.flatMap { DelayedMessage($0) }
    }

    /// Returns up to `limit` messages with an ID of at least `start`, in the order of their IDs.
    ///
    /// For the next page, start after the last ID. A page with fewer than `limit` messages is the
    /// last one. Each message takes one request, and keeps at most `length` bytes of its body.
    public func messages(
        from start: UInt64 = 1,
        limit: Int = 100,
        truncatedTo length: Int = .max
    ) async throws -> [DelayedMessage] {
        var (page, next) = ([DelayedMessage](), max(1, start))
        var deadline = ContinuousClock.now + topic.jetStream.timeout
        while page.count < limit {
            let query: JSON = ["seq": JSON(next), "next_by_subj": ">"]
            guard let stored = try await ifCreated({ try await storage.message(query) }),
                (next..<UInt64.max).contains(stored.sequence)
            else { break }
            next = stored.sequence + 1
            if let message = DelayedMessage(stored, truncatedTo: length) {
                page.append(message)
                deadline = .now + topic.jetStream.timeout
            } else if .now >= deadline {
                throw WiberError(.timeout, "Too many messages are on their way to the topic.")
            }
        }
        return page
    }

    /// Deletes a message, and on success guarantees that the topic never gets it.
    ///
    /// - Throws: ``WiberError/Code/messageNotFound`` if the message is no longer waiting.
    public func cancel(_ id: UInt64) async throws {
        guard try await message(id) != nil else { throw notWaiting(id) }
        do {
            // A repeated request could not tell a cancelled message from a delivered one.
            let query: JSON = ["seq": JSON(id), "no_erase": true]
            try await topic.jetStream.call("STREAM.MSG.DELETE.\(storage.name)", query, .singleWrite)
        } catch let error as WiberError where Self.missingCodes.contains(error.serverCode ?? 0) {
            throw notWaiting(id)
        }
    }

    /// Gives a message another due time, and returns its new ID.
    ///
    /// The new message replaces the old one in one step, so the topic gets exactly one of them. It
    /// keeps the headers of the old one, including its ``PublishOptions/id``.
    ///
    /// - Throws: ``WiberError/Code/messageNotFound`` if the message is no longer waiting.
    @discardableResult
    public func reschedule(_ id: UInt64, to delay: Delay) async throws -> UInt64 {
        guard let old = try await message(id) else { throw notWaiting(id) }
        var headers = old.headers
        headers["Nats-Msg-Id"] = nil
        headers["Wiber-Replaces"] = String(id)
        do {
            let options = PublishOptions(delay: delay)
            return try await topic.jetStream
                .publish(old.subject, old.payload, headers: headers, options: options).sequence
        } catch let error as WiberError where error.code == .conflict && !error.mayBeStored {
            throw notWaiting(id)
        }
    }

    /// Reads from the queue, which exists only after the topic's first delayed message.
    private func ifCreated<Value>(_ read: () async throws -> Value?) async throws -> Value? {
        do {
            return try await read()
        } catch let error as WiberError where error.code == .topicNotFound {
            guard try await topic.info().configuration.metadata["wiber.queue"] != nil else {
                return nil
            }
            throw WiberError(
                .unsupported,
                "Topic \(topic.name) is a job queue, whose delayed jobs are found by their IDs."
            )
        }
    }

    private func notWaiting(_ id: UInt64) -> WiberError {
        WiberError(
            .messageNotFound,
            "Topic \(topic.name) has no delayed message \(id). It may have been delivered,"
                + " cancelled or rescheduled."
        )
    }
}

extension Topic {
    /// The topic's delayed messages.
    public var delayed: DelayedMessages { DelayedMessages(of: self) }
}
