extension JetStream {
    /// The time after which a message without an acknowledgement is first sent again.
    ///
    /// A node does not answer if the leader changes while it has the message.
    static let firstResendDelay = Duration.seconds(1)

    /// Stores a message in the topic that captures its subject, and waits for the acknowledgement.
    ///
    /// If a node fails, the client sends the message again with the same ID, so the topic stores it
    /// only once.
    ///
    /// - Throws: ``WiberError/Code/topicNotFound``, ``WiberError/Code/conflict``,
    ///   ``WiberError/Code/full``, or a temporary error that lasted for ``timeout``. Check
    ///   ``WiberError/mayBeStored`` before you publish the message again.
    @discardableResult
    public func publish(
        _ subject: String,
        _ payload: Payload = Payload(),
        headers: Headers = Headers(),
        options: PublishOptions = PublishOptions()
    ) async throws -> PublishReceipt {
        let publication = try Publication(subject, payload, headers, options, from: client)
        return try await store(publication, until: .now + timeout)
    }

    /// Runs `body` with a publisher that has up to `window` unacknowledged messages.
    ///
    /// It returns once all messages are acknowledged. If `body` throws, the outcome of the messages
    /// in flight stays unknown.
    ///
    /// ```swift
    /// try await client.jetStream.withPublisher { publisher in
    ///     for order in orders { try await publisher.publish("orders.new", .json(order)) }
    /// }
    /// ```
    ///
    /// - Throws: The errors of `body` and of ``Publisher/flush()``.
    public func withPublisher<Result>(
        window: Int = 1_000,
        _ body: (Publisher) async throws -> Result
    ) async throws -> Result {
        guard window > 0 else {
            throw WiberError(.invalidArgument, "The window must be at least one message.")
        }
        let publisher = try Publisher(self, window: window)
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { await publisher.run() }
            defer { group.cancelAll() }
            let result = try await body(publisher)
            try await publisher.flush()
            return result
        }
    }

    func store(
        _ publication: Publication,
        until deadline: ContinuousClock.Instant
    ) async throws -> PublishReceipt {
        var patience = publication.isRepeatable ? Self.firstResendDelay : nil
        let effect: Effect = publication.isRepeatable ? .repeatableWrite : .singleWrite
        return try await retrying(effect, until: deadline) { deadline in
            do {
                return try await attempt(publication, until: deadline, patience: patience)
            } catch let error as WiberError where error.code == .timeout {
                patience = patience.map { $0 * 2 }
                throw error
            }
        }
    }

    /// Sends a message once, and waits for its acknowledgement.
    func attempt(
        _ publication: Publication,
        until deadline: ContinuousClock.Instant,
        patience: Duration?
    ) async throws -> PublishReceipt {
        do {
            return try await client.connection.exchange(
                publication.message,
                until: deadline,
                patience: patience,
                accept: publication.receipt
            )
        } catch let error as WiberError where error.code == .noResponders {
            throw await uncaptured(publication.message.subject, until: deadline)
        }
    }

    /// Finds out why nothing answered: nats-server has no subscriber while it elects a leader.
    func uncaptured(_ subject: String, until deadline: ContinuousClock.Instant) async -> WiberError
    {
        let lookup = JetStream(client, domain: domain, timeout: deadline - .now)
        do {
            let names = try await lookup.call("STREAM.NAMES", ["subject": JSON(subject)], .read)
            if names["streams"].elements.isEmpty {
                return WiberError(
                    .topicNotFound,
                    "No topic captures '\(subject)'. Create one first."
                )
            }
        } catch let error as WiberError where error.code == .permissionDenied {
            return WiberError(.noResponders, "No topic answers for '\(subject)'.", cause: error)
        } catch {
            return error as? WiberError ?? .taskCancelled
        }
        return WiberError(.unavailable, "The topic that captures '\(subject)' has no leader.")
    }
}
