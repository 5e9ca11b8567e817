import WiberBase
import WiberCluster
import WiberMeta
import WiberShardContext

/// The part of the service that belongs to one account.
final class MQTTSpace {
    let account: AccountName
    let context: MQTTContext
    let inbox: ReplyInbox
    let store: MQTTStore
    let setup: TopicSetup
    let dropped: DroppedPublishes
    let leases = LeaseTable()
    let pendingFilters = PendingFilters()
    var refused = RefusedSubjects()
    private(set) lazy var monitor = SessionMonitor(self)

    private var tagSeed: UInt32?

    init(_ account: AccountName, _ context: MQTTContext) {
        self.account = account
        self.context = context
        inbox = ReplyInbox(account, context)
        store = MQTTStore(inbox)
        setup = TopicSetup(store)
        dropped = DroppedPublishes(store)
        inbox.evict = { [unowned leases] number, reason, completion in
            guard let lease = leases[number] else { return completion() }
            lease.evict(because: reason, then: completion)
        }
    }

    /// The reason why the account takes no publishes in this cluster, if any.
    var closedText: String? {
        context.meta.state.roles.isEmpty ? nil : store.inertText(of: .messages)
    }

    /// The checksum that marks a core message whose stored copy reaches this account's sessions.
    ///
    /// It stops being valid when the message moves to another subject, account or cluster.
    func storedTag(for subject: UnsafeRawBufferPointer) -> UInt64 {
        if tagSeed == nil, let cluster = context.meta.state.clusterID {
            tagSeed = CRC32C.checksum(
                Array("\(context.shard.fingerprint(of: cluster)) \(account)".utf8)
            )
        }
        return UInt64(CRC32C.checksum(subject, from: tagSeed ?? 0))
    }

    func sweep() {
        guard !context.shard.isStopping else { return }
        monitor.sweep()
        dropped.sweep()
        refused.expire(at: context.shard.now)
    }
}
