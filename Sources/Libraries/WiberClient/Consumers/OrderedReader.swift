/// Reads a topic through a temporary consumer, and replaces that consumer after any doubt.
///
/// The consumer numbers its deliveries, so a gap shows a loss. The replacement starts behind the
/// last message that was returned.
final class OrderedReader {
    struct Plan {
        let topic: Topic
        let created: UnixTime
        let filters: [String]
        var start: StartPosition
        let headersOnly: Bool
        let follows: Bool
        /// The sequence at which to stop, so that fast writers cannot prolong the read.
        let end: UInt64

        mutating func resume(after sequence: UInt64) {
            start = .sequence(min(sequence, .max - 1) + 1)
        }
    }

    private static let prefetchCount = 2_048

    private var plan: Plan
    private var consumer: TemporaryConsumer?
    private var prefetcher: Prefetcher?
    private var deliveryCount: UInt64 = 0
    private var lastSequence: UInt64 = 0
    /// The number of unread messages that the server last reported.
    private var pending: UInt64
    private(set) var isFinished = false
    private var backoff = Backoff()

    init(_ plan: Plan, _ consumer: TemporaryConsumer?) {
        self.plan = plan
        self.consumer = consumer
        pending = consumer?.info.pending ?? 0
    }

    /// Returns the next message, or `nil` at the end.
    ///
    /// With `pausesWhenCaughtUp`, a reader that follows the topic returns `nil` instead of waiting
    /// for new messages, and can continue afterwards.
    func next(pausesWhenCaughtUp: Bool = false) async throws -> TopicMessage? {
        let jetStream = plan.topic.jetStream
        let deadline = plan.follows ? nil : ContinuousClock.now + jetStream.timeout
        do {
            while !isFinished {
                do {
                    return try await read(waits: plan.follows && !pausesWhenCaughtUp)
                } catch let error as WiberError
                    where jetStream.canRetry(after: error) || error.code == .consumerNotFound
                {
                    (prefetcher, consumer) = (nil, nil)
                    try await backoff.pause(until: deadline)
                    if let deadline, .now >= deadline { throw error }
                }
            }
            return nil
        } catch var error as WiberError {
            finish()
            if plan.follows, error.code == .cancelled || error.code == .closed { return nil }
            error.mayBeStored = false
            throw error
        }
    }

    /// Returns the next message of the current consumer, or throws if that must be replaced.
    private func read(waits: Bool) async throws -> TopicMessage? {
        let consumer = if let consumer { consumer } else { try await replaceConsumer() }
        guard waits || pending > 0 else {
            if !plan.follows { finish() }
            return nil
        }
        let prefetcher =
            try prefetcher
            ?? Prefetcher(consumer.handle, count: Self.prefetchCount, options: .init())
        self.prefetcher = prefetcher
        var wasIdle = false
        while !Task.isCancelled {
            switch await prefetcher.next() {
            case .message(let message):
                guard message.consumerSequence == deliveryCount + 1, message.sequence > lastSequence
                else { throw interruption }
                (deliveryCount, lastSequence) = (deliveryCount + 1, message.sequence)
                pending = message.pending
                plan.resume(after: lastSequence)
                backoff.reset()
                if !plan.follows, lastSequence >= plan.end { finish() }
                return message
            case .ended(let hasLoss):
                // The pending messages may have been deleted. A new consumer counts them again.
                guard !hasLoss, waits || !wasIdle else { throw interruption }
                wasIdle = true
            case .failed(let error): throw error
            }
        }
        throw WiberError.taskCancelled
    }

    private var interruption: WiberError {
        WiberError(.unavailable, "Reading topic \(plan.topic.name) was interrupted.")
    }

    private func replaceConsumer() async throws -> TemporaryConsumer {
        // The sequences of another topic with the same name would mean something else.
        guard try await plan.topic.info().created == plan.created else {
            let text = "Topic \(plan.topic.name) was deleted and created again. Start over."
            throw WiberError(.topicNotFound, text)
        }
        let consumer = try await TemporaryConsumer.create(plan)
        (self.consumer, deliveryCount, pending) = (consumer, 0, consumer.info.pending)
        return consumer
    }

    private func finish() { (isFinished, prefetcher, consumer) = (true, nil, nil) }
}

/// A consumer that is deleted when the last reference to it is released.
final class TemporaryConsumer: Sendable {
    let handle: Consumer
    /// The state at the time of creation.
    let info: Consumer.Info

    /// Creates a consumer, with a new name for each attempt.
    ///
    /// nats-server may assign a name to a node that has just failed, and then never answers for it.
    static func create(_ plan: OrderedReader.Plan) async throws -> TemporaryConsumer {
        let jetStream = plan.topic.jetStream
        var attempts = 0
        return try await jetStream.retrying(.read) { deadline in
            attempts += 1
            // Most attempts are short, but a slow server must get its time as well.
            let patience = attempts % 4 == 0 ? jetStream.client.options.timeout : .seconds(1)
            return try await TemporaryConsumer(plan, within: min(patience, deadline - .now))
        }
    }

    private init(_ plan: OrderedReader.Plan, within timeout: Duration) async throws {
        var configuration = Consumer.Configuration(filters: plan.filters)
        configuration.start = plan.start
        configuration.ackPolicy = .none
        configuration.headersOnly = plan.headersOnly
        (configuration.fields["mem_storage"], configuration.fields["num_replicas"]) = (true, 1)
        handle = Consumer(plan.topic, configuration)
        var jetStream = plan.topic.jetStream
        jetStream.timeout = timeout
        do {
            info = try await jetStream.topic(plan.topic.name).store(configuration, action: "create")
        } catch let error as WiberError where error.mayBeStored {
            Self.delete(handle)
            throw error
        }
    }

    deinit { Self.delete(handle) }

    private static func delete(_ handle: Consumer) {
        // If this fails, the server deletes the consumer once it has been inactive.
        let subject = try? handle.topic.jetStream.subject(for: "CONSUMER.DELETE.\(handle.path)")
        guard let subject, let request = try? Outgoing(subject, Payload()) else { return }
        handle.connection.sendIfConnected(request)
    }
}
