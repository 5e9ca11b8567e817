package import WiberAuth
package import WiberBase
import WiberFrontend
import WiberJSON
package import WiberShardContext
import WiberSubject

/// Describes the accounts: `/accountz`, `/accstatz` and the metrics with an `account` label.
///
/// Nothing is counted for each message. A report adds the counters of the open connections to
/// those that closed connections have left.
package final class AccountMonitor {
    /// The error for a request that names an unknown account.
    package static let unknownText =
        "The account does not exist. ACCOUNTZ and /accountz list all accounts."

    private let shard: ShardContext
    private let sessions: SessionTable
    private let inspector: RouterInspector

    /// The maximum number of accounts that have metrics.
    private static let labelledMax = 1_000

    /// The traffic of the connections that have closed.
    private var past: [AccountName: AccountUse] = [:]

    init(_ shard: ShardContext, _ frontend: Frontend) {
        self.shard = shard
        (sessions, inspector) = (frontend.sessions, frontend.inspector)
    }

    // MARK: Counting

    /// The account of a client; `nil` before it has authenticated, and for another node's read.
    ///
    /// A request of the HTTP API has none either, because its user may be from another account.
    func account(of session: Session) -> AccountName? {
        if session.port.isLeaf, session.identity == nil { return session.account }
        guard let identity = session.identity, identity.origin != .inProcess else { return nil }
        return identity.user != nil || !sessions.policy(of: session).isEnabled
            ? session.account : nil
    }

    /// Keeps the counters of a connection that is closing.
    func closed(_ session: Session) {
        let client = inspector.client(session)
        guard client.isRouted else { return }
        past[session.account, default: AccountUse()].addTraffic(of: client)
    }

    /// The figures of one account.
    func use(of account: AccountName) -> AccountUse { uses(of: account)[account] ?? AccountUse() }

    /// The figures of one account, or of all that have had a client; it takes O(clients) time.
    func uses(of wanted: AccountName? = nil) -> [AccountName: AccountUse] {
        shard.work.charge(steps: 4 * sessions.count)
        var uses = past.filter { wanted ?? $0.key == $0.key }
        for (account, count) in sessions.counters.slowConsumersOfAccount
        where wanted ?? account == account {
            uses[account, default: AccountUse()].slowConsumers = count
        }
        for session in sessions.values where wanted ?? session.account == session.account {
            guard let account = account(of: session) else { continue }
            var use = uses[account] ?? AccountUse()
            if session.port.isLeaf { use.leaves += 1 } else { use.connections += 1 }
            if case let client = inspector.client(session), client.isRouted {
                use.subscriptions += UInt64(client.subscriptionCount)
                use.addTraffic(of: client)
            }
            uses[account] = use
        }
        return uses
    }

    /// The users who are connected in one account, or in all; it takes O(clients) time.
    ///
    /// The stored users that `isListed` refuses count as one user `*`, so a fleet is one entry.
    package func connectedUsers(
        in wanted: AccountName?,
        isListed: @escaping (User) -> Bool
    ) -> Scan<[ConnectedUser]> {
        var rest = User(name: "*", proof: .none)
        rest.storedSince = 0
        shard.work.charge(steps: 4 * sessions.count)
        var positions: [AccountName: [ByteString: Int]] = [:]
        let found = sessions.scan(into: [ConnectedUser]()) { [self] found, session in
            guard let account = account(of: session), wanted ?? account == account else { return }
            var user = session.identity?.user
            if let known = user, known.storedSince != nil, !isListed(known) { user = rest }
            let position = positions[account]?[user?.name ?? ""] ?? found.count
            if position == found.count {
                positions[account, default: [:]][user?.name ?? ""] = position
                found.append(ConnectedUser(account: account, user: user))
            }
            found[position].connections += 1
        }
        func key(_ entry: ConnectedUser) -> (AccountName, ByteString) {
            (entry.account, entry.user?.name ?? "")
        }
        return found.page(offset: 0, limit: .max) { key($0) < key($1) }.map(\.elements)
    }

    // MARK: Pages

    /// The JSON of `/accstatz`, which leaves out an account without clients unless it is asked for.
    package func accstatzJSON(_ query: MonitoringQuery) -> [UInt8] {
        let uses = uses(of: query.account)
        let names = shard.accounts.all.map(\.name).filter { name in
            guard query.account == nil else { return name == query.account }
            let isUsed = uses[name].map { $0.connections + $0.leaves > 0 } == true
            return (query.accounts.isEmpty || query.accounts.contains(name))
                && (query.includesUnused || isUsed)
        }
        return MonitoringPage.json(shard) { json in
            json.array("account_statz", names) { json, name in
                json.object { (uses[name] ?? AccountUse()).write(of: name, into: &$0) }
            }
        }
    }

    /// The JSON of `/accountz`, which lists the accounts or describes one; `nil` if that is unknown.
    package func accountzJSON(_ query: MonitoringQuery) -> [UInt8]? {
        let detail = query.account.flatMap(detailJSON)
        guard detail != nil || query.account == nil else { return nil }
        return MonitoringPage.json(shard) { json in
            json.field("system_account", shard.accounts.system.description)
            guard let detail else {
                return json.array("accounts", shard.accounts.all) { $0.string($1.name.description) }
            }
            json.key("account_detail")
            json.rawValue(detail)
        }
    }

    /// The description of an account; `nil` if it does not exist.
    func detailJSON(of name: AccountName) -> [UInt8]? {
        guard let account = shard.accounts[name] else { return nil }
        let use = use(of: name)
        var json = JSONWriter()
        json.object { json in
            json.field("account_name", name.description)
            json.field(
                "update_time",
                shard.time.wall(at: shard.limits.reloadedAt ?? shard.startedAt)
            )
            if name == shard.accounts.system { json.field("is_system", true) }
            json.field("expired", false)
            json.field("complete", true)
            json.field(
                "jetstream_enabled",
                shard.configuration.jetStream.isEnabled && account.jetStream != nil
            )
            json.field("leafnode_connections", use.leaves)
            json.field("client_connections", use.connections)
            json.field("subscriptions", use.subscriptions)
            writeSharing(of: account, into: &json)
            json.object("sublist_stats") { json in
                json.field("num_subscriptions", use.subscriptions)
                MonitoringPage.writeMatches(
                    inspector.matches(in: name),
                    into: &json
                )
            }
        }
        return json.bytes
    }

    private func writeSharing(of account: Account, into json: inout JSONWriter) {
        json.array("exports", account.exports) { json, export in
            json.object { json in
                json.field("subject", export.subject)
                json.field("type", export.kind.rawValue)
                if export.kind == .service {
                    json.field(
                        "response_type",
                        export.allowsSeveralReplies ? "Stream" : "Singleton"
                    )
                }
                guard let importers = export.importers else { return }
                json.array("approved_accounts", importers.sorted()) { $0.string($1.description) }
            }
        }
        let invalid = Set(
            shard.accounts.problems.filter { $0.importer == account.name }.map(\.position)
        )
        json.array("imports", account.imports.indices) { json, position in
            let rule = account.imports[position]
            json.object { json in
                json.field("subject", rule.subject)
                json.field("account", rule.account.description)
                json.field("local_subject", rule.localSubject ?? rule.subject)
                json.field("type", rule.kind.rawValue)
                json.field("invalid", invalid.contains(position))
                json.field("share", rule.sharesClient)
            }
        }
    }

    // MARK: Metrics

    /// The series of each account, if there is one besides the global and the system account.
    package var metrics: [Metric] {
        guard shard.accounts.hasTenants else { return [] }
        let uses = uses()
        let names = uses.keys.filter { shard.accounts[$0] != nil }.sorted().prefix(Self.labelledMax)
        let series = names.flatMap { name in
            Self.metrics(of: uses[name] ?? AccountUse()).map { metric in
                var labelled = metric
                labelled.labels = [("account", name.description)]
                return labelled
            }
        }
        return series.sorted { $0.name < $1.name }
    }

    private static func metrics(of use: AccountUse) -> [Metric] {
        [
            .gauge(
                "wiber_account_clients",
                "Open client connections of the account.",
                use.connections
            ),
            .gauge(
                "wiber_account_subscriptions",
                "NATS subscriptions of the account's clients.",
                use.subscriptions
            ),
            .counter(
                "wiber_account_messages_received_total",
                "Messages received from the account's NATS clients.",
                use.received.messages
            ),
            .counter(
                "wiber_account_bytes_received_total",
                "Message bytes received from the account's NATS clients.",
                use.received.bytes
            ),
            .counter(
                "wiber_account_messages_sent_total",
                "Messages sent to the account's NATS clients.",
                use.sent.messages
            ),
            .counter(
                "wiber_account_bytes_sent_total",
                "Message bytes sent to the account's NATS clients.",
                use.sent.bytes
            ),
            .counter(
                "wiber_account_slow_consumers_total",
                "Clients of the account disconnected for reading too slowly.",
                use.slowConsumers
            ),
        ]
    }
}
