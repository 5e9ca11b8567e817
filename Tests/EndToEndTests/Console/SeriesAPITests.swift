import Foundation
import Testing

extension EndToEnd {
    @Suite("History in the HTTP API")
    struct SeriesAPITests {
        private struct Report: Decodable {
            struct Node: Decodable {
                let id: String
                let answered: Bool
            }

            let nodes: [Node]
            let series: [String: [Double?]]

            func values(_ name: String) -> [Double] { series[name]?.compactMap(\.self) ?? [] }

            func isZero(_ name: String) -> Bool {
                nodes.allSatisfy(\.answered) && values(name).allSatisfy { $0 == 0 }
            }
        }

        private static let topic = "/api/topics/orders"
        private static let consumer = topic + "/consumers/billing"

        private func send(
            _ request: String,
            _ json: String = "",
            to node: Node,
            as token: String = "blue"
        ) throws -> HTTP.Response {
            let headers = ["Host: localhost", "Authorization: Bearer \(token)"]
            return try HTTP.send(request, headers: headers, json: json, port: node.httpPort)
        }

        /// Repeats a change that is safe to repeat until the node confirms it.
        private func change(_ request: String, _ json: String = "", on node: Node) throws {
            try eventually(request) {
                let status = try send(request, json, to: node).status
                return status == 200 || status == 404 && request.hasPrefix("DELETE")
            }
        }

        /// Waits for a report that meets the condition.
        @discardableResult
        private func report(
            _ path: String,
            from node: Node,
            as token: String = "blue",
            where condition: (Report) -> Bool
        ) throws -> Report {
            try obtain("the series of \(path) on \(node.id)", within: .seconds(90)) {
                let reply = try send("GET \(path)/series?range=1h", to: node, as: token)
                let report = try? JSON.decode(Report.self, from: reply.body)
                return report.flatMap { condition($0) ? $0 : nil }
            }
        }

        @Test func `every node shows what earlier leaders recorded, and names a node that is down`()
            throws
        {
            let tenants = try TenantCluster(nodes: 3)
            let (nodes, first) = (tenants.cluster.nodes, tenants.node)
            try tenants.run("topic add orders", as: "blue")
            try tenants.run("pub orders.new x", as: "blue")
            try change("POST \(Self.topic)/consumers", #"{"name":"billing"}"#, on: first)
            try report(Self.consumer, from: first) { $0.values("pending").contains { $0 > 0 } }

            // The next leaders never see a message or a backlog.
            try change("POST \(Self.topic)/purge", "{}", on: first)
            for node in nodes.prefix(2) {
                try change("POST \(Self.topic)/transfer", #"{"node":"\#(node.id)"}"#, on: first)
            }
            for node in nodes {
                try report(Self.consumer, from: node) { $0.values("pending").contains { $0 > 0 } }
                try report(Self.topic, from: node) { $0.values("messages").contains { $0 > 0 } }
            }
            #expect(try send("GET \(Self.topic)/series", to: first, as: "other").status == 404)
            #expect(try send("GET \(Self.topic)/series?range=2d", to: first).status == 400)

            // A new consumer and a new topic with the old names start without history.
            try change("DELETE \(Self.consumer)", on: first)
            try change("POST \(Self.topic)/consumers", #"{"name":"billing"}"#, on: first)
            try report(Self.consumer, from: first) { $0.isZero("pending") }
            try tenants.run("topic rm orders --yes", as: "blue")
            try tenants.run("topic add orders", as: "blue")
            try report(Self.topic, from: first) { $0.isZero("messages") }

            try nodes[2].kill()
            try report("/api", from: first, as: "root") { report in
                report.nodes.filter { !$0.answered }.map(\.id) == [nodes[2].id]
                    && !report.values("published_messages").isEmpty
            }
            withExtendedLifetime(tenants) {}
        }
    }
}
