import Foundation
import Testing

extension EndToEnd {
    @Suite("JetStream: copies from other clusters")
    struct RemoteTests {
        /// Runs a script that starts nats-server on free ports and adds the remote.
        private func run(_ script: String, on cluster: Cluster, ports: Int) throws {
            let nodes = cluster.nodes.map {
                "\($0.id):\($0.port):\($0.httpPort):\($0.process?.pid ?? 0)"
            }
            let free = try FreePorts.take(ports).map(String.init)
            let command = try Command.run(
                Python.script(script)
                    + [
                        try Settings.binary(), nodes.joined(separator: ","),
                        free.joined(separator: ","),
                    ],
                folder: cluster.folder,
                within: .seconds(400)
            )
            #expect(command.isSuccess, "\(command.errors.suffix(4_000))\n\(cluster.logTails)")
        }

        @Test func `the guide moves a nats-server cluster under load, and loses nothing`() throws {
            try run("wibertests.copies.remote_switch", on: try Cluster.started(nodes: 3), ports: 6)
        }

        @Test func `mirrors and sources follow a nats-server that restarts and loses data`() throws
        {
            try run("wibertests.copies.remote_origins", on: try Cluster.started(nodes: 1), ports: 1)
        }

        @Test func `a migration does not resume a paused key`() throws {
            let accounts = """
                accounts: [{ name: old }, { name: new }]
                authorization:
                  users:
                    - { user: new, token: new, account: new, role: admin }
                    - user: old
                      token: old
                      account: old
                      permissions: { publish: { deny: ["$JS.API.STREAM.SNAPSHOT.*"] } }
                """
            let cluster = try Cluster.started(nodes: 1, more: accounts)
            try run("wibertests.copies.remote_keys", on: cluster, ports: 1)
        }

        @Test func `a plan names each limit of the account that the streams exceed`() throws {
            let accounts = """
                accounts:
                  - name: shop
                    jetstream: { max_disk: 1MiB, max_topics: 2, max_consumers: 1, max_ack_pending: 500 }
                authorization:
                  users: [{ user: shop, token: shop, role: operator, account: shop }]

                """
            let cluster = try Cluster.started(nodes: 1, more: accounts)
            try run("wibertests.copies.remote_limits", on: cluster, ports: 1)
        }

        @Test func `accounts of a nats-server move one by one, and keep their imports`() throws {
            try run(
                "wibertests.copies.remote_accounts",
                on: try Cluster.started(
                    nodes: 1,
                    more: """
                        accounts:
                          - name: shop
                            exports: [{ service: "$JS.API.CONSUMER.>" }, { stream: "deliver.>" }]
                          - name: audit
                            imports:
                              - { service: { account: shop, subject: "$JS.API.CONSUMER.>" }, to: "shop.API.CONSUMER.>" }
                              - { stream: { account: shop, subject: "deliver.>" } }
                        authorization:
                          users:
                            - { user: shop, token: shop, role: operator, account: shop }
                            - { user: audit, token: audit, role: operator, account: audit }

                        """
                ),
                ports: 1
            )
        }

        @Test func `a standby cluster takes over with the sequences and IDs of the primary`() throws
        {
            let east = try TLSFixture()
            try east.start(more: Self.users)
            let authority = east.file("certs/ca.pem").path
            func onEast(_ script: String) throws {
                let login = "export WIBER_CA=\(authority) WIBER_USER=app WIBER_PASSWORD=pw\n"
                try east.cluster.succeed(login + script)
            }
            let west = try Cluster.started(
                nodes: 1,
                more: """
                    remotes:
                      - { name: east, urls: ["tls://127.0.0.1:\(east.node.port)"], user: standby,
                          password: s3cret, tls: { ca_file: \(authority) } }

                    """
            )
            func shows(_ pattern: String) throws {
                try eventually(pattern, within: .seconds(60)) {
                    try west.shell("wiber topic info orders | grep -E '\(pattern)'").isSuccess
                }
            }
            try onEast("for n in 1 2 3; do wiber pub orders.new $n -H Nats-Msg-Id:$n; done")
            try west.succeed("wiber topic add orders --mirror orders --remote east --max-age 7d")
            try shows("Read up to +3$")
            try eventually("the remote's state") {
                try west.shell("wiber remote ls | grep ' reachable'").isSuccess
            }
            try east.node.kill()
            try west.nodes[0].kill()
            try west.startAll()
            try shows("cluster cannot be reached")
            try east.node.startAndWait()
            try onEast("wiber pub orders.new 4 -H Nats-Msg-Id:4")
            try shows("Read up to +4$")
            try onEast("wiber kv add config && wiber kv put config a 1 && wiber kv put config b 2")
            try onEast("wiber kv purge config a --yes")
            try west.succeed("wiber topic add KV_config --mirror KV_config --remote east")
            try eventually("the bucket", within: .seconds(60)) {
                try west.shell("wiber topic info KV_config | grep -E 'Read up to +3$'").isSuccess
            }
            let messages = "wiber topic view orders --json"
            try onEast("\(messages) > \(west.folder.path)/east.json")
            try east.node.kill()
            try west.succeed("wiber topic promote orders --subjects 'orders.>'")
            try west.succeed("wiber topic promote KV_config && wiber kv put config c 3")
            try west.succeed("wiber kv get config b && wiber kv purge config b --yes")
            try west.nodes[0].kill()
            try west.startAll()
            func stored(_ json: String) -> [Substring] {
                json.matches(of: /"(?:sequence|seq|time|data|subject)":[^,}]+/).map(\.0)
            }
            let original = stored(try west.succeed("cat east.json"))
            #expect(try original.count >= 16 && stored(west.succeed(messages)) == original)
            let retry = try west.succeed("wiber pub orders.new 2 -H Nats-Msg-Id:2 --json")
            #expect(retry.contains(#""duplicate":true"#), "\(retry)")
            let next = try west.succeed("wiber pub orders.new 5 -H Nats-Msg-Id:5 --json")
            #expect(next.contains(/"seq(uence)?":5/), "\(next)")
            #expect(try west.shell("grep -r s3cret data n1.stderr").exit == .code(1))
        }

        private static let users = """
            topics: [{ name: orders }]
            authorization:
              users:
                - { user: app, password: pw, role: admin }
                - user: standby
                  password: s3cret
                  permissions:
                    subscribe: "_INBOX.>"
                    publish: ["$JS.API.STREAM.INFO.*", "$JS.API.STREAM.MSG.GET.*"]
            """
    }
}
