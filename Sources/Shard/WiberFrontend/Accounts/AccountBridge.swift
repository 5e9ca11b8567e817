import WiberAuth
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberJetStreamService
import WiberShardContext
import WiberSubject

/// Carries messages from one account to another, along its imports (decision 72).
///
/// Only the node on which a message is published passes it on. It routes the message again in the
/// other account, so the other nodes never see that it has crossed. The replies of a service return
/// to this node, which subscribes to `_R_.<node>.*`.
final class AccountBridge: MessageHandler {
    /// Stores a client's request in another account's topic, which acknowledges it to the client.
    var store: (NATSPublish, GroupID, NATSClient) -> Void = { _, _, _ in }
    /// Returns how well a subject's subscribers can be reached.
    var reach: ([UInt8], Audience, AccountSpace) -> Reach = { _, _, _ in .none }

    private let shard: ShardContext
    private unowned let router: NATSRouter
    private let jetStream: RequestRouter?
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
    /// The reply subject that the client has chosen for the request that is being passed on.
    private var clientReply: UnsafeRawBufferPointer?
    private var counters = (forwarded: UInt64(0), dropped: UInt64(0))

    init(_ lower: FrontendDependencies, _ router: NATSRouter) {
        shard = lower.shard
        self.router = router
        jetStream = shard.configuration.jetStream.isEnabled ? lower.jetStream.router : nil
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
    ///
    /// `storedHops` is the count of republishes if a topic may store the message, and else `nil`.
    func forward(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        through link: NATSSubscription.Link,
        from sender: NATSClient?,
        storedHops: UInt8?
    ) -> Bool {
        shard.work.charge(bytes: 16 * target.count + 8 * WorkMeter.step)
        guard let subject = link.value.transform.apply(to: target),
            subject.count <= NATSPublish.subjectMax
        else { return drop() }
        if depth == 0 { clientReply = message.reply }
        return nested {
            subject.withUnsafeBytes { subject in
                // Only the node's own subscriptions receive on these subjects.
                guard !subject.starts(with: "_R_.".utf8) else { return drop() }
                var message = message
                if message.subject.elementsEqual(target) { message.subject = subject }
                if link.value.rule.kind == .service {
                    guard link.value.covers(request: subject) else { return drop() }
                    return request(message, by: subject, link, from: sender, storedHops: storedHops)
                }
                // Without a sender, a slow subscriber cannot pause the exporter's publisher.
                let routing = router.route(
                    message,
                    by: subject,
                    in: link.destination,
                    from: nil,
                    followsLinks: false
                )
                if routing.hitCongestedLink, let sender { router.stall(sender) }
                if let storedHops, let topic = routing.topic {
                    capture(message, in: topic, hops: storedHops)
                }
                return routing.hasReceiver || routing.topic != nil
            }
        }
    }

    private func request(
        _ original: NATSPublish,
        by subject: UnsafeRawBufferPointer,
        _ link: NATSSubscription.Link,
        from sender: NATSClient?,
        storedHops: UInt8?
    ) -> Bool {
        // The reply's token and the header that describes the client cost far more than routing.
        shard.work.charge(steps: 96)
        let export = link.value.export
        let token = original.reply.flatMap {
            remember(
                $0,
                in: link.value.source,
                for: link.value.destination,
                allowsSeveral: export.allowsSeveralReplies,
                until: shard.now + export.replyLifetime,
                sender
            )
        }
        let headers = RequestInfo.headers(
            replacing: original.headers,
            link.value,
            from: sender,
            shard
        )
        let (isAPI, routing) = withReply(token, original) { message in
            headers.withUnsafeBytes { headers in
                var message = message
                let isAPI = sender.map { perform(message, through: link, from: $0) } ?? false
                message.headers = headers
                return (
                    isAPI,
                    router.route(
                        message,
                        by: subject,
                        in: link.destination,
                        from: sender,
                        followsLinks: !isAPI,
                        storedHops: storedHops
                    )
                )
            }
        }
        if let token, !isAPI, !routing.hasReceiver { replies.remove(token) }
        guard let topic = routing.topic else { return isAPI || routing.hasReceiver }
        var stored = original
        stored.reply = clientReply
        RequestInfo.without(stored) { stored in
            if let sender {
                store(stored, topic, sender)
            } else if let storedHops {
                capture(stored, in: topic, hops: storedHops)
            }
        }
        return true
    }

    /// Stores a message that no client waits for, unless its headers are not allowed to an outsider.
    private func capture(_ message: NATSPublish, in topic: GroupID, hops: UInt8) {
        guard let headers = message.headers else {
            return router.store(message, in: topic, hops: hops)
        }
        // In a republished message, only a rollup still has an effect.
        let options = PublishOptions(headers)
        let isRefused =
            hops > 0
            ? options.replacesAll(in: headers)
            : options.reachesOtherSubjects(in: headers)
                || NATSFrontend.refusal(options, in: headers) != nil
        if isRefused {
            counters.dropped += 1
        } else if NATSHeaders.hasStatus(headers) {
            NATSHeaders.withoutStatus(headers).withUnsafeBytes { headers in
                var plain = message
                plain.headers = headers
                router.store(plain, in: topic, hops: hops)
            }
        } else {
            router.store(message, in: topic, hops: hops)
        }
    }

    /// Passes a client's request to another account's JetStream or `$SYS` API, if one answers it.
    private func perform(
        _ message: NATSPublish,
        through link: NATSSubscription.Link,
        from client: NATSClient
    ) -> Bool {
        let space = link.destination
        if router.system?.take(message, in: space, from: client, importer: link.value.importer)
            == true
        {
            return true
        }
        guard JetStreamSubject.isJetStream(message.subject), let jetStream,
            router.isOwnRequest(message.subject, in: space, jetStream)
        else { return false }
        guard space.hasJetStream else { return jetStream.refuseDisabled(message, in: space.name) }
        let isWholeAPI = ["$JS.API.>", "$JS.>", ">"].contains(link.value.export.subject)
        if !isWholeAPI, jetStream.refuseBeyondExport(message, in: space.name) { return true }
        // The user's other rules name subjects of its own account, and have been checked.
        let denied = client.session.permit?.permissions.subscribe.deny ?? []
        let permissions = denied.isEmpty ? nil : Permissions(subscribe: SubjectRules(deny: denied))
        let endpoint = jetStream.route(message, in: space.name, with: permissions) {
            clientReply.flatMap { router.subscription(of: client, to: $0)?.rawValue }
        } isPrivate: { _ in
            false
        }
        if endpoint?.isAdministrative == true {
            let action =
                "publish \(String(decoding: message.subject, as: UTF8.self)) in \(space.name)"
            router.sessions.accessLog.audit(client.session, action, outcome: "requested")
        }
        return endpoint != nil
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
                    var reply = message
                    // A consumer's message keeps the subject under which it was stored.
                    if reply.subject.elementsEqual(target) { reply.subject = subject }
                    return router.route(
                        reply,
                        by: subject,
                        in: router.hub.spaces[entry.account],
                        from: nil,
                        followsLinks: false
                    ).hasReceiver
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
        let digits = String(decoding: subject.dropFirst(replyPrefix.count), as: UTF8.self)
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
        guard !reply.starts(with: "$JS.ACK.".utf8) else { return nil }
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
        return (replyPrefix + String(token, radix: 36).utf8).withUnsafeBytes { reply in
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
                "Messages not passed on because of their subject, their headers or too many imports.",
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
