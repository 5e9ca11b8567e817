import WiberAuth
import WiberBase
import WiberConsumer
import WiberShardContext
import WiberSubject

/// Sends the requests of auth callouts, and waits for their replies
/// (docs/design/security.md#auth-callouts).
final class CalloutRelay: MessageHandler {
    /// The reason why a client gets no decision.
    enum Failure: Error {
        /// No service subscribes, or it did not reply in time.
        case unanswered
        /// Too many clients wait for the same service.
        case busy
    }

    /// Takes the outcome for a connection.
    var finish: (ConnectionID, Result<Callout, Failure>) -> Void = { _, _ in }

    /// The requests that may wait for the service of one account.
    private static let pendingMax = 1_024
    /// The longest reply that is passed to the host, in bytes.
    private static let replyBytesMax = 256 << 10

    private struct Pending {
        let account: AccountName
        let userKey: String
        let reply: [UInt8]
        let deadline: Instant
    }

    private let shard: ShardContext
    private unowned let router: NATSRouter
    private var pending: [ConnectionID: Pending] = [:]
    private var pendingCounts: [AccountName: Int] = [:]
    /// The subscription for replies in each account that has a service.
    private var subscriptions: [AccountName: SubscriptionID] = [:]
    /// The start of this node's reply subjects; empty until an account has a service.
    private var replyPrefix: [UInt8] = []

    init(_ lower: FrontendDependencies, _ router: NATSRouter) {
        shard = lower.shard
        self.router = router
    }

    /// Subscribes to replies ahead of any request, so that the other nodes know of it in time.
    func reload(_ policy: AccessPolicy) {
        let accounts = policy.tokens.calloutAccounts
        for account in Set(subscriptions.keys).subtracting(accounts).sorted() {
            if let id = subscriptions.removeValue(forKey: account) { router.hub.remove(id) }
            router.hub.spaces[account].guardsCallout = false
        }
        for account in accounts where subscriptions[account] == nil {
            if replyPrefix.isEmpty {
                replyPrefix = Array("$SYS._INBOX.a\(String(shard.random.next(), radix: 36)).".utf8)
            }
            let interest = Interest(subject: replyPrefix + ">".utf8, queue: nil, account: account)
            subscriptions[account] = router.hub.add(.handler(self), interest)
            router.hub.spaces[account].guardsCallout = true
        }
    }

    func send(_ callout: Callout, for connection: ConnectionID, until deadline: Instant) {
        let account = callout.account
        guard subscriptions[account] != nil else {
            return finish(connection, .failure(.unanswered))
        }
        guard pending[connection] == nil, pendingCounts[account, default: 0] < Self.pendingMax
        else {
            return finish(connection, .failure(.busy))
        }
        // The key is unpredictable, so only a client that has seen the request can reply.
        let reply = replyPrefix + "\(connection.rawValue).\(callout.userKey)".utf8
        pending[connection] = Pending(
            account: account,
            userKey: callout.userKey,
            reply: reply,
            deadline: deadline
        )
        pendingCounts[account, default: 0] += 1
        if !route(callout, replyingTo: reply) { fail(connection) }
    }

    /// Returns whether the request has a receiver.
    private func route(_ callout: Callout, replyingTo reply: [UInt8]) -> Bool {
        let space = router.hub.spaces[callout.account]
        space.guardsCallout = false
        defer { space.guardsCallout = true }
        let replyStart = CalloutSettings.subject.count
        let headersStart = replyStart + reply.count
        let payloadStart = headersStart + callout.headers.count
        var bytes = CalloutSettings.subject + reply + callout.headers
        bytes.append(contentsOf: callout.payload.revealed.utf8)
        return bytes.withUnsafeBytes { bytes in
            let headers = UnsafeRawBufferPointer(rebasing: bytes[headersStart..<payloadStart])
            let message = NATSPublish(
                subject: .init(rebasing: bytes[..<replyStart]),
                reply: .init(rebasing: bytes[replyStart..<headersStart]),
                headers: headers.isEmpty ? nil : headers,
                payload: .init(rebasing: bytes[payloadStart...])
            )
            // The request has credentials, so no export passes it on and no topic stores it.
            return router.dispatch(message, from: .node(in: space, followsImports: false))
                .hasReceiver
        }
    }

    func receive(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        in space: AccountSpace,
        from sender: NATSClient?
    ) -> Bool {
        let digits = target.dropFirst(replyPrefix.count).prefix { $0 != UInt8(ascii: ".") }
        guard let number = UInt64(String(decoding: digits, as: UTF8.self)) else { return false }
        let connection = ConnectionID(rawValue: number)
        guard let request = pending[connection], request.account == space.name,
            request.reply.elementsEqual(target)
        else { return false }
        cancel(connection)
        let payload = message.payload.count > Self.replyBytesMax ? [] : Array(message.payload)
        let reply = Callout(
            account: request.account,
            userKey: request.userKey,
            payload: Secret(ByteString(bytes: payload))
        )
        finish(connection, .success(reply))
        return true
    }

    func reach(of subject: [UInt8], in space: AccountSpace) -> Reach { .none }

    /// Forgets the request of a connection, if it has one.
    func cancel(_ connection: ConnectionID) {
        guard let account = pending.removeValue(forKey: connection)?.account else { return }
        let count = pendingCounts[account, default: 1] - 1
        pendingCounts[account] = count == 0 ? nil : count
    }

    /// Ends the requests whose service has not replied in time.
    func sweep() {
        let late = pending.filter { $0.value.deadline <= shard.now }.keys
        for connection in late.sorted(by: { $0.rawValue < $1.rawValue }) { fail(connection) }
    }

    private func fail(_ connection: ConnectionID) {
        cancel(connection)
        finish(connection, .failure(.unanswered))
    }
}

extension AccountSpace {
    /// Whether a message to `subject` would pose as a request of the account's auth callout.
    func reserves(_ subject: UnsafeRawBufferPointer) -> Bool {
        guardsCallout && subject.elementsEqual(CalloutSettings.subject)
    }
}
