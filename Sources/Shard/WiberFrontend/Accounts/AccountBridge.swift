import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberConsumer
import WiberJetStream
import WiberShardContext
import WiberSubject

/// Carries messages from one account to another, along its imports
/// (docs/design/accounts.md#imports).
///
/// Only the node on which a message is published passes it on. It routes the message again in the
/// other account, so the other nodes never see that it has crossed. The replies of a service return
/// to this node, which subscribes to `_R_.<node>.*`.
final class AccountBridge: MessageHandler {
    /// Returns how well a subject's subscribers can be reached.
    var reach: ([UInt8], Audience, AccountSpace) -> Reach = { _, _, _ in .none }

    private let shard: ShardContext
    private unowned let router: NATSRouter
    private let replies: ReplyTable

    /// The longest chain of imports that a message follows.
    private static let depthMax = 8
    /// The most links that one message follows after its first ones, because chains can multiply.
    private static let chainedMax = 256
    /// The most links of one importer that a message follows, because each repeats its fan-out.
    static let overlappingMax = 16

    /// The links of each importer, with their subscriptions.
    private var installed: [AccountName: [(link: AccountLink, id: SubscriptionID?)]] = [:]
    /// The subscriptions for replies, which stay when their service is withdrawn.
    private var replySubscriptions: [AccountName: SubscriptionID] = [:]
    /// The pairs of accounts between which a service exists.
    private var partners: Set<[AccountName]> = []
    /// The start of this node's reply subjects; empty until a service is imported.
    private var replyPrefix: [UInt8] = []
    private var depth = 0
    private var chainedCount = 0
    private var nextWarning = Instant.zero
    private var counters = (forwarded: UInt64(0), dropped: UInt64(0))

    init(_ lower: FrontendDependencies, _ router: NATSRouter) {
        shard = lower.shard
        self.router = router
        replies = ReplyTable(shard, router.sessions.clientMemory)
    }

    // MARK: Settings

    /// Makes the subscriptions match the imports that are in force.
    func reload() {
        for space in router.hub.spaces.all { space.reload() }
        let links = shard.accounts.links
        for importer in Set(installed.keys).union(links.map(\.importer)).sorted() {
            let wanted = shard.accounts.links(of: importer)
            guard wanted != installed[importer]?.map(\.link) else { continue }
            if Mutant.withdrawnImportKept.isOn { installed[importer] = nil }
            for case (_, let id?) in installed[importer] ?? [] { router.hub.remove(id) }
            installed[importer] = wanted.isEmpty ? nil : wanted.map { ($0, install($0)) }
            router.hub.watch.recordAll()
        }
        partners = Set(
            links.filter { $0.rule.kind == .service }.flatMap {
                [[$0.source, $0.destination], [$0.destination, $0.source]]
            }
        )
    }

    private func install(_ link: AccountLink) -> SubscriptionID? {
        if link.rule.kind == .service {
            // A reply may itself have a reply subject.
            for account in [link.destination, link.source] { subscribeToReplies(in: account) }
        }
        let target = NATSSubscription.Link(link, to: router.hub.spaces[link.destination])
        return router.hub.add(
            .link(target),
            Interest(subject: link.transform.source, queue: nil, account: link.source)
        )
    }

    /// Lets the clients of an account send replies to this node.
    func subscribeToReplies(in account: AccountName) {
        guard replySubscriptions[account] == nil else { return }
        if replyPrefix.isEmpty {
            replyPrefix = Array("_R_.n\(String(shard.random.next(), radix: 36)).".utf8)
        }
        let interest = Interest(subject: replyPrefix + "*".utf8, queue: nil, account: account)
        replySubscriptions[account] = router.hub.add(.handler(self), interest)
    }

    func sweep() { replies.sweep() }

    // MARK: Messages

    /// Passes a message to the other account of a link, and returns whether it has a receiver there.
    func forward(_ admitted: Admitted, through link: NATSSubscription.Link) -> Bool {
        shard.work.charge(bytes: 16 * admitted.subject.count + 8 * WorkMeter.step)
        return nested {
            let (original, sender) = (admitted.messages[0], admitted.origin.sender)
            let token = rememberReply(of: admitted, through: link)
            let origin = admitted.origin.crossing(link, reply: original.reply)
            let routing = withReply(token, original) { message in
                try? router.gate.admit(message, by: admitted.target, from: origin, router.dispatch)
            }
            if let token, routing?.hasReceiver != true { replies.remove(token) }
            guard let routing else { return drop() }
            // A service's request has paused its own sender.
            if origin.sender == nil, routing.hitCongestedLink, let sender { router.stall(sender) }
            return routing.hasReceiver || routing.topic != nil
        }
    }

    private func rememberReply(
        of admitted: Admitted,
        through link: NATSSubscription.Link
    ) -> UInt64? {
        guard link.value.rule.kind == .service else { return nil }
        // The reply's token and the header that describes the client cost far more than routing.
        shard.work.charge(steps: 96)
        return admitted.messages[0].reply.flatMap {
            remember(
                $0,
                in: link.value.source,
                for: link.value.destination,
                allowsSeveral: link.value.export.allowsSeveralReplies,
                until: shard.now + link.value.export.replyLifetime,
                admitted.origin.sender
            )
        }
    }

