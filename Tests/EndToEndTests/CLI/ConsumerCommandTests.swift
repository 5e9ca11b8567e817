import Foundation
import Testing

extension EndToEnd {
    @Suite("wiber consumer")
    struct ConsumerCommandTests {
        /// Starts nodes whose topic `orders` has the messages `m1` to `m3`.
        private func start(nodes: Int = 1) throws -> Cluster {
            let cluster = try Cluster.started(nodes: nodes)
            try succeed("topic add orders", on: cluster.nodes[0])
            for line in ["orders.eu m1 -H Region:eu", "orders.us m2", "orders.eu m3"] {
                try succeed("pub " + line, on: cluster.nodes[0])
            }
            return cluster
        }

        @discardableResult
        private func succeed(_ line: String, on node: Node) throws -> Command {
            let command = try node.run(line)
            try #require(command.isSuccess, "\(line): \(command)")
            return command
        }

        private func object(_ json: String) throws -> [String: Any] {
            let value = try JSONSerialization.jsonObject(with: Data(json.utf8))
            return try #require(value as? [String: Any])
        }

        private func rows(_ line: String, on node: Node) throws -> [String] {
            try succeed(line, on: node).output.split(separator: "\n")
                .map { $0.split(separator: " ").joined(separator: " ") }
        }

        @Test func `next acknowledges, redelivers or terminates, through any node`() throws {
            let cluster = try start(nodes: 3)
            let nodes = cluster.others(than: try cluster.leader(of: "orders"))
            let added = try succeed("consumer add orders w --ack-wait 1h", on: nodes[0])
            #expect(added.output.hasSuffix("w of topic orders. It has 3 pending messages.\n"))
            #expect(try rows("consumer ls", on: nodes[1]).count == 2)

            let naked = try succeed("consumer next orders w --timeout 45s --nak", on: nodes[0])
            #expect(naked.output.hasSuffix("Z  orders.eu  m1\n    Region: eu\n"), "\(naked)")
            let again = try object(
                succeed("consumer next orders w --timeout 45s --json", on: nodes[1]).output
            )
            for (name, value) in ["sequence": 1, "deliveries": 2, "pending": 2] {
                #expect(again[name] as? Int == value, "\(name)")
            }
            let ended = try succeed("consumer next orders w --timeout 45s --term", on: nodes[0])
            #expect(ended.errors == "Terminated message 2 (delivery 1, 1 pending).\n")
            let rest = "consumer next orders w --no-ack --raw --timeout 45s"
            #expect(try succeed(rest, on: nodes[0]).output == "m3\n")
            let listed = try rows("consumer ls orders", on: nodes[0])
            #expect(listed.last?.hasPrefix("orders w pull 0 1 0 0 caught up") == true)
            try eventually("the topic counts its consumer") {
                try rows("topic info orders", on: nodes[1]).contains("Consumers 1")
            }

            let empty = try nodes[0].run("consumer next orders w --timeout 50ms --json")
            #expect(empty.exit == .code(1) && empty.output.contains("NO_MESSAGE"), "\(empty)")

            // A slow node can miss the short timeout, so each attempt has its own consumer.
            try eventually("fewer messages than --count are a success") {
                let name = UUID().uuidString
                _ = try nodes[0].run("consumer add orders \(name) --from 3")
                let few = try nodes[0].run(
                    "consumer next orders \(name) --raw --count 5 --timeout 500ms"
                )
                return few.isSuccess && few.output == "m3\n"
            }
        }

