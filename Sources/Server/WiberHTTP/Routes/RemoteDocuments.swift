import Foundation
import HTTPTypes
import Hummingbird
import WiberAdminClient
import WiberAuth
import WiberCredentials
import WiberNIO
import WiberNode
import WiberShardContext

/// The routes that fetch another node's monitoring documents for the console.
struct RemoteDocuments: Sendable {
    /// The documents under `/api/nodes/{name}/`, and their paths on the other node.
    static let paths = [
        "stats": "/api/stats", "logs": "/api/logs", "connz": "/connz", "timez": "/timez",
        "leafz": "/leafz", "connected": "/api/connected", "usage": "/api/usage",
    ]

    let tickets: NodeTickets
    private let host: ShardHost
    private let calls = CallLimit(32)

    /// `node` is the ID of this node.
    init(host: ShardHost, node: String) {
        self.host = host
        tickets = NodeTickets(node: node) { sender in
            guard let client = try? await Self.client(of: sender, host) else { return nil }
            let bytes = try? await client.send("GET", "/api/login/nodes/\(node.inURL)").bytes()
            return (try? JSONDecoder().decode([String].self, from: Data(bytes ?? []))) ?? []
        }
    }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/login/nodes/:name") { _, context in
            Response.json(Array(try JSONEncoder().encode(tickets.digests(for: context.name))))
        }
        for (document, path) in Self.paths {
            router.get(RouterPath("/api/nodes/:name/\(document)")) { request, context in
                let target = path + (request.uri.query.map { "?" + $0 } ?? "")
                return try await calls.respond { try await fetch(target, from: context.name) }
            }
        }
    }

    /// Returns a document of another node; `nil` if that node does not deliver it.
    func document(_ target: String, from name: String) async -> [UInt8]? {
        guard let client = try? await authorizedClient(of: name),
            let answer = try? await client.send("GET", target), answer.status == 200
        else { return nil }
        return try? await answer.bytes()
    }

    private func authorizedClient(of name: String) async throws -> NodeHTTPClient? {
        var client = try await Self.client(of: name, host)
        // A node without users has checked no role, and must not open a node that has users.
        if Caller.current.user != nil {
            client?.headers["Authorization"] = "Bearer " + tickets.ticket(for: name)
        }
        return client
    }

    private func fetch(_ target: String, from name: String) async throws -> Response {
        guard let client = try await authorizedClient(of: name) else {
            return .error(.notFound, "The cluster has no node with this name.")
        }
        guard let response = try? await Response.forwarding(.get, target, with: client) else {
            return .unreachable(name)
        }
        // Passing a 401 on would tell the client that its own session has ended.
        guard response.status == .unauthorized else { return response }
        return .error(
            .badGateway,
            "Node \(name) could not verify this node's request. Check that both nodes have users,"
                + " and that each can reach the other's HTTP port."
        )
    }

    private static func client(of name: String, _ host: ShardHost) async throws -> NodeHTTPClient? {
        let nodes = try await host.inspect { $0.nodeAddresses() }
        guard let node = nodes.first(where: { $0.name == name }) else { return nil }
        let address = ServerAddress(host: node.host, port: node.httpPort)
        return NodeHTTPClient(address, timeout: 2, tls: host.tls.httpClient)
    }
}
