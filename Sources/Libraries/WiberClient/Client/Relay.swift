import Synchronization

/// Passes the requests and messages of a server's mirror or source through unchanged.
package final class Relay: Sendable {
    /// The subjects of the latest publishes, whose denial ends the reply subscription.
    private final class History: Sendable {
        let subjects = Mutex<[String]>([])
    }

    /// A subscription whose messages are read in batches, and which ends at any possible loss.
    package struct Inbox: Sendable {
        fileprivate let interest: Interest

        /// Waits for messages, and returns those that have arrived, up to about `bytes`.
        ///
        /// - Throws: ``WiberError`` if a message may have been lost, or an operation was denied.
        package func next(bytes: Int) async throws -> [Message] {
            var (messages, size) = ([Message](), 0)
            var item = try await interest.mailbox.next(until: nil)
            while case .message(let message)? = item {
                messages.append(message)
                size += message.size
                item = size < bytes ? try interest.mailbox.poll() : nil
            }
            guard item == nil else {
                throw WiberError(.disconnected, "The connection was interrupted.")
            }
            return messages
        }
    }

    private static let subjectsMax = 8

    private let client: WiberClient
    private let history = History()

    package init(_ client: WiberClient) { self.client = client }

    /// Subscribes without waiting for the server; the subscription lasts as long as the inbox.
    package func subscribe(_ subject: String) throws -> Inbox {
        try Subjects.validate(subject, allowsWildcards: true)
        let interest = try Interest(subject, of: client) { [history] denied in
            history.subjects.withLock { $0.contains(denied) }
        }
        return Inbox(interest: interest)
    }

    /// Publishes a message, whose subject may end with the wildcards of a consumer's filter.
    ///
    /// - Throws: ``WiberError/Code/timeout`` if the client has no connection for too long.
    package func publish(
        _ subject: String,
        _ payload: Payload,
        headers: Headers,
        replyTo: String?
    ) async throws {
        try Subjects.validate(subject, allowsWildcards: true)
        if let replyTo { try Subjects.validate(replyTo) }
        history.subjects.withLock { latest in
            guard !latest.contains(subject) else { return }
            latest = latest.suffix(Self.subjectsMax - 1) + [subject]
        }
        let deadline = ContinuousClock.now + client.options.timeout
        // A request that waited in the buffer would arrive long after its sender has given up.
        _ = try await client.connection.waitUntilWritable(until: deadline)
        let message = try Outgoing(subject, payload, headers: headers)
        try await client.connection.send(message, replyTo: replyTo, until: deadline)
    }
}
