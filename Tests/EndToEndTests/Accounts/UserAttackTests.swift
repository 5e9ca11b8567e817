import Foundation
import Testing

extension EndToEnd {
    @Suite("Attacks on the routes for stored users")
    struct UserAttackTests {
        private struct Saved: Decodable { let block: String }
        private struct Change: Decodable {
            struct Entry: Decodable { let password: String }
            let users: [Entry]
        }

        private static let settings =
            TenantCluster.settings + """
                    - { user: boss, token: boss, role: admin, account: blue }
                    - { user: viewer, token: viewer, role: reader, account: blue }
                    - user: narrow
                      token: narrow
                      role: admin
                      account: blue
                      permissions: { publish: "shop.>" }

                """
        private static let shop = #""permissions":{"publish":{"allow":["shop.a"]}}"#

        /// Starts a node with the stored admins `wide` in `blue`, and `victim` in another account.
        private func started() throws -> TenantCluster {
            let tenants = try TenantCluster(settings: Self.settings)
            for (account, name) in [("CLOAKED", "victim"), ("blue", "wide")] {
                let body = #"{"name":"\#(name)","role":"admin"}"#
                try eventually("the user \(name)") {
                    try tenants.send("POST /api/users?account=\(account)", body, as: "root")
                    let request = "GET /api/users/\(name)?account=\(account)"
                    return try tenants.send(request, as: "root").status == 200
                }
            }
            return tenants
        }

        /// The stored users of an account, with their hashes.
        private func block(_ account: String, _ tenants: TenantCluster) throws -> String {
            let reply = try tenants.send("GET /api/backups/users?account=\(account)", as: "root")
            return try JSON.decode(Saved.self, from: reply.body).block
        }

        private func restore(_ block: String) -> String {
            #"{"block":"\#(block)","admins":true,"other_account":true}"#
        }

        @Test func `no role of a tenant reaches the cluster or another account`() throws {
            let tenants = try started()
            let before = try block("CLOAKED", tenants)
            for sample in HTTPRouteCase.all where sample.scope != "shared" {
                let isAboutUsers = sample.route.contains("user") || sample.role == "admin"
                for user in isAboutUsers ? ["boss", "narrow", "blue", "viewer"] : ["boss"] {
                    var requests = ["CLOAKED", "$SYS", "$G"].map { sample.request(in: $0) }
                    let lacksRole = sample.role == "admin" && ["blue", "viewer"].contains(user)
                    if sample.scope == "cluster" || lacksRole { requests.append(sample.request) }
                    for request in requests {
                        let reply = try tenants.send(request, sample.body, as: user)
                        #expect(reply.status == 403, "\(request) as \(user)")
                    }
                }
            }
            for user in ["boss", "narrow", "blue", "viewer"] {
                for method in ["GET", "PATCH", "DELETE"] {
                    let body = method == "PATCH" ? #"{"generate_password":true}"# : ""
                    let texts = try ["victim", "root", "nobody"].map { (name: String) -> String in
                        let reply = try tenants.send("\(method) /api/users/\(name)", body, as: user)
                        return reply.text.replacing(name, with: "NAME")
                    }
                    #expect(Set(texts).count == 1, "\(method) as \(user): \(texts)")
                }
                for (request, body) in [
                    ("POST /api/users", #"{"name":"victim",\#(Self.shop)}"#),
                    ("POST /api/backups/users", restore(before)),
                    ("POST /api/user-removals", #"{"names":["victim"]}"#),
                ] {
                    try tenants.send(request, body, as: user)
                }
                for path in ["users", "doctor", "backups/user-counts"] {
                    for query in ["", "?account=*"] {
                        let text = try tenants.send("GET /api/\(path)\(query)", as: user).text
                        #expect(!text.contains("CLOAK") && !text.contains("victim"), "\(text)")
                    }
                }
            }
            #expect(try block("CLOAKED", tenants) == before)
        }

        @Test func `a restricted admin cannot create, take over or restore a wider user`() throws {
            let tenants = try started()
            let own = #"{"name":"own",\#(Self.shop)}"#
            try #require(tenants.send("POST /api/users", own, as: "narrow").status == 200)
            let before = try block("blue", tenants)
            for (request, body) in [
                ("POST /api/users", #"{"name":"x"}"#),
                ("POST /api/users", #"{"name":"x","role":"reader"}"#),
                ("POST /api/users", #"{"name":"x","presets":["device"]}"#),
                ("POST /api/user-batches", #"{"users":[{"name":"x",\#(Self.shop)},{"name":"y"}]}"#),
                ("PATCH /api/users/own", #"{"presets":[]}"#),
                ("PATCH /api/users/own", #"{"permissions":{"responses":true}}"#),
                ("PATCH /api/users/wide", #"{"generate_password":true}"#),
                ("PATCH /api/users/wide", "{\(Self.shop)}"),
                ("DELETE /api/users/wide", ""),
                ("POST /api/user-removals", #"{"names":["own","wide"]}"#),
            ] {
                let reply = try tenants.send(request, body, as: "narrow")
                #expect(reply.status == 403, "\(request) \(body): \(reply.text)")
            }
            #expect(try block("blue", tenants) == before)
            let saved = try tenants.send("GET /api/backups/users", as: "narrow")
            #expect(saved.status == 403 || saved.text.contains(#""withheld":1"#), "\(saved.text)")
            try tenants.send("DELETE /api/users/wide", as: "boss")
            for (user, status) in [("narrow", 404), ("boss", 200)] {
                try tenants.send("POST /api/backups/users", restore(before), as: user)
                #expect(try tenants.send("GET /api/users/wide", as: "boss").status == status)
            }
        }

        @Test func `a generated password is shown once, and ends with its user`() throws {
            let tenants = try started()
            let body = #"{"name":"till","role":"reader"}"#
            let added = try tenants.send("POST /api/users", body, as: "boss")
            let password = try JSON.decode(Change.self, from: added.body).users[0].password
            let login = Data("till:\(password)".utf8).base64EncodedString()
            let headers = ["Host: localhost", "Authorization: Basic " + login]
            let port = tenants.node.httpPort
            #expect(try HTTP.send("GET /api/topics", headers: headers, port: port).status == 200)
            var texts = try ["GET /api/users", "GET /api/users/till", "DELETE /api/users/till"].map
            {
                try tenants.send($0, as: "boss").text
            }
            #expect(try HTTP.send("GET /api/topics", headers: headers, port: port).status == 401)
            try tenants.node.terminate()
            let records = try tenants.audit()
            #expect(records.contains("boss|blue|add user|ok"))
            #expect(records.contains("boss|blue|remove user|ok"))
            let file = tenants.node.data.appending(path: "logs/audit.log")
            texts += [tenants.node.log, try String(contentsOf: file, encoding: .utf8)]
            #expect(texts.filter { $0.contains(password) || $0.contains("$6$") } == [])
        }
    }
}
