import Foundation
import Testing

extension EndToEnd {
    @Suite("Consumers in the HTTP API")
    struct ConsumerAPITests {
        private typealias Object = [String: Any]

        private func get(_ path: String, _ node: Node) throws -> Object {
            let response = try HTTP.get(path, port: node.httpPort, within: .seconds(15))
            try #require(response.status == 200, "\(path): \(response.text)")
            return try #require(JSONSerialization.jsonObject(with: response.body) as? Object)
        }

        private func post(_ json: String, _ path: String, _ node: Node) throws {
            let response = try HTTP.post(json, to: "/api/topics" + path, port: node.httpPort)
            try #require(response.text == #"{"status":"done"}"#, "\(path): \(response.text)")
        }

        private func names(_ path: String, _ node: Node) throws -> [String] {
            let consumers = try #require(get(path, node)["consumers"] as? [Object])
            return consumers.map { "\($0["stream_name"] ?? "")/\($0["name"] ?? "")" }
        }

        private func streams(_ query: String, _ node: Node) throws -> [Object] {
            let accounts = try #require(get("/jsz?" + query, node)["account_details"] as? [Object])
            return accounts.first?["stream_detail"] as? [Object] ?? []
        }

        /// Starts three nodes with the consumers a/x, a/y and c/z, and a topic b without any.
        private func start() throws -> Cluster {
            let cluster = try Cluster.started(nodes: 3)
            let node = cluster.nodes[0]
            for topic in ["a", "b"] { try post(#"{"name":"\#(topic)"}"#, "", node) }
            try post(#"{"name":"c","replicas":1}"#, "", node)
            try node.client().store("a", "one")
            for (topic, name) in [("c", "z"), ("a", "y"), ("a", "x")] {
                try post(#"{"name":"\#(name)"}"#, "/\(topic)/consumers", node)
            }
            for node in cluster.nodes {
                try eventually("\(node.id) lists all consumers") {
                    try names("/api/consumers", node) == ["a/x", "a/y", "c/z"]
                }
                // The list comes from the leaders, but a count comes from their last report.
                try eventually("\(node.id) counts the consumers") {
                    try get("/api/topics/a", node)["consumers"] as? Int == 2
                }
            }
            return cluster
        }

        @Test func `consumers are paged, paused, resumed and deleted through any node`() throws {
            let cluster = try start()
            let node = cluster.others(than: try cluster.leader(of: "a"))[0]
            #expect(try names("/api/consumers?offset=1&limit=2", node) == ["a/y", "c/z"])
            #expect(try names("/api/consumers?search=c", node) == ["c/z"])
            #expect(try names("/api/topics/a/consumers?limit=1", node) == ["a/x"])
            #expect(try names("/api/topics/b/consumers", node) == [])
            #expect(try get("/api/topics/a", node)["consumers"] as? Int == 2)

            let path = "/api/topics/a/consumers/x"
            let consumer = try get(path, node)
            let settings = try #require(consumer["config"] as? Object)
            #expect(settings["durable_name"] as? String == "x")
            #expect(settings["ack_policy"] as? String == "explicit")
            #expect(consumer["num_pending"] as? Int == 1)
            #expect(consumer["wiber_explanation"] is String)
            for (action, body, condition) in [
                ("pause", "{}", "paused"), ("resume", "{}", "no_pull_request"),
                ("pause", #"{"until":"1h"}"#, "paused"),
            ] {
                try post(body, "/a/consumers/x/" + action, node)
                #expect(try get(path, node)["wiber_condition"] as? String == condition)
            }
            #expect(try HTTP.get(path, port: node.httpPort, method: "DELETE").status == 200)
            #expect(try names("/api/topics/a/consumers", node) == ["a/y"])
        }

        @Test func `jsz describes the node's own topics, and a lost leader is named`() throws {
            let cluster = try start()
            let owner = try cluster.leader(of: "c")
            let other = cluster.others(than: owner)[0]
            try eventually("the totals") { try get("/jsz", other)["messages"] as? Int == 1 }
            let totals = try get("/jsz", other)
            #expect(totals["streams"] as? Int == 2 && totals["consumers"] as? Int == 2)
            #expect(totals["account_details"] == nil)
            #expect((totals["meta_cluster"] as? Object)?["cluster_size"] as? Int == 3)
            let varz = try (get("/varz", other)["jetstream"] as? Object)?["stats"] as? Object
            #expect(try #require(varz?["storage"] as? Int) == totals["bytes"] as? Int)

            #expect(try streams("accounts=true", owner).isEmpty)
            #expect(try streams("streams=1", other).map { $0["name"] as? String } == ["a", "b"])
            for hasSettings in [false, true] {
                let found = try streams("consumers=true&config=\(hasSettings)", owner)
                let consumers = found.map { $0["consumer_detail"] as? [Object] ?? [] }
                try #require(consumers.map(\.count) == [2, 0, 1])
                #expect(consumers[0][0]["num_pending"] as? Int == 1)
                for item in found + consumers[0] { #expect((item["config"] != nil) == hasSettings) }
            }

            try owner.kill()
            try eventually("only the topic with one replica is missing", within: .seconds(30)) {
                try get("/api/consumers", other)["unavailable"] as? [String] == ["c"]
                    && names("/api/consumers", other) == ["a/x", "a/y"]
            }
        }

        @Test func `invalid requests are refused with a reason`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            try post(#"{"name":"a"}"#, "", node)
            try post(#"{"name":"x","ack_wait":"1m","rate":"5/s"}"#, "/a/consumers", node)
            let create = "POST /api/topics/a/consumers"
            for (request, body, status, text) in [
                ("GET /api/topics/b/consumers", "", 404, "Topic 'b' does not exist"),
                ("GET /api/topics/a/consumers/y", "", 404, "has no consumer 'y'"),
                ("DELETE /api/topics/a/consumers/y", "", 400, "has no consumer 'y'"),
                ("GET /api/topics/a.x/consumers", "", 400, "Invalid topic name"),
                ("GET /api/topics/a/consumers/x%20y", "", 400, "Invalid consumer name"),
                ("GET /api/consumers?limit=0", "", 400, "Invalid `limit`"),
                ("GET /jsz?streams=maybe", "", 400, "'streams'"),
                (create, "{}", 400, "Example"),
                (create, #"{"name":"y.>"}"#, 400, "Invalid consumer name"),
                (create, #"{"name":"y","max_delivr":1}"#, 400, "Unknown field"),
                (create, #"{"name":"y","ack_wait":"soon"}"#, 400, "ack_wait"),
                (create, #"{"name":"x","max_deliver":1}"#, 400, "with other settings"),
                (create + "/x/pause", #"{"until":"2020-01-01T00:00:00Z"}"#, 400, "future time"),
                (create + "/x/resume", #"{"until":"1h"}"#, 400, "Unknown field"),
            ] {
                let host = ["Host: localhost"]
                let response = try HTTP.send(
                    request,
                    headers: host,
                    json: body,
                    port: node.httpPort
                )
                #expect(response.status == status, "\(request) \(body): \(response.text)")
                #expect(response.text.contains(text), "\(request) \(body): \(response.text)")
            }
        }
    }
}
