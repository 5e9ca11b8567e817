import Foundation
import Glibc
import Testing

extension TenantCluster {
    fileprivate static let dataSettings =
        settings + """
                - { user: viewer, token: viewer, role: reader, account: blue }
                - user: narrow
                  token: narrow
                  role: operator
                  account: blue
                  permissions:
                    publish: [greet]
                    subscribe: { allow: [news.>, _INBOX_narrow.>], deny: [news.private] }
                - { user: alice, password: SEEDED, account: blue }

            """

    /// Sends the head of a request, and leaves its connection open.
    fileprivate func open(_ request: String, as token: String, length: Int = 0) throws -> Socket {
        let socket = try Socket(port: node.httpPort)
        let head = "\(request) HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer \(token)\r\n"
        try socket.send(Array((head + "Content-Length: \(length)\r\n\r\n").utf8))
        return socket
    }

    fileprivate func subscribe(to subject: String, as token: String) throws -> Socket {
        let socket = try open("GET /api/subscribe?subject=\(subject)", as: token)
        try socket.read(through: #"{"dropped":0}"#)
        return socket
    }

    fileprivate func chunkCount() throws -> Int {
        try JSON.decode(TopicReport.self, from: send("GET /api/topics/OBJ_files", as: "blue").body)
            .messages
    }
}

extension Socket {
    @discardableResult
    fileprivate func read(through text: String) throws -> String {
        var bytes: [UInt8] = []
        let end = ContinuousClock.now + .seconds(60)
        while !String(decoding: bytes, as: UTF8.self).contains(text) {
            try receive(into: &bytes, within: end - ContinuousClock.now)
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}

extension EndToEnd {
    @Suite("Objects, payloads, subjects and users over HTTP")
    struct DataAPITests {
        private static func message(_ subject: String) -> String {
            #"{"subject":"\#(subject)","data":"text of \#(subject)"}"#
        }

        @Test func `an aborted upload leaves no chunks, and keeps the old object`() throws {
            let tenants = try TenantCluster(settings: TenantCluster.dataSettings)
            try tenants.run("object add files", as: "blue")
            let path = "/api/objects/files/a%2F%C3%A4%22.html"
            #expect(try tenants.send("PUT " + path, "<script>", as: "blue").status == 200)
            let before = try tenants.chunkCount()
            do {
                let upload = try tenants.open("PUT " + path, as: "blue", length: 1 << 30)
                try upload.send([UInt8](repeating: 1, count: 1 << 19))
                try eventually("the first chunks") { try tenants.chunkCount() > before }
                withExtendedLifetime(upload) {}
            }
            try eventually("the end of the upload") {
                try tenants.audit().contains("blue|blue|PUT /api/objects/{name}/{object}|failed")
            }
            #expect(try tenants.chunkCount() == before)

            let reply = try tenants.open("GET " + path, as: "viewer").read(through: "<script>")
            for header in [
                "content-type: application/octet-stream", "x-content-type-options: nosniff",
                "content-disposition: attachment; filename*=utf-8''%c3%a4%22.html",
                "content-length: 8",
            ] {
                #expect(reply.lowercased().contains(header), "\(reply)")
            }
            #expect(try tenants.send("GET " + path, as: "other").status == 404)
            #expect(try tenants.send("PUT " + path, "x", as: "narrow").status == 403)
        }

        @Test func `every node returns a payload byte for byte`() throws {
            let tenants = try TenantCluster(nodes: 3)
            try tenants.run("topic add orders --replicas 1", as: "blue")
            let payloads = [Data((0...255).map(UInt8.init)), Data("\u{FEFF}a\r\n\0".utf8), Data()]
            for (sequence, payload) in zip(1..., payloads) {
                let body = #"{"data_base64":"\#(payload.base64EncodedString())"}"#
                try #require(
                    tenants.send("POST /api/topics/orders/messages", body, as: "blue").status == 200
                )
                for node in tenants.cluster.nodes {
                    let reply = try obtain("the payload from \(node.port)") {
                        let reply = try HTTP.send(
                            "GET /api/topics/orders/messages/\(sequence)/payload?account=blue",
                            headers: ["Host: localhost", "Authorization: Bearer root"],
                            port: node.httpPort
                        )
                        return reply.status == 200 ? reply : nil
                    }
                    #expect(reply.body == payload)
                }
            }
            try tenants.run("topic rmm orders 2 --yes", as: "blue")
            try eventually("the deletion") {
                try tenants.send("GET /api/topics/orders/messages/2/payload", as: "blue").status
                    == 404
            }

            let clients = try tenants.cluster.nodes.map { node in
                let socket = try Socket(port: node.port)
                try socket.send(Array("CONNECT {\"auth_token\":\"other\"}\r\nPING\r\n".utf8))
                try socket.read(through: "PONG")
                return socket
            }
            try eventually("the connections of all nodes") {
                try tenants.run("user ls", as: "other").contains(
                    /other +CLOAKED +file +token +operator +[34] +all/
                )
            }
            withExtendedLifetime(clients) {}
        }

        @Test func `subjects obey the user's permissions and account`() throws {
            let tenants = try TenantCluster(settings: TenantCluster.dataSettings)
            let feed = try tenants.subscribe(to: "news.%3E", as: "narrow")
            for (subject, user) in [
                ("news.private", "blue"), ("news.foreign", "other"), ("news.end", "blue"),
            ] {
                #expect(
                    try tenants.send("POST /api/publish", Self.message(subject), as: user).status
                        == 200
                )
            }
            let seen = try feed.read(through: "text of news.end")
            #expect(!seen.contains("private") && !seen.contains("foreign"), "\(seen)")

            let requests = try tenants.subscribe(to: "greet", as: "viewer")
            let reply = try tenants.send(
                "POST /api/request?timeout_ms=1",
                Self.message("greet"),
                as: "narrow"
            )
            #expect(reply.text.contains(#""outcome":"timeout""#), "\(reply.text)")
            #expect(try requests.read(through: "text of greet").contains("_INBOX_narrow."))

            for (request, subject, user) in [
                ("GET /api/subscribe?subject=_INBOX.%3E", "", "narrow"),
                ("POST /api/publish", "news.a", "narrow"),
                ("POST /api/request", "$JS.API.INFO", "narrow"),
                ("POST /api/request?inbox_prefix=_INBOX", "greet", "narrow"),
                ("POST /api/request?account=blue", "$JS.API.INFO", "root"),
                ("POST /api/request?account=$SYS", "$SYS.REQ.SERVER.PING", "root"),
                ("GET /api/subscribe?subject=%3E&account=$SYS", "", "root"),
            ] {
                let reply = try tenants.send(request, Self.message(subject), as: user)
                #expect(reply.status == 403, "\(request) \(subject): \(reply.text)")
            }
        }

        @Test
        func `subscriptions are limited, and end with the login, the access or the connection`()
            throws
        {
            let tenants = try TenantCluster(settings: TenantCluster.dataSettings)
            var feeds = try (0..<4).map { _ in try tenants.subscribe(to: "news.a", as: "narrow") }
            let another = "GET /api/subscribe?subject=news.a&seconds=0"
            #expect(try tenants.send(another, as: "narrow").status == 429)
            #expect(try tenants.send(another, as: "blue").status == 200)
            feeds.removeLast()
            try eventually("a free place") { try tenants.send(another, as: "narrow").status == 200 }

            let grant = try tenants.send("POST /api/login", #"{"token":"blue"}"#, as: "blue").body
            let session = try #require(JSON.decode([String: String].self, from: grant)["session"])
            let feed = try tenants.subscribe(to: "news.a", as: session)
            try tenants.send("POST /api/logout", "{}", as: session)
            try feed.read(through: "The subscription has ended")

            try tenants.cluster.configure(
                TenantCluster.dataSettings.replacing("news.>", with: "news.b")
            )
            tenants.node.process?.signal(SIGHUP)
            try feeds[0].read(through: #"","error":"#)
        }

        @Test func `the list of users has no secret, and no foreign user`() throws {
            let tenants = try TenantCluster(settings: TenantCluster.dataSettings)
            let all = try tenants.run("user ls --all-accounts --json", as: "root")
            #expect(all.contains("alice") && all.contains("CLOAKED") && !all.contains("SEEDED"))
            let own = try tenants.run("user ls", as: "blue")
            #expect(own.contains(/alice +blue +file +password +- +0 +all/), "\(own)")
            #expect(own.contains("publish greet;") && !own.contains("CLOAKED"), "\(own)")
            #expect(
                try tenants.failure(of: "user ls --all-accounts", as: "blue").contains("confined")
            )
            #expect(try tenants.run("account info", as: "viewer").contains("Account blue"))
        }
    }
}
