import Foundation
import Glibc
import Testing

/// Servers named `s0`, `s1`, … that run in place of nats-server, each with a `cluster` block.
final class RoutedServers {
    let dropIn: DropIn
    private(set) var processes: [Int: ChildProcess] = [:]
    private let ports: [Int]

    init(_ count: Int) throws {
        dropIn = try DropIn()
        ports = try FreePorts.take(3 * count)
    }

    func port(_ server: Int) -> Int { ports[3 * server] }
    func peerPort(_ server: Int) -> Int { ports[3 * server + 1] }
    func httpPort(_ server: Int) -> Int { ports[3 * server + 2] }

    /// Writes a server's file; `prefix` is the part of each route URL before the port.
    func configure(
        _ server: Int,
        routes: [Int],
        prefix: String = "nats://127.0.0.1",
        cluster: String = "",
        jetStream: String? = nil
    ) throws {
        let urls = routes.map { "\"\(prefix):\(peerPort($0))\"" }.joined(separator: ", ")
        let text = """
            server_name: s\(server)
            listen: 127.0.0.1:\(port(server))
            http: 127.0.0.1:\(httpPort(server))
            http_api: true
            jetstream: \(jetStream ?? "{ store_dir: store\(server) }")
            cluster {
              name: shop
              port: \(peerPort(server))
              routes: [\(urls)]
              \(cluster)
            }
            """
        try dropIn.write(text, to: "\(server).conf")
    }

    /// Starts servers one after the other, each of which must open its ports without the others.
    func start(_ servers: Int...) throws {
        for server in servers {
            try dropIn.write("", to: "\(server).log")
            processes[server] = try ChildProcess(
                [dropIn.path("nats-server"), "-c", "\(server).conf"],
                folder: dropIn.folder,
                output: URL(filePath: "/dev/null"),
                errors: dropIn.folder.appending(path: "\(server).log"),
                environment: ["TMPDIR": dropIn.folder.path]
            )
            try awaitLog(of: server, "Server is ready")
        }
    }

    func kill(_ servers: Int...) throws {
        for server in servers { try processes.removeValue(forKey: server)?.end(SIGKILL) }
    }

    func wipe(_ servers: Int...) throws {
        for server in servers {
            try FileManager.default.removeItem(atPath: dropIn.path("store\(server)"))
        }
    }

    func log(of server: Int) throws -> String { try dropIn.read("\(server).log") }

    func awaitLog(of server: Int, _ text: String) throws {
        try eventually("s\(server) logs '\(text)'") { try log(of: server).contains(text) }
    }

    func isHealthy(_ server: Int) throws -> Bool {
        try HTTP.get("/healthz", port: httpPort(server)).status == 200
    }

    /// Waits until the servers are ready, and announce exactly each other to clients.
    func awaitCluster(of servers: Int...) throws {
        let expected = Set(servers.map { "127.0.0.1:\(port($0))" })
        for server in servers {
            try eventually("s\(server) is linked to \(servers)", within: .seconds(30)) {
                let list =
                    try NATSSocket(port: port(server)).info
                    .firstMatch(of: #/"connect_urls":\[(.*?)\]/#)?.1 ?? ""
                let urls = list.split(separator: ",").map { $0.replacing("\"", with: "") }
                return try Set(urls.map { String($0) }) == expected && isHealthy(server)
            }
        }
    }

    /// Sends a request, and returns the first line of the reply's headers or payload.
    func request(_ subject: String, _ body: String = "", to server: Int) throws -> String {
        let connect = #"CONNECT {"verbose":false,"headers":true,"no_responders":true}"# + "\r\n"
        let client = try NATSSocket(port: port(server), connect: connect)
        let inbox = "r\(UInt32.random(in: 0 ... .max))"
        try client.send(
            "SUB \(inbox) 1\r\nPUB \(subject) \(inbox) \(body.utf8.count)\r\n\(body)\r\n"
        )
        _ = try client.line()
        return try client.line()
    }

    /// Checks that a core message from one server reaches a subscriber on another.
    func expectRouting(from source: Int, to target: Int) throws {
        let subscriber = try NATSSocket(port: port(target))
        try subscriber.send("SUB news 1\r\n")
        let publisher = try NATSSocket(port: port(source))
        try eventually("a message from s\(source) reaches s\(target)") {
            try publisher.send("PUB news 2\r\nhi\r\n")
            return try subscriber.line(within: .milliseconds(50)) == "MSG news 1 2"
        }
    }

    /// Creates the stream `orders` with three replicas, and stores one message.
    func createStream(through server: Int) throws {
        let body = #"{"name":"orders","num_replicas":3}"#
        let created = try request("$JS.API.STREAM.CREATE.orders", body, to: server)
        try #require(created.contains(#""created":"#), "\(created)")
        try #require(try request("orders", "a", to: server) == #"{"stream":"orders","seq":1}"#)
    }

    func awaitFirstMessage(through server: Int) throws {
        try eventually("s\(server) reads the message", within: .seconds(30)) {
            try request("$JS.API.STREAM.MSG.GET.orders", #"{"seq":1}"#, to: server)
                .contains(#""data":"YQ==""#)
        }
    }
}
