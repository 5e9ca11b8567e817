import WiberClient
import WiberShardContext

/// Performs the operations of one copy on the connection to a remote, in order
/// (docs/design/copies.md#external-origins).
struct RemoteChannel: Sendable {
    /// The size of the messages that are passed to the shard at once, in bytes.
    private static let batchBytes = 256 << 10

    let id: UInt64
    let link: RemoteLink
    /// Returns once the shard has taken the event, so that a busy shard is not flooded.
    let send: RemotePool.Sink

    /// Runs until the operations end, or reports why the channel has failed.
    func run(_ operations: AsyncStream<RemoteOperation>) async {
        do {
            let relay = Relay(try await link.connection(reportingTo: send).client)
            try await withThrowingTaskGroup(of: Void.self) { group in
                let (inboxes, adder) = AsyncStream<(Relay.Inbox, Bool)>.makeStream()
                group.addTask { try await read(inboxes, adder) }
                group.addTask {
                    for await operation in operations {
                        if let inbox = try await perform(operation, relay) { adder.yield(inbox) }
                    }
                }
                defer { group.cancelAll() }
                try await group.next()
            }
        } catch {
            guard !Task.isCancelled else { return }
            await send(.failed(channel: id, link.log.problem(after: error)))
        }
    }

    /// Returns the inbox that an operation opens, and whether it is that of the replies.
    private func perform(
        _ operation: RemoteOperation,
        _ relay: Relay
    ) async throws -> (Relay.Inbox, areReplies: Bool)? {
        switch operation {
        case .open(_, let replies): return (try relay.subscribe(replies), true)
        case .listen(let subject): return (try relay.subscribe(subject), false)
        case .publish(let message):
            var headers = Headers()
            for (name, value) in message.headers { headers.add(name, value) }
            let payload = Payload(message.payload)
            try await relay.publish(
                message.subject,
                payload,
                headers: headers,
                replyTo: message.reply
            )
            return nil
        case .close: return nil
        }
    }

    /// Reads each inbox as it is opened, until one of them fails.
    private func read(
        _ inboxes: AsyncStream<(Relay.Inbox, Bool)>,
        _ adder: AsyncStream<(Relay.Inbox, Bool)>.Continuation
    ) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for await (inbox, areReplies) in inboxes {
                group.addTask {
                    // The group throws a child's error only after this loop has ended.
                    defer { adder.finish() }
                    try await read(inbox, areReplies: areReplies)
                }
            }
        }
    }

    private func read(_ inbox: Relay.Inbox, areReplies: Bool) async throws {
        while !Task.isCancelled {
            var batch = RemoteMessages()
            for message in try await inbox.next(bytes: Self.batchBytes) {
                batch.append(
                    subject: message.subject,
                    reply: message.replyTo ?? "",
                    headers: message.headerBlock,
                    payload: message.payload.bytes
                )
            }
            await send(.received(channel: id, batch, areReplies: areReplies))
        }
    }
}
