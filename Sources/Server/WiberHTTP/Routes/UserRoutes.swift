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
            try await local(in: call.query("acc").flatMap { AccountName($0) })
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
        let (caller, policy) = (Caller.current, host.authenticator.policy)
        let account = caller.coversAllAccounts ? nil : caller.account
        let (connected, unreachable) = try await everywhere(in: account)
        let configured = policy.usersOfAllPorts
            .filter { account ?? $0.account == $0.account }.map { UserEntry($0, in: $0.account) }
        let merged = Dictionary((configured + connected).map { ($0.key, $0) }) { first, next in
            var sum = first
            sum.connections &+= next.connections
            return sum
        }
        let sorted = merged.values.sorted { $0.key.lexicographicallyPrecedes($1.key) }
        return try call.page(of: sorted) { users in
            var listing = UserListing()
            listing.authentication =
                policy.tokens.operatorMode != nil ? "operator" : policy.isEnabled ? "users" : "none"
            listing.callout = !policy.tokens.calloutAccounts.isEmpty
            listing.users = users
            listing.unreachable = unreachable
            return listing
        }
    }

    private func accounts() async throws -> [AccountSummary] {
        try [AccountSummary](json: await host.scan { $0.accountListing() }.json)
    }

    private func account() async throws -> AccountDetail {
        let name = Caller.current.account
        let (connected, unreachable) = try await everywhere(in: name)
        var detail = AccountDetail(name.description, among: try await accounts())
        detail.connections = connected.reduce(0) { $0 &+ $1.connections }
        detail.unreachable = unreachable
        let table = host.authenticator.policy.accounts
        detail.setRules(of: table[name] ?? Account(name), in: table)
        return detail
    }

    private func local(in account: AccountName?) async throws -> [UserEntry] {
        try await host.scan { $0.connectedUsers(in: account) }
            .map { UserEntry($0.user, in: $0.account, connections: $0.connections) }
    }

    /// The connected users of each node, and the nodes that did not answer.
    private func everywhere(in account: AccountName?) async throws -> ([UserEntry], [String]) {
        let others = try await host.inspect { $0.nodeAddresses() }.map(\.name).filter { $0 != node }
        let target = API.access.connected.row.target(query: ["acc": account?.description])
        var (entries, unreachable) = (try await local(in: account), [String]())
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