    /// Logs a problem of a message from another account, at most once a minute.
    func warn(_ text: StaticString, subject: UnsafeRawBufferPointer, _ origin: MessageOrigin) {
        guard nextWarning <= shard.now, let source = origin.source else { return }
        nextWarning = shard.now + .seconds(60)
        let shown = ByteString(bytes: subject.prefix(256))
        shard.trace(
            .warning,
            text,
            [("subject", shown), ("from", source), ("to", origin.space.name)]
        )
    }

    // MARK: Replies

    func receive(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        in space: AccountSpace,
        from sender: NATSClient?
    ) -> Bool {
        guard let (token, entry) = entry(for: target, in: space) else { return false }
        if !entry.allowsSeveral { replies.remove(token) }
        shard.work.charge(steps: 8)
        let onward = message.reply.flatMap {
            remember(
                $0,
                in: space.name,
                for: entry.account,
                allowsSeveral: entry.allowsSeveral,
                until: entry.deadline,
                sender
            )
        }
        return nested {
            entry.subject.withUnsafeBytes { subject in
                withReply(onward, message) { message in
                    let origin = MessageOrigin.reply(
                        from: space.name,
                        to: router.hub.spaces[entry.account]
                    )
                    var reply = message
                    // A consumer's message keeps the subject under which it was stored.
                    let isDelivery = !reply.subject.elementsEqual(target)
                    if !isDelivery { reply.subject = subject }
                    return router.dispatch(reply, by: isDelivery ? subject : nil, from: origin)
                        .hasReceiver
                }
            }
        }
    }

    func reach(of subject: [UInt8], in space: AccountSpace) -> Reach {
        guard depth < Self.depthMax,
            let (_, entry) = subject.withUnsafeBytes({ entry(for: $0, in: space) })
        else { return .none }
        depth += 1
        defer { depth -= 1 }
        return reach(entry.subject, .anyone, router.hub.spaces[entry.account])
    }

    private func entry(
        for subject: UnsafeRawBufferPointer,
        in space: AccountSpace
    ) -> (token: UInt64, entry: ReplyTable.Entry)? {
        let markLength = subject.last == NATSReserved.privateReplyMark ? 1 : 0
        let text = subject.dropFirst(replyPrefix.count).dropLast(markLength)
        let digits = String(decoding: text, as: UTF8.self)
        guard let token = UInt64(digits, radix: 36), let entry = replies[token],
            entry.responder == space.name,
            partners.contains([entry.account, space.name]) || space.name == shard.accounts.system
        else { return nil }
        return (token, entry)
    }

    /// Returns the token that stands for a reply subject; `nil` if the subject crosses unchanged.
    private func remember(
        _ reply: UnsafeRawBufferPointer,
        in account: AccountName,
        for responder: AccountName,
        allowsSeveral: Bool,
        until deadline: Instant,
        _ sender: NATSClient?
    ) -> UInt64? {
        // Clients read a delivery's numbers from its ack subject, which needs an import of its own.
        guard !reply.starts(with: AckSubject.start) else { return nil }
        return replies.add(
            ReplyTable.Entry(
                responder: responder,
                account: account,
                subject: Array(reply),
                allowsSeveral: allowsSeveral,
                deadline: deadline,
                owner: sender?.connection
            )
        )
    }

    private func withReply<Value>(
        _ token: UInt64?,
        _ message: NATSPublish,
        _ body: (NATSPublish) -> Value
    ) -> Value {
        guard let token else { return body(message) }
        let isMarked = message.reply.map(NATSReserved.isReadByNode) == true
        let mark = isMarked ? [NATSReserved.privateReplyMark] : []
        return (replyPrefix + String(token, radix: 36).utf8 + mark).withUnsafeBytes { reply in
            var message = message
            message.reply = reply
            return body(message)
        }
    }

    // MARK: Limits

    /// Runs one step of a message's way, unless the message has come too far.
    private func nested(_ body: () -> Bool) -> Bool {
        chainedCount = depth == 0 ? 0 : chainedCount + 1
        guard depth < Self.depthMax, chainedCount <= Self.chainedMax else { return drop() }
        depth += 1
        defer { depth -= 1 }
        counters.forwarded += 1
        return body()
    }

    /// Counts a link among those that one message matches, and returns whether it may follow it.
    func admit(_ link: NATSSubscription.Link, among counts: inout [AccountName: Int]) -> Bool {
        counts[link.value.importer, default: 0] += 1
        return counts[link.value.importer, default: 0] <= Self.overlappingMax || drop()
    }

    private func drop() -> Bool {
        counters.dropped += 1
        return false
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_imported_messages_total",
                "Messages and replies passed from one account to another.",
                counters.forwarded
            ),
            .counter(
                "wiber_imported_messages_dropped_total",
                "Messages not passed on because of their subject, their headers, or too many imports.",
                counters.dropped
            ),
            .gauge(
                "wiber_service_requests_pending",
                "Requests to other accounts whose replies this node still accepts.",
                replies.count
            ),
            .counter(
                "wiber_service_requests_evicted_total",
                "Requests to other accounts that were forgotten because too many were pending.",
                replies.evictedCount
            ),
        ]
    }
}
