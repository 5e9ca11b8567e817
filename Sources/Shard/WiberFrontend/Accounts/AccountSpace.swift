import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberShardContext
import WiberSubject

/// The subjects of one account on this node (docs/design/accounts.md#accounts-in-names).
///
/// Each account has a table of its own, so no pattern can match a subject of another account.
final class AccountSpace {
    let name: AccountName
    let mapper: PublishMapper
    /// Whether the account's clients may use the JetStream API.
    private(set) var hasJetStream = false
    /// Whether the account imports a service, which may take requests below `$JS.`.
    private(set) var importsServices = false
    /// Whether the account imports a stream, so that its subscribers count in other accounts.
    private(set) var importsStreams = false
    /// Whether the account has an auth callout, whose subject only the node itself may use.
    @exclusivity(unchecked) var guardsCallout = false
    /// It skips the dynamic exclusivity check, because the table calls nothing outside itself.
    @exclusivity(unchecked) var table: SubjectTable
    /// The subscriptions of nodes to private subjects, which no client's wildcard can match.
    private var privateTable: SubjectTable?
    private let seed: UInt64

    private let shard: ShardContext

    init(_ name: AccountName, _ shard: ShardContext, seed: UInt64) {
        self.name = name
        self.shard = shard
        self.seed = seed
        mapper = PublishMapper(shard)
        table = SubjectTable(seed: seed)
        reload()
    }

    /// Applies the account's current settings.
    func reload() {
        let (account, links) = (shard.accounts[name], shard.accounts.links(of: name))
        hasJetStream = account?.jetStream != nil
        mapper.serveDomain(hasJetStream)
        importsServices = links.contains { $0.rule.kind == .service }
        importsStreams = links.contains { $0.rule.kind == .stream }
        // The mappings of the global account are outside of `accounts`.
        if !name.isGlobal { mapper.reload(account?.mappings ?? []) }
    }

    /// Adds a subscription, and returns whether its subject is valid.
    func insert(
        _ id: SubscriptionID,
        _ interest: Interest,
        for target: NATSSubscription.Target
    ) -> Bool {
        interest.subject.withUnsafeBytes { subject in
            guard Self.isPrivate(subject, target) else {
                return table.insert(id, subject, queue: interest.queue)
            }
            if privateTable == nil { privateTable = SubjectTable(seed: seed) }
            return privateTable?.insert(id, subject, queue: interest.queue) == true
        }
    }

    /// Removes a subscription, and returns whether it was present.
    func remove(_ id: SubscriptionID, _ subscription: NATSSubscription) -> Bool {
        let queue = subscription.interest.queue
        return subscription.interest.subject.withUnsafeBytes { subject in
            Self.isPrivate(subject, subscription.target)
                ? privateTable?.remove(id, subject, queue: queue) == true
                : table.remove(id, subject, queue: queue)
        }
    }

    private static func isPrivate(
        _ subject: UnsafeRawBufferPointer,
        _ target: NATSSubscription.Target
    ) -> Bool {
        switch target {
        case .node, .handler: NATSReserved.isPrivate(subject)
        case .client(let client, _): client.hasPrivateInbox && NATSReserved.isPrivate(subject)
        case .leaf, .topic, .link: false
        }
    }

    /// Returns the subscriptions that match a subject, and charges the search to the turn.
    func match(_ subject: UnsafeRawBufferPointer) -> SubjectMatches {
        if NATSReserved.isPrivate(subject) {
            if privateTable == nil { privateTable = SubjectTable(seed: seed) }
            shard.work.charge(steps: 4)
            // Most are reply subjects that occur once, and would only churn the cache.
            if let id = privateTable?.onlyMatch(subject) { return SubjectMatches(only: id) }
            if let matches = privateTable?.match(subject) { return matches }
        }
        let matches = table.match(subject)
        shard.work.charge(steps: table.takeSteps() + matches.plain.count + matches.queues.count)
        return matches
    }
}

/// The spaces of the accounts that have had a client, a topic or a subscription on this node.
final class AccountSpaces {
    let global: AccountSpace

    private let shard: ShardContext
    private let seed: UInt64
    private var others: [AccountName: AccountSpace] = [:]

    init(_ shard: ShardContext, seed: UInt64) {
        self.shard = shard
        self.seed = seed
        global = AccountSpace(.global, shard, seed: seed)
        global.mapper.reload(shard.configuration.mappings)
    }

    /// The space of an account, which the first use creates.
    subscript(name: AccountName) -> AccountSpace {
        if let space = existing(name) { return space }
        let space = AccountSpace(name, shard, seed: seed)
        others[name] = space
        return space
    }

    /// The space of an account; `nil` if nothing has used it, so that it has no subscription.
    func existing(_ name: AccountName) -> AccountSpace? { name.isGlobal ? global : others[name] }

    /// All spaces, with the global one first, and the others ordered by name.
    var all: [AccountSpace] { [global] + others.values.sorted { $0.name < $1.name } }
}
