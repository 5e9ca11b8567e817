import Foundation
import Testing

extension EndToEnd {
    @Suite("The requests of the system account")
    struct SystemRequestTests {
        private static let accounts = """
            accounts {
              SYS { users: [{ user: sys, password: sys }] }
              A { jetstream: enabled, users: [{ user: a, password: a }], exports: [{ service: help }] }
              B { jetstream: enabled, users: [{ user: b, password: b }] }
            }
            system_account: SYS
            """

        /// The requests, with the fields that the nats tool or nats-surveyor needs in each reply.
        private static let requests: [(subject: String, body: String, fields: String)] = [
            (
                "SERVER.PING", "",
                "server.ver server.time statsz.mem statsz.active_servers statsz.sent.msgs statsz.jetstream.stats.api.total"
            ),
            ("SERVER.PING.IDZ", "", "name host id"),
            (
                "SERVER.PING.VARZ", "{}",
                "data.server_name data.cores data.jetstream.config.store_dir data.system_account"
            ),
            (
                "SERVER.PING.CONNZ", #"{"acc":"A","auth":true,"subscriptions":true}"#,
                "data.connections.account data.connections.subscriptions_list"
            ),
            (
                "SERVER.PING.SUBSZ", #"{"account":"A","subscriptions":true}"#,
                "data.subscriptions_list.account"
            ),
            ("SERVER.PING.ROUTEZ", "", "data.num_routes"),
            ("SERVER.PING.GATEWAYZ", "", "data.server_id"),
            ("SERVER.PING.LEAFZ", "", "data.leafnodes"),
            (
                "SERVER.PING.ACCOUNTZ", #"{"account":"A"}"#,
                "data.system_account data.account_detail.exports.type data.account_detail.sublist_stats.num_cache"
            ),
            (
                "SERVER.PING.JSZ", #"{"account":"A","consumer":true,"config":true}"#,
                "data.total data.account_details.stream_detail.consumer_detail.name"
            ),
            ("SERVER.PING.HEALTHZ", "", "data.status data.status_code"),
            ("ACCOUNT.PING.STATZ", "", "data.account_statz.conns data.account_statz.sent.bytes"),
            ("ACCOUNT.A.JSZ", #"{"streams":true}"#, "data.stream_detail.state.messages"),
            ("ACCOUNT.A.INFO", "", "data.client_connections"),
            ("ACCOUNT.A.CONNS", "", "type id timestamp acc conns"),
            ("USER.INFO", "", "data.user data.account"),
        ]

        @Test func `a cluster answers in the shapes of nats-server`() throws {
            let servers = try RoutedServers(3)
            for server in 0..<3 {
                try servers.configure(
                    server,
                    routes: [0, 1, 2],
                    jetStream: "{ store_dir: store\(server) }\n" + Self.accounts
                )
            }
            try servers.start(0, 1, 2)
            let folder = servers.dropIn.folder
            let reference = try ReferenceServer(
                in: folder,
                configuration: "jetstream { store_dir: reference }\n" + Self.accounts
            )
            try eventually("the cluster", within: .seconds(30)) {
                try (0..<3).allSatisfy(servers.isHealthy)
            }
            let ours = try NATSConnection(port: servers.port(0), user: "sys")
            let theirs = try NATSConnection(port: reference.port, user: "sys")
            let tenants = [
                try tenant("a", port: servers.port(0), replicas: 3),
                try tenant("b", port: servers.port(0), replicas: 3),
                try tenant("a", port: reference.port, replicas: 1),
            ]
            defer { withExtendedLifetime((tenants, reference)) {} }
            try eventually("all nodes know the consumers") {
                let id = try ours.ask("$SYS.REQ.SERVER.PING.JSZ")
                return try (0..<3).allSatisfy { _ in
                    try ours.next(id).payload.contains(#""consumers":2"#)
                }
            }
            for (subject, body, fields) in Self.requests {
                let id = try ours.ask(
                    "$SYS.REQ." + subject,
                    body,
                    headers: ["Accept-Encoding: snappy"]
                )
                let replies = try (0..<(subject == "USER.INFO" ? 1 : 3)).map { _ in
                    try ours.next(id).payload
                }
                let expected = try types(
                    in: theirs.next(theirs.ask("$SYS.REQ." + subject, body)).payload
                )
                let actual = try replies.map(types).reduce([:]) {
                    $0.merging($1) { first, _ in first }
                }
                for (path, type) in actual {
                    #expect(expected[path] ?? type == type, "\(subject): \(path)")
                }
                for field in fields.split(separator: " ").map({ "." + $0 }) {
                    #expect(
                        actual[field] != nil && expected[field] != nil,
                        "\(subject): \(field) in \(replies)"
                    )
                }
            }
            try checkLeaderAndReload(ours, servers)
        }

        private func checkLeaderAndReload(_ system: NATSConnection, _ servers: RoutedServers) throws
        {
            let all = try system.next(
                system.ask("$SYS.REQ.SERVER.PING.JSZ", #"{"leader_only":true,"streams":true}"#)
            ).payload
            #expect(try types(in: all)[".data.meta_cluster.replicas.current"] == "flag")
            #expect(all.ranges(of: #""stream_detail":[{"name":"orders""#).count == 2)

            let statistics = try system.subscribe(to: "$SYS.SERVER.*.STATSZ")
            #expect(try types(in: system.next(statistics).payload)[".statsz.cpu"] == "number")

            let identity = try system.next(
                system.ask("$SYS.REQ.SERVER.PING.IDZ", #"{"server_name":"s1"}"#)
            ).payload
            let id = try #require(identity.firstMatch(of: #/"id":"(.*?)"/#)?.1)
            let reload = "$SYS.REQ.SERVER.\(id).RELOAD"
            try servers.dropIn.write(
                servers.dropIn.read("1.conf") + "\nmax_payload: 2048",
                to: "1.conf"
            )
            #expect(try !system.next(system.ask(reload)).payload.contains("error"))
            #expect(
                try system.next(system.ask("$SYS.REQ.SERVER.\(id).VARZ")).payload.contains(
                    #""max_payload":2048"#
                )
            )
            try servers.dropIn.write("port: {", to: "1.conf")
            #expect(try system.next(system.ask(reload)).payload.contains("file is invalid"))
        }

        /// Connects a user, whose account gets the stream `orders` with one consumer.
        private func tenant(_ user: String, port: Int, replicas: Int) throws -> NATSConnection {
            let client = try NATSConnection(port: port, user: user)
            let calls = [
                ("STREAM.CREATE.orders", #"{"name":"orders","num_replicas":\#(replicas)}"#),
                (
                    "CONSUMER.CREATE.orders.d",
                    #"{"stream_name":"orders","config":{"durable_name":"d","ack_policy":"explicit"}}"#
                ),
            ]
            for (subject, body) in calls {
                let reply = try client.next(client.ask("$JS.API." + subject, body)).payload
                try #require(reply.contains(#""created""#), "\(reply)")
            }
            return client
        }

        /// The JSON type of each field by its path, in which the elements of an array are merged.
        private func types(in json: String) throws -> [String: String] {
            try JSONDecoder().decode(Shape.self, from: Data(json.utf8)).types
        }

        private struct Shape: Decodable {
            var types: [String: String] = [:]

            init(from decoder: any Decoder) throws {
                let value = try decoder.singleValueContainer()
                if value.decodeNil() { return }
                if let fields = try? value.decode([String: Shape].self) {
                    types[""] = "object"
                    for (name, field) in fields {
                        for (path, type) in field.types { types[".\(name)\(path)"] = type }
                    }
                } else if let elements = try? value.decode([Shape].self) {
                    for element in elements { types.merge(element.types) { first, _ in first } }
                    types[""] = "array"
                } else if (try? value.decode(Bool.self)) != nil {
                    types[""] = "flag"
                } else {
                    types[""] = (try? value.decode(Double.self)) == nil ? "text" : "number"
                }
            }
        }
    }
}
