import Foundation
import Testing

/// A cluster with the accounts `blue` and `CLOAKED`, whose users have their names as tokens.
final class TenantCluster {
    static let settings = """
        auth_timeout: 60s
        accounts: [{ name: blue }, { name: CLOAKED }]
        authorization:
          users:
            - { user: root, token: root, role: admin }
            - { user: sys, token: sys, role: admin, account: $SYS }
            - { user: plain, token: plain, role: operator }
            - { user: blue, token: blue, role: operator, account: blue }
            - { user: other, token: other, role: operator, account: CLOAKED }

        """

    let cluster: Cluster
    var node: Node { cluster.nodes[0] }

    init(nodes: Int = 1, settings: String = TenantCluster.settings) throws {
        cluster = try Cluster.started(nodes: nodes, more: settings)
    }

    func path(_ name: String) -> String { cluster.folder.appending(path: name).path }

    @discardableResult
    func send(_ request: String, _ json: String = "", as token: String) throws -> HTTP.Response {
        let headers = ["Host: localhost", "Authorization: Bearer \(token)"]
        return try HTTP.send(request, headers: headers, json: json, port: node.httpPort)
    }

    /// Runs a command that must succeed, and returns its output.
    @discardableResult
    func run(_ line: String, as user: String) throws -> String {
        let command = try node.run("\(line) --token \(user)")
        try #require(command.isSuccess, "\(line): \(command.errors)")
        return command.output
    }

    /// Runs a command that must fail, and returns its error.
    func failure(of line: String, as user: String) throws -> String {
        let command = try node.run("\(line) --token \(user)")
        #expect(!command.isSuccess, "\(line)")
        return command.output + command.errors
    }

    /// Creates the topic `orders` with one message.
    func addOrders(_ text: String, as user: String) throws {
        try run("topic add orders --replicas 1 --description \(text)", as: user)
        try run("pub orders.private \(text)", as: user)
    }

    /// Also stores the text in a consumer, a key and an object, under the names of `HTTPRouteCase`.
    func fill(with text: String, as user: String) throws {
        try addOrders(text, as: user)
        let consumer = #"{"name":"billing","description":"\#(text)"}"#
        try #require(send("POST /api/topics/orders/consumers", consumer, as: user).status == 200)
        try Data(text.utf8).write(to: URL(filePath: path(text)))
        for line in [
            "kv add vault", "kv put vault pin \(text)", "object add files",
            "object put files \(path(text))",
        ] {
            try run(line, as: user)
        }
    }

    /// The records of the audit log, as `user|account|action|outcome`.
    func audit() throws -> [String] {
        try Data(contentsOf: node.data.appending(path: "logs/audit.log")).split(separator: 10).map {
            let record = try JSON.decode([String: String].self, from: $0)
            return ["user", "account", "action", "outcome"].map { record[$0] ?? "" }
                .joined(separator: "|")
        }
    }
}
