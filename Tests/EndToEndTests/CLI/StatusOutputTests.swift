import Foundation
import Testing

extension EndToEnd {
    @Suite("Topic and cluster status")
    struct StatusOutputTests {
        /// The lines of a command's output, with each run of spaces reduced to one.
        private func lines(_ command: Command) -> [String] {
            command.output.split(separator: "\n").map {
                $0.split(separator: " ").joined(separator: " ")
            }
        }

        /// Runs `cluster status` until its last line is `verdict`.
        private func status(at node: Node, _ verdict: String) throws -> Command {
            try obtain(verdict) {
                let command = try node.run("cluster status")
                guard lines(command).last == verdict else {
                    throw UnexpectedReply(request: "cluster status", reply: "\(command)")
                }
                return command
            }
        }

        @Test func `topics are managed with the names and flags of the nats CLI`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            #expect(try node.run("topic ls").output.hasPrefix("There are no topics."))
            let added = try node.run(
                "stream add orders --subjects orders.>,returns.* --max-msgs 1234567 --max-age 1d"
                    + " --max-bytes 1GiB --dupe-window 90s --quota-bytes 1536MiB"
            )
            #expect(added.output == "Created topic orders. It captures: orders.>, returns.*\n")
            let loaded = try node.run("bench topic orders.eu --messages 1234 --size 100")
            #expect(loaded.isSuccess, "\(loaded)")
            let info = lines(try node.run("stream info orders"))
            for line in [
                "Configuration", "Subjects orders.>, returns.*",
                "Deduplication by message ID, within 1m30s", "Limits", "Maximum age 24h",
                "Maximum size 1 GiB", "Maximum messages 1,234,567", "Maximum per subject unlimited",
                "Size quota 1.5 GiB", "State", "Status ok", "Messages 1,234", "Replicas",
                "n1 leader in sync",
            ] {
                #expect(info.contains(line), "\(line) is not in \(info)")
            }
            let edited = try node.run("stream edit orders --max-msgs=-1 --max-age 168h -f")
            #expect(edited.output == "Updated topic orders. It captures: orders.>, returns.*\n")
            let stats = lines(try node.run("topic info orders"))
            #expect(stats.contains("Maximum age 7d"), "\(stats)")
            #expect(stats.contains("Maximum messages unlimited"), "\(stats)")
            let row = lines(try node.run("topic ls")).last ?? ""
            let pattern = /^orders 1,234 [\d.]+ KiB [\d.]+ \w+ 1,234 [\d.,]+ n1 n1 ok$/
            #expect(row.contains(pattern), "\(row)")
            let view = try node.run("topic view orders --from 7 --limit 1")
            #expect(view.isSuccess && view.output.contains("orders.eu"), "\(view)")
            #expect(try view.output == node.run("history orders --from 7 --limit 1").output)
            let plain = try node.run("topic add notes")
            #expect(plain.output == "Created topic notes. It captures: notes, notes.>\n")
            let none = try node.run("topic edit notes --subjects none")
            #expect(none.output == "Updated topic notes. It captures no subjects.\n")

            let server = "nats://127.0.0.1:\(node.port)"
            for arguments in [
                ["-s", server, "--json", "topic", "info", "orders"],
                ["--server=\(server)", "topic", "-o", "json", "info", "orders"],
            ] {
                let json = try Command.wiber(arguments)
                #expect(json.output.contains(#""messages":1234,"#), "\(json)")
            }
        }

        @Test func `tables fit 100 columns on a terminal, and split no name in a pipe`() throws {
            let tags = (1...12).map { "rack-\($0):a-rather-long-value" }
            let cluster = try Cluster.started(
                nodes: 5,
                tags: Array(repeating: tags.joined(separator: ", "), count: 5)
            )
            let node = cluster.nodes[0]
            let name = String(repeating: "q", count: 255)
            let added = try node.run("topic add \(name) --replicas 5 --subjects a.>")
            #expect(added.isSuccess, "\(added)")
            try eventually("all tags are known") {
                try node.run("cluster status --json").output.ranges(of: "rack-12:").count == 5
            }
            for words in ["topic ls", "topic info \(name)", "cluster status"] {
                #expect(try node.run(words).output.contains(name), "\(words)")
                let arguments = words.split(separator: " ").map(String.init) + node.serverOption
                let output = try PseudoTerminal(arguments).finalScreen()
                #expect(output.split(separator: "\n").allSatisfy { $0.count <= 100 }, "\(output)")
                let shown = output.matches(of: /(?m)(?:^|\s)(q+)/).map(\.1.count).reduce(0, +)
                #expect(shown == name.count, "\(output)")
            }
        }

        @Test func `cluster status marks failures, and exits with 1 without a quorum`() throws {
            let cluster = try Cluster.started(nodes: 3, topics: "  - name: orders\n")
            let node = cluster.nodes[0]
            #expect(try node.run("topic add single --replicas 1").isSuccess)
            let healthy = "Healthy: 3 of 3 nodes up, 1 topic with one replica."
            #expect(try status(at: node, healthy).isSuccess)
            try eventually("the checklist names the topic, and has the setup of every node") {
                let doctor = try node.run("doctor --production")
                return doctor.exit == .code(2)
                    && doctor.output.contains("fewer than three replicas: single.")
                    && doctor.output.contains("without credentials: n1, n2 and n3.")
                    && lines(doctor).contains("unchecked Try a restore. [restore]")
            }

            let victim = try cluster.leader(of: "single")
            let others = cluster.others(than: victim)
            try victim.kill()
            let degraded = try status(
                at: others[0],
                "Degraded: 2 of 3 nodes up, 1 topic without a leader, 1 topic under-replicated."
            )
            let rows = lines(degraded)
            #expect(degraded.isSuccess)
            #expect(rows.contains { $0.hasPrefix("orders ") && $0.hasSuffix(" UNDER-REPLICATED") })
            #expect(rows.contains { $0.hasPrefix("single ") && $0.hasSuffix(" NO LEADER") })

            try eventually("the doctor names the node, with the topic as a consequence") {
                let doctor = try others[0].run("doctor")
                let titles = lines(doctor).filter { $0.hasPrefix("CRITICAL ") }
                return doctor.exit == .code(3)
                    && titles == ["CRITICAL Node \(victim.id) is down. [node_down]"]
                    && doctor.output.contains("(single)")
            }
            try eventually("the disks of the other nodes are known") {
                let usage = try others[0].run("cluster usage")
                return usage.errors.contains(victim.id) && usage.output.contains("MEMORY")
                    && lines(usage).count { $0.contains(" max_connections ") } == 2
            }

            try others[1].kill()
            let lost = try status(
                at: others[0],
                "No quorum: 1 of 3 voting nodes up, 2 needed. Start or reconnect the other nodes."
            )
            #expect(lost.exit == .code(1))
            let list = try others[0].run("topic ls")
            #expect(lines(list).contains { $0.hasPrefix("single ") && $0.hasSuffix(" NO LEADER") })
            #expect(list.errors.contains("may be out of date"), "\(list)")
            let json = try others[0].run("cluster info --json")
            #expect(json.exit == .code(1) && json.output.hasPrefix(#"{"cluster":{"#), "\(json)")
            try eventually("\(victim.id) is marked as dead") {
                lines(try others[0].run("cluster status"))
                    .contains { $0.hasPrefix("\(victim.id) DEAD ") }
            }
        }
    }
}
