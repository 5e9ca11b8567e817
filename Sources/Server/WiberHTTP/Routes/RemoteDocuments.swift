import Foundation
import HTTPTypes
import Hummingbird
import WiberAuth
import WiberBase
import WiberCredentials
import WiberJSON
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberNodeClient
import WiberShardContext

/// The routes that fetch another node's monitoring documents for the console.
struct RemoteDocuments: Sendable {
    let tickets: NodeTickets
    private let host: ShardHost
    private let calls = CallLimit(32)

    /// `node` is the ID of this node.
    init(host: ShardHost, node: String) {
        self.host = host
        tickets = NodeTickets(node: node) { sender in
            guard let client = try? await Self.client(of: sender, host) else { return nil }
            let target = API.access.tickets.row.target([node])
            let bytes = try? await client.send("GET", target).bytes()
            return (try? JSONDecoder().decode([String].self, from: Data(bytes ?? []))) ?? []
        }
    }

    func add(to router: APIRouter) {
        router.respond(to: API.access.tickets) { .json(tickets.digests(for: $0.name).encodedJSON) }
        relay(API.cluster.nodeStats, to: API.monitoring.stats, router)
        relay(API.cluster.nodeLogs, to: API.monitoring.logs, router)
        relay(API.cluster.nodeUsage, to: API.monitoring.usage, router)
        relay(API.cluster.nodeConnz, to: API.monitoring.connz, router)
        relay(API.cluster.nodeLeafz, to: API.monitoring.leafz, router)
        relay(API.cluster.nodeTimez, to: API.monitoring.timez, router)
        relay(API.access.nodeConnected, to: API.access.connected, router)
    }

    /// Answers `route` with the reply to `remote` from the node that its path names.
    private func relay<Reply>(
        _ route: Route<NoBody, Reply>,
        to remote: Route<NoBody, Reply>,
        _ router: APIRouter
    ) {
        precondition(
            remote.row.options.contains(.betweenNodes),
            "\(remote.row.name) takes no ticket"
        )
        router.respond(to: route) { call in
            let target = remote.row.path + (call.request.uri.query.map { "?" + $0 } ?? "")
            return try await calls.respond { try await fetch(target, from: call.name) }
        }
    }

    /// Returns a document of another node; `nil` if that node does not deliver it.
    func document(_ target: String, from name: String) async -> [UInt8]? {
        guard let client = try? await authorizedClient(of: name),
            let answer = try? await client.send("GET", target), answer.status == 200
        else { return nil }
        return try? await answer.bytes()
    }

    /// Sends a request that can be repeated to another node; `nil` if that node does not answer.
    ///
    /// `timeout` is in seconds. A refused ticket is sent again for the first third of that time,
    /// because the receiver may have failed to fetch the digests.
    func send(
        _ row: RouteRow,
        query: [String: String?] = [:],
        to name: String,
        withTicket: Bool,
        timeout: Int
    ) async -> (status: Int, body: [UInt8])? {
        guard var client = try? await Self.client(of: name, host, timeout: timeout) else {
            return nil
        }
        if withTicket { client.headers["Authorization"] = "Bearer " + tickets.ticket(for: name) }
        let target = row.target(query: query)
        let body: [UInt8] = row.method == .get ? [] : EmptyRequest().json
        let deadline = ContinuousClock.now + .seconds(timeout / 3)
        while true {
            guard let answer = try? await client.send(row.method.rawValue, target, body: body),
                let bytes = try? await answer.bytes(limit: 64 << 10)
            else { return nil }
            guard answer.status == 401, withTicket, ContinuousClock.now < deadline,
                (try? await Task.sleep(for: .seconds(1))) != nil
            else { return (answer.status, bytes) }
        }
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
            throw APIFailure(.noNode, "The cluster has no node with this name.")
        }
        guard let response = try? await Response.forwarding(.get, target, with: client) else {
            return .unreachable(name)
        }
        // Passing a 401 on would tell the client that its own session has ended.
        guard response.status == .unauthorized else { return response }
        throw APIFailure(
            .unreachable,
            "Node \(name) could not verify this node's request. Check that both nodes have users,"
                + " and that each can reach the other's HTTP port."
        )
    }

    private static func client(
        of name: String,
        _ host: ShardHost,
        timeout: Int = 2
    ) async throws -> NodeHTTPClient? {
        let nodes = try await host.inspect { $0.nodeAddresses() }
        guard let node = nodes.first(where: { $0.name == name }) else { return nil }
        let address = ServerAddress(host: node.host, port: node.httpPort)
        return NodeHTTPClient(address, timeout: timeout, tls: host.tls.httpClient)
    }
}
