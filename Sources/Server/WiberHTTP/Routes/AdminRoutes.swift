import Foundation
package import Hummingbird
import NIOCore
import Synchronization
import WiberBase
import WiberConfig
import WiberJSON
import WiberNIO
import WiberSettings
package import WiberShardContext

/// The HTTP routes that change the cluster.
///
/// Each requires a JSON body or a method that a cross-site form cannot send.
package struct AdminRoutes: Sendable {
    /// The largest request body, in bytes.
    static let bodyMax = 64 << 10

    let host: ShardHost

    private struct Transfer: RequestBody {
        static let keys = ["node"]
        let node: String
    }
    private struct Move: RequestBody {
        static let keys = ["nodes"]
        let nodes: [String]
    }
    private struct Purge: RequestBody {
        static let keys = ["before", "keep", "subject"]
        let before: UInt64?
        let keep: UInt64?
        let subject: String?
    }
    private struct Replicas: RequestBody {
        static let keys = ["replicas"]
        let replicas: Int
    }
    private struct Balance: RequestBody {
        static let keys = ["leaders_only"]
        let leadersOnly: Bool?

        private enum CodingKeys: String, CodingKey {
            case leadersOnly = "leaders_only"
        }
    }
    private struct Drain: RequestBody {
        static let keys = ["drained"]
        let drained: Bool
    }

    /// An invalid request body.
    ///
    /// The text usually includes a valid example.
    struct BadBody: Error, CustomStringConvertible {
        let text: String
        var description: String { text }
    }

    /// A node in the format of the configuration file, with the same default ports.
    private struct Node: RequestBody {
        static let keys = ["id", "host", "port", "rpc_port", "http_port"]
        let id: String?
        let host: String
        let port: Int
        let rpcPort: Int?
        let httpPort: Int?

        private enum CodingKeys: String, CodingKey {
            case id, host, port
            case rpcPort = "rpc_port"
            case httpPort = "http_port"
        }

        func address(named name: String?) throws(BadBody) -> NodeAddress {
            guard let id = id ?? name else { throw BadBody(text: "The node needs an `id`.") }
            // `port` may be any number here; if a sum overflows, `port` is refused below.
            let ports = [port, rpcPort ?? port &+ 1_000, httpPort ?? port &+ 4_000]
            guard ports.allSatisfy({ (1...65_535).contains($0) }) else {
                let text =
                    "Ports must be from 1 to 65535. By default, rpc_port is port + 1000 and"
                    + " http_port is port + 4000."
                throw BadBody(text: text)
            }
            return NodeAddress(
                name: id,
                host: host,
                port: ports[0],
                rpcPort: ports[1],
                httpPort: ports[2],
                listen: host
            )
        }
    }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/topic-settings") { _, _ in
            var json = JSONWriter()
            TopicSetting.describeAll(into: &json)
            return Response.json(json.bytes)
        }
        route(router, .post, "/api/topics") { _, body in
            let topic = try TopicRequest.topic(body)
            Caller.current.created.withLock { $0 = topic.name.text }
            return .createTopic(topic)
        }
        route(router, .patch, "/api/topics/:name") { name, body in
            .updateTopic(name: name, try TopicRequest.changes(body))
        }
        route(router, .post, "/api/topics/:name/transfer") { name, body in
            let transfer = try Self.decode(Transfer.self, body, #"{"node":"n2"}"#)
            return .transfer(topic: name, node: transfer.node)
        }
        route(router, .post, "/api/topics/:name/move") { name, body in
            let move = try Self.decode(Move.self, body, #"{"nodes":["n1","n2","n3"]}"#)
            return .moveTopic(name: name, nodes: move.nodes)
        }
        route(router, .post, "/api/topics/:name/purge") { name, body in
            let purge = try Self.decode(Purge.self, body, Self.purgeExample)
            guard purge.before == nil || purge.keep == nil else {
                throw BadBody(text: "Specify `before` or `keep`, not both.")
            }
            if let subject = purge.subject {
                return .purgeSubject(
                    topic: name,
                    subject: subject,
                    before: purge.before.map { Sequence($0) },
                    keep: purge.keep ?? 0
                )
            }
            guard let before = purge.before else {
                return .keep(topic: name, newest: purge.keep ?? 0)
            }
            return .purge(topic: name, before: Sequence(before))
        }
        route(router, .post, "/api/topics/:name/replicas") { name, body in
            let count = try Self.decode(Replicas.self, body, #"{"replicas":3}"#)
            return .setReplicas(name: name, count.replicas)
        }
        route(router, .post, "/api/cluster/balance") { _, body in
            guard !body.isEmpty else { return .balance }
            let balance = try Self.decode(Balance.self, body, #"{} or {"leaders_only":true}"#)
            return balance.leadersOnly == true ? .balanceLeaders : .balance
        }
        route(router, .post, "/api/nodes/:name/drain") { name, body in
            let drain = try Self.decode(Drain.self, body, #"{"drained":true}"#)
            return .drain(node: name, drain.drained)
        }
        addNodes(to: router)
        addDeletions(to: router)
    }

    private func addDeletions(to router: Router<BasicRequestContext>) {
        let host = host
        router.delete("/api/topics/:name/messages/:sequence") { request, context in
            let name = context.name
            guard let number = context.parameters.get("sequence").flatMap({ UInt64($0) }) else {
                return Response.error(
                    .badRequest,
                    "Invalid sequence number: expected a whole number."
                )
            }
            let sequence = Sequence(number)
            switch request.uri.query ?? "" {
            case "", "erase=false":
                return Self.response(
                    try await host.administerForCaller(.remove(topic: name, sequence))
                )
            case "erase=true":
                let outcome = try await host.administerForCaller(.erase(topic: name, sequence))
                guard case .done = outcome else { return Self.response(outcome) }
                return .json(Array(#"{"status":"done","erasing":true}"#.utf8))
            case let query:
                return Response.error(
                    .badRequest,
                    "Unknown query '\(query)'. The only supported query is erase=true."
                )
            }
        }
        router.delete("/api/topics/:name") { _, context in
            let name = context.name
            return Self.response(try await host.administerForCaller(.deleteTopic(name: name)))
        }
    }

    private func addNodes(to router: Router<BasicRequestContext>) {
        let example = #"{"id":"n4","host":"10.0.0.4","port":4222}"#
        route(router, .post, "/api/nodes") { _, body in
            let node = try Self.decode(Node.self, body, example).address(named: nil)
            Caller.current.created.withLock { $0 = node.name }
            return .addNode(node)
        }
        route(router, .post, "/api/nodes/:name/replace") { name, body in
            if let empty = try? JSONDecoder().decode([String: String].self, from: body),
                empty.isEmpty
            {
                return .replaceNode(name, by: nil)
            }
            let node = try Self.decode(Node.self, body, example + ", or {}")
            return .replaceNode(name, by: try node.address(named: name))
        }
        let host = host
        router.delete("/api/nodes/:name") { _, context in
            let name = context.name
            return Self.response(try await host.administerForCaller(.removeNode(name)))
        }
    }

    private func route(
        _ router: Router<BasicRequestContext>,
        _ method: HTTPRequest.Method,
        _ path: RouterPath,
        _ command: @escaping @Sendable (String, Data) throws -> AdminCommand
    ) {
        let host = host
        router.on(path, method: method) { request, context in
            let asked: AdminCommand
            do {
                asked = try command(context.name, try await Self.body(of: request))
            } catch let error as BadBody {
                return Response.error(.badRequest, error.text)
            } catch {
                return Response.error(.badRequest, "\(error)")
            }
            return Self.response(try await host.administerForCaller(asked))
        }
    }

    private static let purgeExample =
        #"{"before":1000}, {"keep":10}, {"subject":"orders.eu.*"}, or {} for all messages"#

    /// Reads a request's body, which must be declared as JSON.
    static func body(of request: Request) async throws(BadBody) -> Data {
        guard request.headers[.contentType]?.hasPrefix("application/json") == true,
            let body = try? await request.body.collect(upTo: bodyMax)
        else {
            let text =
                "Send Content-Type: application/json and a JSON object of at most"
                + " \(bodyMax) bytes. See docs/reference/http-api.md."
            throw BadBody(text: text)
        }
        return Data(body.readableBytesView)
    }

    static func decode<Body: RequestBody>(
        _ type: Body.Type,
        _ body: Data,
        _ example: String
    ) throws(BadBody) -> Body {
        guard body.hasFewJSONValues else {
            throw BadBody(text: "The request body has too many values. Example: \(example)")
        }
        // A misspelled or null field must not count as omitted, or a purge would delete everything.
        let fields = try? JSONDecoder().decode(BodyFields.self, from: body)
        if let field = fields?.names.first(where: { !Body.keys.contains($0) }) {
            let text = "Unknown field \"\(field)\". Example: \(example)"
            throw BadBody(text: text)
        }
        if let field = fields?.nulls.first {
            let text =
                "Field \"\(field)\" cannot be null. Omit it or give it a value. Example:"
                + " \(example)"
            throw BadBody(text: text)
        }
        guard let value = try? JSONDecoder().decode(type, from: body) else {
            throw BadBody(text: "Invalid request body. Example: \(example)")
        }
        return value
    }

    package static func response(_ outcome: AdminOutcome) -> Response {
        switch outcome {
        case .done: .json(Array(#"{"status":"done"}"#.utf8))
        case .refused(let text): .error(.badRequest, text)
        case .late(let text): .error(.gatewayTimeout, text)
        case .block: .error(.internalServerError, "Internal error: unexpected backup block.")
        case .elsewhere(let host, let port):
            .error(
                .badRequest,
                "This node has no replica of the topic. Send the request to \(host):\(port)."
            )
        case .message(let json): .json(json)
        case .missing(let text): .error(.notFound, text)
        case .forbidden(let text): .error(.forbidden, text)
        case .busy(let text): .error(.tooManyRequests, text)
        }
    }
}