        @Test func `next keeps waiting while the leader changes`() throws {
            let cluster = try start(nodes: 3)
            let leader = try cluster.leader(of: "orders")
            let node = cluster.others(than: leader)[0]
            try succeed("consumer add orders w --deliver new", on: node)
            let next = try node.begin("consumer", "next", "orders", "w", "--timeout", "60s")
            try eventually("the pull waits") {
                try node.run("consumer info orders w --json").output.contains(#""num_waiting":1"#)
            }
            try leader.kill()
            try eventually("the publish") { try node.run("pub orders.eu m4 --id m4").isSuccess }
            try next.wait(forNote: "Acknowledged message 4")
        }

        @Test func `the options of add reach the server, and info shows them`() throws {
            let cluster = try start()
            let node = cluster.nodes[0]
            for (name, options, expected) in [
                (
                    "plain", "",
                    ["Durable yes", "Mode pull", "Policy explicit", "Ack wait 30s", "Pending 3"]
                ),
                (
                    "retries",
                    "--filter orders.eu --filter orders.uk --from 2 --backoff 1s,1m"
                        + " --max-deliver 4 --max-ack-pending 7 --inactive-threshold 1h",
                    [
                        "Filters orders.eu, orders.uk", "Start sequence 2", "Backoff 1s, 1m",
                        "Maximum deliveries 4", "Maximum ack pending 7", "Inactive threshold 1h",
                        "Pending 1",
                    ]
                ),
                (
                    "pushed",
                    "--target out --deliver-group g --ack none --deliver last-per-subject",
                    [
                        "Mode push to out, queue group g", "Policy none", "Subscribed no",
                        "Pending 2",
                    ]
                ),
                (
                    "sorted", "--order event-time --window 250ms --since 2020-01-01T00:00:00Z",
                    ["Order event time, within 250ms", "Start 2020-01-01T00:00:00Z"]
                ),
            ] {
                try succeed("consumer add orders \(name) \(options)", on: node)
                let info = try rows("consumer info orders \(name)", on: node)
                #expect(expected.filter { !info.contains($0) } == [], "\(info)")
            }
            let json = try succeed("consumer ls --json", on: node).output
            let all = try JSONSerialization.jsonObject(with: Data(json.utf8)) as? [[String: Any]]
            #expect(all?.map { $0["name"] as? String } == ["plain", "pushed", "retries", "sorted"])
        }

        @Test func `a consumer is explained, paused, resumed and deleted`() throws {
            let cluster = try start()
            let node = cluster.nodes[0]
            func condition() throws -> String? {
                let json = try succeed("consumer explain orders w --json", on: node).output
                return try object(json)["condition"] as? String
            }
            try succeed("consumer add orders w", on: node)
            #expect(try condition() == "no_pull_request")
            let paused = try succeed("consumer pause orders w", on: node)
            #expect(paused.output == "Paused consumer w of topic orders until it is resumed.\n")
            #expect(try condition() == "paused")
            let blocked = try node.run("consumer next orders w --timeout 50ms")
            #expect(blocked.exit == .code(1) && blocked.errors.contains("is paused,"), "\(blocked)")
            try succeed("consumer resume orders w", on: node)
            try succeed("consumer next orders w --count 3", on: node)
            #expect(try condition() == "caught_up")

            let unconfirmed = try node.run("consumer rm orders w")
            #expect(unconfirmed.errors.hasSuffix("To confirm, add --yes.\n"), "\(unconfirmed)")
            try succeed("consumer rm orders w --yes", on: node)
            #expect(try rows("consumer ls", on: node)[0].hasPrefix("There are no consumers."))
        }

        @Test func `only an exact subscription starts a push consumer`() throws {
            let cluster = try start(nodes: 3)
            let node = cluster.others(than: try cluster.leader(of: "orders"))[0]
            let client = try NATSSocket(node)
            try client.send("SUB out.* 1\r\nPING\r\n")
            while try client.line() != "PONG" {}
            try succeed("consumer add orders w --target out.w --ack-wait 1h", on: node)
            let before = try rows("consumer ls", on: node)
            #expect(before.last?.hasPrefix("orders w push 3 0 0 - no subscriber") == true)
            try client.send("SUB out.w 2\r\n")
            try eventually("the messages are pushed") {
                let row = try rows("consumer ls", on: node).last
                return row?.hasPrefix("orders w push 0 3 0 - caught up") == true
            }
        }

        @Test func `ls names a topic whose consumers it cannot list`() throws {
            let cluster = try start(nodes: 3)
            try succeed("topic add lone --replicas 1", on: cluster.nodes[0])
            let owner = try cluster.leader(of: "lone")
            let node = cluster.others(than: owner)[0]
            for topic in ["lone", "orders"] { try succeed("consumer add \(topic) w", on: node) }
            try owner.kill()
            try eventually("a partial list", within: .seconds(30)) {
                let list = try node.run("consumer ls")
                return list.exit == .code(1) && list.output.contains("orders")
                    && list.errors.contains("no leader answered: lone.")
            }
        }

        @Test func `the commands also work with nats-server`() throws {
            let folder = FileManager.default.temporaryDirectory
                .appending(path: "wiber-nats-\(UUID().uuidString.prefix(8))")
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let port = try FreePorts.take(1)[0]
            let binary = Settings.projectRoot.appending(path: ".venv/bin/nats-server").path
            let log = folder.appending(path: "log")
            let server = try ChildProcess(
                [binary, "-a", "127.0.0.1", "-p", "\(port)", "-js", "-sd", folder.path],
                folder: folder,
                output: log,
                errors: log
            )
            defer { _ = try? server.end(SIGKILL) }
            func run(_ line: String) throws -> Command {
                try Command.wiber("\(line) -s 127.0.0.1:\(port)".components(separatedBy: " "))
            }
            try eventually("the stream") {
                try run(#"req $JS.API.STREAM.CREATE.s {"name":"s"}"#).output.contains("did_create")
            }
            #expect(try run("req s hello").isSuccess && run("consumer add s w").isSuccess)
            #expect(try run("consumer ls --json").output.contains(#""num_pending":1"#))
            #expect(try run("consumer next s w --raw").output == "hello\n")
            #expect(try run("consumer explain s w").errors.contains("Only a Wiber server"))
        }

        @Test func `errors say what to do`() throws {
            let cluster = try start()
            let node = cluster.nodes[0]
            try succeed("consumer add orders pushed --target out", on: node)
            try succeed("consumer add orders pushed --target out", on: node)
            try succeed("consumer add orders free --ack none", on: node)
            for (line, status, text) in [
                ("add nothing w", 1, "List the topics with `wiber topic ls`. (NO_TOPIC)"),
                ("info orders w", 1, "`wiber consumer ls orders`. (NO_CONSUMER)"),
                ("add orders pushed", 1, "already has a consumer 'pushed' with other settings"),
                ("add orders w --filter a.* --filter a.b", 1, "overlap"),
                ("next orders pushed", 1, "Subscribe to 'out' instead."),
                ("next orders free --nak", 1, "it takes no acknowledgements"),
                ("add orders a.b", 64, "1 to 255 bytes"),
                ("add orders w --from 1 --deliver new", 64, "--from requires --deliver-policy"),
                ("add orders w --backoff 1s,", 64, "Use a duration"),
                ("add orders w --window 1s", 64, "requires --order event-time"),
                ("pause orders free 2020-01-01T00:00:00Z", 64, "a future time"),
            ] as [(String, Int32, String)] {
                let command = try node.run("consumer " + line)
                #expect(command.exit == .code(status), "\(line): \(command)")
                #expect(command.errors.contains(text), "\(line): \(command)")
            }
        }
    }
}
