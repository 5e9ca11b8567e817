import Logging

/// The messages on a subject, in the order in which they arrive.
///
/// ```swift
/// for try await message in try await client.subscribe("orders.>") {
///     print(message.subject, message.payload.text)
/// }
/// ```
///
/// The subscription ends when the reading task is cancelled, when the client is closed, and when
/// nothing refers to it any more, as after a `break` from the loop above. It continues after a
/// reconnect, without the messages that were published meanwhile. If several tasks read it, each
/// message goes to one of them.
///
/// Reading throws ``WiberError/Code/slowConsumer`` at the place where messages were dropped, after
/// which a new loop can continue. It throws ``WiberError/Code/disconnected`` if the client has
/// given up reconnecting.
public struct Subscription: AsyncSequence, Sendable {
    /// The limits for the messages that have arrived but have not been read.
    public struct Buffer: Sendable {
        /// The ways to report that new messages were dropped.
        public enum Overflow: Sendable {
            /// Reading throws ``WiberError/Code/slowConsumer``.
            case fail
            /// Reading continues, and the client logs a warning.
            case log
        }

        /// The maximum number of messages.
        public var messages: Int
        /// The maximum size of the messages, in bytes.
        ///
        /// One message of any size always fits, and one message of more than 2 MiB is not counted.
        public var bytes: Int
        /// The way to report an overflow, besides ``Subscription/droppedMessages``.
        public var overflow: Overflow

        /// Creates limits.
        public init(messages: Int = 500_000, bytes: Int = 64 << 20, overflow: Overflow = .fail) {
            self.messages = messages
            self.bytes = bytes
            self.overflow = overflow
        }
    }

    /// Reads a subscription.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let subscription: Subscription

        /// Waits for the next message; `nil` once the subscription has ended.
        @concurrent public func next() async throws -> Message? { try await next(isolation: nil) }

        /// Waits for the next message, without leaving the caller's actor.
        public func next(isolation: isolated (any Actor)?) async throws -> Message? {
            try await subscription.next(until: nil)
        }
    }

    private let interest: Interest
    private let overflow: Buffer.Overflow

    init(_ interest: Interest, overflow: Buffer.Overflow) {
        self.interest = interest
        self.overflow = overflow
    }

    /// The subject, with its wildcards.
    public var subject: String { interest.subject }

    /// The number of messages that were dropped because the buffer was full.
    public var droppedMessages: Int { interest.mailbox.dropped }

    /// Starts reading at the oldest unread message.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(subscription: self) }

    /// Returns the next message; `nil` if none arrives in time or the subscription has ended.
    public func next(within timeout: Duration) async throws -> Message? {
        try await next(until: .now + timeout)
    }

    /// Ends the subscription; the messages that have already arrived can still be read.
    public func unsubscribe() { interest.cancel() }

    /// Ends the subscription once the messages that the server has already sent have arrived.
    ///
    /// Use it to stop a member of a queue group without losing messages.
    ///
    /// - Throws: The errors of ``WiberClient/flush()``.
    public func drain() async throws { try await interest.drain() }

    private func next(until deadline: ContinuousClock.Instant?) async throws -> Message? {
        do {
            while let item = try await interest.mailbox.next(until: deadline) {
                switch item {
                case .message(let message): return interest.client.received(message)
                case .gap(let dropped, _): if dropped > 0 { try report(dropped) }
                }
            }
        } catch let error as WiberError where error.code == .cancelled || error.code == .closed {
            interest.cancel()
        }
        return nil
    }

    private func report(_ dropped: Int) throws {
        guard overflow == .log else {
            throw WiberError(
                .slowConsumer,
                "Dropped \(dropped) messages on '\(subject)' because the subscription's buffer was"
                    + " full. Read faster, raise its limits, or read from a topic."
            )
        }
        interest.client.options.logger.warning(
            "dropped messages of a slow subscription",
            metadata: ["subject": "\(subject)", "count": "\(dropped)"]
        )
    }
}
