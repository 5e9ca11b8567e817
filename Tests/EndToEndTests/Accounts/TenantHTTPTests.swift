import Foundation
import Glibc
import Testing

extension HTTPRouteCase {
    func request(in account: String) -> String {
        request + (query.isEmpty ? "?" : "&") + "account=" + account
    }
}

extension EndToEnd {
    @Suite("Accounts on the HTTP port")
    struct TenantHTTPTests {
        private struct Index: Decodable { let routes: [[String: String?]] }
        private struct Placement: Decodable {
            struct Node: Decodable { let replicas, leaders: Int }
            let nodes: [Node]
        }

        /// Everything that the owner of the foreign account can read of its data.
        private func contents(_ tenants: TenantCluster) throws -> [String] {
            let texts = try [
                "topics/orders/history", "kv/vault/pin/history", "objects/files",
                "topics/orders/removed",
            ].map { try tenants.send("GET /api/\($0)", as: "other").text }
            // The reads of the buckets may have left temporary consumers, so count only those of the topic.
            let consumers = try tenants.send("GET /api/topics/orders/consumers", as: "other").text
            #expect(
                consumers.contains(#""total":1"#) && !consumers.contains(#""paused":true"#),
                "\(consumers)"
            )
            return texts
        }

        @Test func `CVE-2025-30215: no route reads or changes a foreign account`() throws {
            let tenants = try TenantCluster()
            try tenants.fill(with: "CLOAK", as: "other")
            try tenants.fill(with: "BLUE", as: "blue")
            let before = try contents(tenants)
            #expect(before.prefix(3).allSatisfy { $0.contains("CLOAK") })

            let index = try tenants.send("GET /api/routes", as: "blue").body
            let served = try JSON.decode(Index.self, from: index).routes.map {
                "\(($0["route"] ?? nil) ?? "") \(($0["scope"] ?? nil) ?? "")"
            }
            let decided = HTTPRouteCase.all.map { "\($0.route) \($0.scope ?? "undecided")" }
            #expect(Set(served).symmetricDifference(decided) == [], "Update HTTPRouteCase.")

            // The audit log keeps only a user's first refusals, so the one to look for comes first.
            #expect(try tenants.send("GET /api/cluster?account=CLOAKED", as: "blue").status == 403)
            for sample in HTTPRouteCase.all where sample.route != "POST /api/login" {
                // The global account has no topics, so its operator must find nothing.
                for user in ["plain", "blue"] {
                    for account in ["CLOAKED", "%43LOAKED", "missing"] {
                        let request = sample.request(in: account)
                        let reply = try tenants.send(request, sample.body, as: user)
                        #expect((reply.status == 403) == (sample.scope != "shared"), "\(request)")
                        #expect(!reply.text.contains("CLOAK"), "\(request)")
                    }
                    let reply = try tenants.send(sample.request, sample.body, as: user)
                    let facts: Comment = "\(sample.route) as \(user): \(reply.text.prefix(300))"
                    #expect(!reply.text.contains("CLOAK"), facts)
                    if sample.scope == "cluster" || sample.role == "admin" {
                        #expect(reply.status == 403, facts)
                    } else if user == "blue" {
                        #expect(reply.status == sample.status, facts)
                    } else {
                        #expect(!reply.text.contains("BLUE"), facts)
                    }
                }
            }
            #expect(try tenants.send("GET /api/topics?account=*", as: "blue").status == 403)
            #expect(try tenants.send("GET /api/topics/CLOAKED%2Forders", as: "plain").status == 404)
            let cluster = try tenants.send("GET /api/cluster", as: "plain").body
            let node = try JSON.decode(Placement.self, from: cluster).nodes[0]
            #expect(node.replicas == 0 && node.leaders == 0)
            #expect(try contents(tenants) == before)
            let refusal = "blue|CLOAKED|GET /api/cluster|forbidden"
            let change = "blue|blue|POST /api/topics/{name}/purge|ok"
            try eventually("the audit records") { try tenants.audit().contains(change) }
            #expect(try tenants.audit().contains(refusal))
            #expect(try tenants.audit().contains { $0.hasPrefix("blue|blue|publish $JS.API.") })
        }

        @Test func `an overseer uses every route in the account that it chooses`() throws {
            let tenants = try TenantCluster()
            try tenants.fill(with: "BLUE", as: "blue")
            for sample in HTTPRouteCase.all where sample.scope == "account" {
                let reply = try tenants.send(sample.request(in: "blue"), sample.body, as: "sys")
                #expect(reply.status == sample.status, "\(sample.route): \(reply.text.prefix(300))")
            }
            for (query, status) in [("blu", 404), ("*", 400), ("", 400), ("blue&account=$G", 400)] {
                let request = "POST /api/topics?account=" + query
                #expect(try tenants.send(request, #"{"name":"x"}"#, as: "root").status == status)
            }
            #expect(try tenants.send("GET /api/topics", as: "root").text == "[]")
        }

        @Test func `a redirect and a read through another node keep the chosen account`() throws {
            let tenants = try TenantCluster(nodes: 3)
            try tenants.addOrders("GLOBAL", as: "root")
            try tenants.addOrders("BLUE", as: "blue")
            for node in tenants.cluster.nodes {
                let command = try node.run("topic get orders 1 --account blue --token root")
                #expect(command.output.contains("BLUE"), "\(command.errors)")
                let history = try HTTP.send(
                    "GET /api/topics/orders/history?account=blue",
                    headers: ["Host: localhost", "Authorization: Bearer root"],
                    port: node.httpPort
                )
                #expect(history.text.contains("BLUE"), "\(history.text)")
            }
        }

        @Test func `a message above the account's max_payload is refused as too large`() throws {
            let limited = "{ name: blue, limits: { max_payload: 1KiB } }"
            let tenants = try TenantCluster(
                settings: TenantCluster.settings.replacing("{ name: blue }", with: limited)
            )
            try tenants.addOrders("BLUE", as: "blue")
            let body = #"{"data":"\#(String(repeating: "x", count: 2_000))"}"#
            let reply = try tenants.send("POST /api/topics/orders/messages", body, as: "blue")
            #expect(reply.status == 400 && reply.text.contains("1024 bytes"), "\(reply.text)")
        }

        @Test func `a session ends when its user moves, and a removed account stays manageable`()
            throws
        {
            let tenants = try TenantCluster()
            try tenants.addOrders("BLUE", as: "blue")
            let grant = try tenants.send("POST /api/login", #"{"token":"blue"}"#, as: "blue").body
            let session = try #require(JSON.decode([String: String].self, from: grant)["session"])
            #expect(try tenants.send("GET /api/topics/orders", as: session).status == 200)
            try tenants.cluster.configure(
                TenantCluster.settings.replacing("{ name: blue }, ", with: "")
                    .replacing("account: blue", with: "account: CLOAKED")
            )
            tenants.node.process?.signal(SIGHUP)
            try eventually("the end of the session") {
                try tenants.send("GET /api/topics", as: session).status == 401
            }
            try eventually("the removed account") {
                try tenants.run("account ls", as: "root").contains(/blue +1 +1 .*NOT CONFIGURED/)
            }
            try tenants.run("topic rm orders --yes --account blue", as: "root")
            #expect(try !tenants.run("account ls", as: "root").contains("blue"))
        }
    }
}
