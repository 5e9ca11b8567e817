import Hummingbird
import WiberAuth
import WiberBase
import WiberCredentials
import WiberManagementAPI
import WiberMonitoring
import WiberNIO
import WiberNode
import WiberShardContext

/// The routes that describe the users and the accounts, with their connections to all nodes.
struct UserRoutes: Sendable {
    private let host: ShardHost
    private let remote: RemoteDocuments
    private let node: String
    private let calls = CallLimit(16)

    /// `node` is the ID of this node.
    init(host: ShardHost, remote: RemoteDocuments, node: String) {
        self.host = host
        self.remote = remote
        self.node = node
    }

    func add(to router: APIRouter) {
        router.on(API.access.connected) { call in
            let window = call.query("last").map { last in
                UserListPage.Window(
                    first: ByteString(call.query("first") ?? ""),
                    last: ByteString(last),
                    search: ByteString(call.query("search") ?? "")
                )
            }
            return try await local(in: call.query("acc").flatMap { AccountName($0) }, window)
        }
        router.respond(to: API.access.user) { call in
            try await calls.respond { .json(try await user(named: ByteString(call.name)).json) }
        }
        router.respond(to: API.access.users) { call in
            try await calls.respond { try await users(call) }
        }
        router.respond(to: API.cluster.accounts) { call in
            try call.page(of: await accounts()) { $0 }
        }
        router.respond(to: API.cluster.account) { _ in
            try await calls.respond { .json(try await account().json) }
        }
    }

    private func users(_ call: APICall<NoBody>) async throws -> Response {
        let range = try call.page()
        let account = Caller.current.coversAllAccounts ? nil : Caller.current.account
        var listing = UserListing()
        // During an outage, an operator needs to see which users this node admits.
        if host.authenticator.policy.storedUsersRefusal == nil {
            do { try await host.confirmUsers() } catch { listing.stale = true }
        }
        let policy = try await host.appliedUsers().policy
        var page = UserListPage(
            policy,
            in: account,
            search: call.query("search") ?? "",
            range: range
        )
        let (connected, unreachable) = try await everywhere(in: account, page.window)
        page.add(connected: connected)
        listing.authentication =
            policy.tokens.operatorMode != nil ? "operator" : policy.isEnabled ? "users" : "none"
        listing.callout = !policy.tokens.calloutAccounts.isEmpty
        listing.users = page.entries
        listing.unreachable = unreachable
        return .page(listing.json, total: page.total)
    }

    private func user(named name: ByteString) async throws -> UserEntry {
        let account = Caller.current.account
        try await host.confirmUsers()
        let policy = try await host.appliedUsers().policy
        let configured = policy.usersOfAllPorts.first { $0.name == name && $0.account == account }
        var found = configured.map { UserEntry(configured: $0) }
        if let stored = policy.stored[name], stored.account == account {
            found = UserEntry(stored: stored, under: policy)
        }
        guard var entry = found else { throw APIFailure.noUser(name) }
        let key = UserListPage.Window.key(account, name)
        let window = UserListPage.Window(first: key, last: key)
        let (connected, _) = try await everywhere(in: account, window)
        let isStored = entry.revision != nil
        for other in connected where other.name == entry.name {
            if (other.source != nil) == isStored { entry.connections &+= other.connections }
        }
        return entry
    }

    /// Lists all accounts, with the use of the limits of `only`, or of all if that is `nil`.
    private func accounts(measuring only: AccountName? = nil) async throws -> [AccountSummary] {
        let snapshot = try await host.scan { $0.healthSnapshot(of: only, withNodeDetails: false) }
        var storage: [String: [AccountStorage]] = [:]
        for pool in StoragePool.all(of: snapshot.topics) {
            if let use = pool.use { storage[pool.key.account.description, default: []].append(use) }
        }
        return try [AccountSummary](json: await host.scan { $0.accountListing() }.json).map {
            var summary = $0
            summary.storage = storage[summary.name]
            return summary
        }
    }

    private func account() async throws -> AccountDetail {
        let name = Caller.current.account
        let (connected, unreachable) = try await everywhere(in: name, UserListPage.Window())
        var detail = AccountDetail(name.description, among: try await accounts(measuring: name))
        detail.connections = connected.reduce(0) { $0 &+ $1.connections }
        detail.unreachable = unreachable
        let table = host.authenticator.policy.accounts
        detail.setRules(of: table[name] ?? Account(name), in: table)
        return detail
    }

    private func local(
        in account: AccountName?,
        _ window: UserListPage.Window?
    ) async throws -> [UserEntry] {
        let users = try await host.scan { scans in
            scans.connectedUsers(in: account) { window?.contains($0) ?? true }
        }
        return users.map { UserEntry($0.user, in: $0.account, connections: $0.connections) }
    }

    /// The connected users of each node, and the nodes that did not answer.
    private func everywhere(
        in account: AccountName?,
        _ window: UserListPage.Window
    ) async throws -> ([UserEntry], [String]) {
        let others = try await host.inspect { $0.nodeAddresses() }.map(\.name).filter { $0 != node }
        let query: [String: String?] = [
            "acc": account?.description, "first": window.first.text, "last": window.last.text,
            "search": window.search.text,
        ]
        let target = API.access.connected.row.target(query: query)
        var (entries, unreachable) = (try await local(in: account, window), [String]())
        await withTaskGroup(of: (String, [UserEntry]?).self) { group in
            for name in others {
                group.addTask {
                    let bytes = await remote.document(target, from: name) ?? []
                    return (name, try? [UserEntry](json: bytes))
                }
            }
            for await (name, found) in group {
                if let found { entries += found } else { unreachable.append(name) }
            }
        }
        return (entries, unreachable.sorted())
    }
}
