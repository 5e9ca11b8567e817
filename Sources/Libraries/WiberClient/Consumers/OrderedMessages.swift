import Synchronization

extension Topic {
    /// Reads the messages in order, without acknowledgements and without a lasting position.
    ///
    /// No message is skipped or repeated, also after a reconnect or a change of leader. The call
    /// returns once no later message can be missed. With `follows`, the sequence then waits for new
    /// messages until its task is cancelled. Without it, the sequence ends when it has caught up.
    ///
    /// After a failure during ``StartPosition/lastPerSubject``, older messages of a subject can
    /// precede its newest.
    public func ordered(
        filters: [String] = [],
        from start: StartPosition = .all,
        headersOnly: Bool = false,
        follows: Bool = true
    ) async throws -> OrderedMessages {
        let info = try await info()
        // The newest message of a subject may be replaced by a later one before it is read.
        let end = follows || start == .lastPerSubject ? .max : info.lastSequence
        var plan = OrderedReader.Plan(
            topic: self,
            created: info.created,
            filters: filters.isEmpty && start == .lastPerSubject ? [">"] : filters,
            start: start,
            headersOnly: headersOnly,
            follows: follows,
            end: end
        )
        let first = try await TemporaryConsumer.create(plan)
        if start == .new || start == .last { plan.resume(after: first.info.deliveredSequence) }
        return OrderedMessages(plan, first)
    }
}

/// A topic's messages in order, from ``Topic/ordered(filters:from:headersOnly:follows:)``.
///
/// Reading throws ``WiberError/Code/topicNotFound`` if the topic is deleted. A sequence that follows
/// the topic outlasts temporary failures. Any other throws after ``JetStream/timeout`` without
/// progress, and also if it is cancelled, so that a part cannot pass for the whole.
public struct OrderedMessages: AsyncSequence, Sendable {
    /// Reads the sequence from its start.
    public struct AsyncIterator: AsyncIteratorProtocol {
        let reader: OrderedReader

        /// Waits for the next message; `nil` at the end.
        @concurrent public mutating func next() async throws -> TopicMessage? {
            try await next(isolation: nil)
        }

        /// Waits for the next message, without leaving the caller's actor.
        public mutating func next(isolation: isolated (any Actor)?) async throws -> TopicMessage? {
            try await reader.next()
        }
    }

    /// Holds the first consumer until an iterator takes it.
    private final class Handover: Sendable {
        let consumer: Mutex<TemporaryConsumer?>

        init(_ consumer: TemporaryConsumer) { self.consumer = Mutex(consumer) }
    }

    /// The number of matching messages that the topic had at the start.
    public let initialCount: UInt64
    private let plan: OrderedReader.Plan
    private let first: Handover

    fileprivate init(_ plan: OrderedReader.Plan, _ first: TemporaryConsumer) {
        initialCount = first.info.pending
        self.plan = plan
        self.first = Handover(first)
    }

    /// Starts reading at the first message.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(reader: OrderedReader(plan, first.consumer.withLock { $0.take() }))
    }
}
