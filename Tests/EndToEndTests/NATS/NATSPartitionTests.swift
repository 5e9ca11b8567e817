import Foundation
import Testing

extension EndToEnd {
    @Suite("Failure: partitions, as NATS clients see them")
    struct NATSPartitionTests {
        private struct Routes: Decodable { let numRoutes: Int }
        private struct Subscriptions: Decodable { let numSubscriptions: Int }

        private func page<Page: Decodable>(_ path: String, of node: Node) throws -> Page {
            let response = try HTTP.get(path, port: node.httpPort, at: node.site)
            return try JSON.decode(Page.self, from: Data(response.body))
        }

        private func subscriptions(_ node: Node) throws -> Int {
            let page: Subscriptions = try page("/subsz", of: node)
            return page.numSubscriptions
        }

        /// The nodes' log lines about their peer links.
        private func peerLinkLog(of cluster: Cluster) -> String {
            cluster.nodes.map { node in
                let lines = node.log.split(separator: "\n").filter {
                    $0.contains("peer ") || $0.contains("node ") || $0.contains("dropped")
                }
                return "\(node.id):\n" + lines.joined(separator: "\n")
            }.joined(separator: "\n")
        }

        /// Publishes until `subscriber` receives a probe.
        ///
        /// Numeric payloads are added to `heard`.
        private func waitUntilHeard(
            _ subject: String,
            _ sender: NATSSocket,
            _ subscriber: NATSSocket,
            _ heard: inout [String]
        ) throws {
            try obtain("\(subject) is heard", within: .seconds(30)) {
                try sender.send("PUB \(subject) 5\r\nprobe\r\nPING\r\n")
                while try sender.line() != "PONG" {}
                try subscriber.send("PING\r\n")
                var isHeard = false
                while true {
                    let line = try subscriber.line()
                    if line == "PONG" { return isHeard ? true : nil }
                    if line == "probe" {
                        isHeard = true
                    } else if Int(line) != nil {
                        heard.append(line)
                    }
                }
            }
        }

        @Test func `a partition heals without duplicates or stale subscriptions`()
            throws
        {
            let network = try Network(nodes: 3)
            let cluster = try Cluster.started(nodes: 3, network: network)
            let sender = try NATSSocket(cluster.nodes[0])
            let subscriber = try NATSSocket(cluster.nodes[2])
            try subscriber.send("SUB p.> 1\r\n")
            var heard: [String] = []
            try waitUntilHeard("p.before", sender, subscriber, &heard)

            let links = [0, 1].flatMap {
                [Network.Link(from: $0, to: 2), Network.Link(from: 2, to: $0)]
            }
            try network.cut(Set(links))
            for number in 0..<50 { try sender.send("PUB p.cut 2\r\n\(10 + number)\r\n") }
            try eventually("both sides have noticed", within: .seconds(30)) {
                let left: Routes = try page("/routez", of: cluster.nodes[0])
                let right: Routes = try page("/routez", of: cluster.nodes[2])
                return left.numRoutes == 1 && right.numRoutes == 0
            }
            try subscriber.send("SUB q 2\r\n")
            try network.heal()
            try waitUntilHeard("q", sender, subscriber, &heard)
            try waitUntilHeard("p.healed", sender, subscriber, &heard)

            for number in 0..<100 { try sender.send("PUB p.after 3\r\n\(100 + number)\r\n") }
            while heard.last != "199" {
                let line = try subscriber.line()
                if Int(line) != nil { heard.append(line) }
            }
            let after = heard.filter { $0.count == 3 }
            #expect(after == (100..<200).map { "\($0)" }, "\(peerLinkLog(of: cluster))")
            #expect(Set(heard).count == heard.count, "each at most once: \(heard)")

            try subscriber.send("UNSUB 1\r\nUNSUB 2\r\n")
            try eventually("all subscriptions are gone") {
                try cluster.nodes.allSatisfy { try subscriptions($0) == 0 }
            }
        }
    }
}
