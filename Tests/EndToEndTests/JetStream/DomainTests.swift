import Foundation
import Testing

extension EndToEnd {
    @Suite("JetStream: copies between domains")
    struct DomainTests {
        /// Starts the cluster, and runs a part of the script that starts the other servers.
        private func run(_ part: String, on cluster: Cluster, ports: [Int]) throws {
            try cluster.startAll()
            let nodes = cluster.nodes.map {
                "\($0.id):\($0.port):\($0.httpPort):\($0.process?.pid ?? 0)"
            }
            let command = try Command.run(
                Python.script("wibertests.copies.domains") + [
                    try Settings.binary(), nodes.joined(separator: ","),
                    ports.map(String.init).joined(separator: ","), part,
                ],
                folder: cluster.folder,
                within: .seconds(400)
            )
            #expect(command.isSuccess, "\(command.errors.suffix(4_000))\n\(cluster.logTails)")
        }

        /// Returns free ports that no node of a stopped cluster will use.
        private func ports(_ count: Int, besides cluster: Cluster) throws -> [Int] {
            let used = cluster.nodes.flatMap { [$0.port, $0.rpcPort, $0.httpPort] }
            return Array(
                try FreePorts.take(count + used.count).filter { !used.contains($0) }.prefix(count)
            )
        }

        @Test func `a hub and both kinds of edge catch up after lost links and a failover`() throws
        {
            let hub = try Cluster(
                nodes: 3,
                more: "jetstream: { domain: hub }\n"
            )
            let ports = try ports(8, besides: hub)
            var yaml = try String(contentsOf: hub.configuration, encoding: .utf8)
            for (node, port) in zip(hub.nodes, ports) {
                // A leaf must not learn an address that leads around the proxies.
                let keys = "leafnode_port: \(port), leafnode_advertise: '127.0.0.1:\(ports[3])'"
                yaml.replace("id: \(node.id),", with: "id: \(node.id), \(keys),")
            }
            try Data(yaml.utf8).write(to: hub.configuration)
            try run("hub", on: hub, ports: ports)
        }

        @Test func `an edge node and a nats-server hub catch up after a lost link`() throws {
            let edge = try Cluster(nodes: 1)
            let ports = try ports(3, besides: edge)
            try edge.configure(
                """
                jetstream: { domain: edge }
                leafnodes: { remotes: [{ urls: ["nats-leaf://127.0.0.1:\(ports[0])"] }] }
                """
            )
            try run("edge", on: edge, ports: ports)
        }

        /// Runs the `sh` blocks in order, and compares their output with the `text` blocks.
        @Test func `the guide to an edge node works as printed`() throws {
            let scratch = try Cluster(nodes: 1)
            let file = Settings.projectRoot.appending(path: "docs/how-to/run-an-edge-node.md")
            var page = try String(contentsOf: file, encoding: .utf8)
            let free = try FreePorts.take(7)
            for (port, own) in [(9_101, free[0..<3]), (9_201, free[3..<6])].map({ ($0, Array($1)) })
            {
                let ports = "\(own[0]), rpc_port: \(own[1]), http_port: \(own[2])"
                page.replace("port: \(port)", with: "port: \(ports)")
                page.replace("127.0.0.1:\(port)", with: "127.0.0.1:\(own[0])")
            }
            page.replace(": 7422", with: ": \(free[6])")
            page.replace("127.0.0.1:7422", with: "127.0.0.1:\(free[6])")
            let steps = page.matches(of: /(?s)```(\w+)\n(.*?)```|Press Ctrl-C/).map {
                (kind: String($0.1 ?? "stop"), text: String($0.2 ?? ""))
            }
            var servers: [String: ChildProcess] = [:]
            for (step, next) in zip(steps, steps.dropFirst() + [(kind: "", text: "")]) {
                if step.kind == "stop" {
                    try servers["hub.yaml"]?.end(SIGINT, within: .seconds(60))
                } else if step.text.hasPrefix("wiber serve") {
                    let words = step.text.split(whereSeparator: \.isWhitespace).map(String.init)
                    let port = words[3] == "hub.yaml" ? free[2] : free[5]
                    servers[words[3]] = try serve(
                        words.dropFirst(),
                        in: scratch.folder,
                        httpPort: port
                    )
                } else if step.kind == "sh" {
                    let output = try scratch.succeed(step.text)
                    #expect(next.kind != "text" || output == next.text, "\(step.text)\(output)")
                }
            }
            #expect(servers.count == 2)
        }

        private func serve(
            _ words: ArraySlice<String>,
            in folder: URL,
            httpPort: Int
        ) throws -> ChildProcess {
            let log = folder.appending(path: "\(httpPort).log")
            let command = [try Settings.binary()] + words
            let server = try ChildProcess(command, folder: folder, output: log, errors: log)
            try eventually("\(words) is ready", within: .seconds(60)) {
                try HTTP.get("/healthz", port: httpPort).status == 200
            }
            return server
        }
    }
}
