import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberCluster
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberMeta
import WiberShardContext
import WiberSubject

/// Connects the host's account resolver to the system account and to the meta log
/// (docs/design/security.md#operator-mode).
final class ResolverRelay: MessageHandler {
    private static let subjects = [
        "$SYS.REQ.CLAIMS.*", "$SYS.REQ.ACCOUNT.*.CLAIMS.*", "$SYS.ACCOUNT.*.CLAIMS.UPDATE",
    ]

    private let shard: ShardContext
    private let topicSync: TopicSync
    private let commands: CommandRouter
    private unowned let router: NATSRouter
    /// The subscriptions, and their account; `nil` without the full resolver.
    private var installed: (account: AccountName, ids: [SubscriptionID])?
    /// The freshness that the host was last told.
    private var freshness: TokenAuthority.Freshness
    private var replyCount: UInt64 = 0

    init(_ lower: FrontendDependencies, _ router: NATSRouter) {
        shard = lower.shard
        topicSync = lower.cluster.topicSync
        commands = lower.cluster.commands
        self.router = router
        freshness = shard.configuration.access.tokens.freshness
    }

    /// Subscribes in the system account, if the policy has the full resolver.
    func reload(_ policy: AccessPolicy) {
        let account = policy.tokens.operatorMode?.fullResolver == nil ? nil : policy.accounts.system
        guard account != installed?.account else { return }
        for id in installed?.ids ?? [] { router.hub.remove(id) }
        installed = account.map { account in
            let interests = Self.subjects.map {
                Interest(subject: Array($0.utf8), queue: nil, account: account)
            }
            return (account, interests.compactMap { router.hub.add(.handler(self), $0) })
        }
    }

    /// Tells the host when the meta log has been replayed, or the wait for that has ended.
    func reportFreshness() {
        guard freshness != .current else { return }
        let now: TokenAuthority.Freshness =
            topicSync.areTopicsKnown ? .current : topicSync.holdsRequests ? .syncing : .unconfirmed
        guard now != freshness else { return }
        freshness = now
        shard.emit(.resolve(.freshness(now)))
    }

    func receive(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        in space: AccountSpace,
        from sender: NATSClient?
    ) -> Bool {
        shard.work.charge(bytes: message.payload.count)
        let request = ResolverMessage(
            subject: Array(target),
            reply: message.reply.map { Array($0) },
            payload: Array(message.payload)
        )
        shard.emit(.resolve(.request(request)))
        return true
    }

    func reach(of subject: [UInt8], in space: AccountSpace) -> Reach { .none }

    /// Proposes a JWT for the meta log, and reports the outcome under `token`.
    func store(_ record: AccountRecord, _ token: UInt64) {
        guard commands.taskCount < CommandRouter.tasksMax else {
            return shard.finishCommand(
                token,
                .failed(.overloaded, "Too many commands are in progress. Try again.")
            )
        }
        commands.begin(token, .storeAccount(record))
    }

    func publish(_ message: ResolverMessage) {
        guard let account = installed?.account else { return }
        let payload = message.field.map { envelope($0, message.payload) } ?? message.payload
        let bytes = message.subject + (message.reply ?? []) + payload
        bytes.withUnsafeBytes { bytes in
            let (subjectEnd, start) = (message.subject.count, bytes.count - payload.count)
            let publish = NATSPublish(
                subject: .init(rebasing: bytes[..<subjectEnd]),
                reply: message.reply == nil ? nil : .init(rebasing: bytes[subjectEnd..<start]),
                payload: .init(rebasing: bytes[start...])
            )
            router.routeOwn(publish, in: router.hub.spaces[account])
        }
    }

    private func envelope(_ field: String, _ value: [UInt8]) -> [UInt8] {
        replyCount += 1
        var json = JSONWriter()
        json.object { json in
            json.object("server") { json in
                json.field("name", shard.configuration.serverName)
                json.field("host", shard.ownAddress?.host ?? "")
                json.field("id", shard.serverID)
                json.field("cluster", shard.configuration.cluster)
                json.field("ver", ServerInfo.protocolVersion)
                json.field("jetstream", shard.configuration.jetStream.isEnabled)
                json.field("seq", replyCount)
                json.field("time", shard.time.wall.apiText)
            }
            json.key(field)
            json.rawValue(value)
        }
        return json.bytes
    }
}
