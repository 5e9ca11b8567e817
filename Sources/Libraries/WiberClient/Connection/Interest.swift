/// A subscription on the server, which ends when the last reference to it is released.
final class Interest: Sendable {
    let subject: String
    let mailbox: Mailbox
    /// Keeps the connection open for as long as the subscription is in use.
    let client: WiberClient
    private let id: UInt64

    /// Subscribes without waiting for the server.
    ///
    /// - Throws: The reason why the client is closed.
    init(
        _ subject: String,
        queue: String? = nil,
        buffer: Subscription.Buffer = Subscription.Buffer(),
        of client: WiberClient,
        awaitsReply: (@Sendable (String) -> Bool)? = nil
    ) throws {
        let mailbox = Mailbox(buffer, timers: client.connection.eventLoop)
        var route = Routes.Route(subject, queue: queue, mailbox)
        route.awaitsReply = awaitsReply
        id = try client.connection.subscribe(route)
        self.subject = subject
        self.mailbox = mailbox
        self.client = client
    }

    deinit { cancel() }

    /// Unsubscribes, and ignores the messages that are still in transit.
    func cancel() {
        client.connection.unsubscribe(id)
        client.connection.removeRoute(id)
        mailbox.finish(WiberError(.closed, "The subscription has ended."))
    }

    /// Unsubscribes, and returns once the messages in transit are in the mailbox.
    func drain() async throws {
        defer { cancel() }
        client.connection.unsubscribe(id)
        try await client.flush()
    }
}
