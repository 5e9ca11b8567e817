import Foundation
import Hummingbird
import WiberAdminClient
import WiberAuth
import WiberBase
import WiberCredentials
import WiberMonitoring
import WiberNIO
import WiberNode
import WiberShardContext

/// The routes that describe the users and an account, with their connections to all nodes.
struct UserRoutes: Sendable {
    private let host: ShardHost
    private let remote: RemoteDocuments
    private let node: String
    private let calls = CallLimit(16)

    private struct Listing: Encodable {
        let authentication: String
        let callout: Bool
        let users: [UserEntry]
        let unreachable: [String]
    }

    /// `node` is the ID of this node.
    init(host: ShardHost, remote: RemoteDocuments, node: String) {
        self.host = host
        self.remote = remote
        self.node = node
    }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/connected") { request, _ in
            let account = request.uri.queryParameters["acc"].flatMap { AccountName(String($0)) }
            return Response.json(Array(try JSONEncoder().encode(try await local(in: account))))
        }
        router.get("/api/users") { _, _ in try await calls.respond { try await users() } }
        router.get("/api/account") { _, _ in try await calls.respond { try await account() } }
    }

    private func users() async throws -> Response {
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
        let listing = Listing(
            authentication: policy.tokens.operatorMode != nil
                ? "operator" : policy.isEnabled ? "users" : "none",
            callout: !policy.tokens.calloutAccounts.isEmpty,
            users: merged.values.sorted { $0.key.lexicographicallyPrecedes($1.key) },
            unreachable: unreachable
        )
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return .json(Array(try encoder.encode(listing)))
    }

    private func account() async throws -> Response {
        let name = Caller.current.account
        let (connected, unreachable) = try await everywhere(in: name)
        let listing = try await host.inspect { $0.accountListing() }.json
        let rows = try JSONSerialization.jsonObject(with: Data(listing)) as? [[String: Any]]
        var fields = rows?.first { $0["name"] as? String == name.description } ?? [:]
        fields["connections"] = connected.reduce(0) { $0 &+ $1.connections }
        fields["unreachable"] = unreachable
        let table = host.authenticator.policy.accounts
        fields.merge((table[name] ?? Account(name)).fields(in: table)) { $1 }
        return .json(Array(encodeJSON(fields).utf8))
    }

    private func local(in account: AccountName?) async throws -> [UserEntry] {
        try await host.inspect { $0.reports.connectedUsers(in: account) }
            .map { UserEntry($0.user, in: $0.account, connections: $0.connections) }
    }

    /// The connected users of each node, and the nodes that did not answer.
    private func everywhere(in account: AccountName?) async throws -> ([UserEntry], [String]) {
        let others = try await host.inspect { $0.nodeAddresses() }.map(\.name).filter { $0 != node }
        let target = "/api/connected" + (account.map { "?acc=" + $0.description.inURL } ?? "")
        var (entries, unreachable) = (try await local(in: account), [String]())
        await withTaskGroup(of: (String, [UserEntry]?).self) { group in
            for name in others {
                group.addTask {
                    let bytes = await remote.document(target, from: name) ?? []
                    return (name, try? JSONDecoder().decode([UserEntry].self, from: Data(bytes)))
                }
            }
            for await (name, found) in group {
                if let found { entries += found } else { unreachable.append(name) }
            }
        }
        return (entries, unreachable.sorted())
    }
}
