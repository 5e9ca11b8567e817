import Foundation
import Testing

extension EndToEnd {
    @Suite("Event time")
    struct EventTimeTests {
        /// The event time from which the tests count milliseconds.
        private let start = WallTime.now - 60_000_000_000

        /// Publishes in one write, so that the topic is never quiet in between.
        ///
        /// Each payload is the event time in milliseconds.
        private func publish(_ times: [UInt64], through client: LineClient) throws {
            let lines = times.map { "PUBAT events \(start + $0 * 1_000_000) \($0)" }
            try client.send(lines.joined(separator: "\r\n"))
            for line in lines {
                let reply = try client.readLine()
                try #require(reply.hasPrefix("OK "), "\(line): \(reply)")
            }
        }

        /// The payloads of the next messages.
        ///
        /// `!` marks a message that follows a `LATE` line.
        private func receive(_ count: Int, from client: LineClient) throws -> [String] {
            var payloads: [String] = []
            var mark = ""
            while payloads.count < count {
                let words = try client.readLine().split(separator: " ")
                if words.first == "MSG" { payloads.append("\(words.last ?? "")\(mark)") }
                mark = words.first == "LATE" ? "!" : ""
            }
            return payloads
        }

        private func subscribe(_ options: String, at node: Node) throws -> LineClient {
            let client = try node.client()
            let reply = try client.request("SUB events \(options)")
            try #require(reply.hasPrefix("OK"), "\(reply)")
            return client
        }

        @Test func `every node delivers the same order, also one without a replica`() throws {
            let cluster = try Cluster.started(
                nodes: 4,
                topics: "  - { name: events, replicas: 3 }\n"
            )
            try cluster.waitUntilSynchronized()
            let producer = try cluster.nodes[0].client()
            try producer.store("events", "plain")
            let live = try cluster.nodes.map { try subscribe("1 ORDER 250ms", at: $0) }
            // The far-future time of the fourth message makes no other message late.
            try publish([100, 0, 220, 9_000_000, 700, 50, 620], through: producer)
            // The last two are released only because the topic falls quiet.
            let expected = ["plain", "9000000!", "0", "100", "220", "50!", "620", "700"]
            for client in live { #expect(try receive(8, from: client) == expected) }
            try publish([650], through: producer)
            try producer.store("events", "end")
            for client in live { #expect(try receive(2, from: client) == ["650!", "end"]) }

            let all = expected + ["650!", "end"]
            let punctual = all.filter { !$0.hasSuffix("!") }
            for node in cluster.nodes {
                #expect(try receive(10, from: subscribe("1 ORDER 250ms", at: node)) == all)
                #expect(try receive(7, from: subscribe("1 ORDER 250ms DROP", at: node)) == punctual)
            }

            #expect(try producer.request("PUBAT events yesterday x").hasPrefix("ERR BAD_TIME "))
            for window in ["0ms", "2h", "soon"] {
                #expect(
                    try producer.request("SUB events ORDER \(window)").hasPrefix("ERR BAD_WINDOW ")
                )
            }
            #expect(try producer.request("PUB events last") == "OK 11")
        }

        @Test func `pub sets an event time together with its other options`() throws {
            let cluster = try Cluster.started(nodes: 1, topics: "  - name: events\n")
            let node = cluster.nodes[0]
            let time = "2020-01-02T03:04:05.000000000Z"
            for options in [
                "a --event-time 2020-01-02T04:04:05+01:00", "b --event-time \(time) --id one",
                "c --event-time 1577934245000000000 -H K:v --count 2",
            ] {
                let command = try node.run("pub events \(options)")
                #expect(command.isSuccess, "\(command)")
            }
            #expect(
                try node.wiber("pub", "events", "--event-time", time, input: "d\ne\n").isSuccess
            )
            let bad = try node.run("pub events f --event-time yesterday")
            #expect(bad.exit == .code(64) && bad.errors.contains("RFC 3339"), "\(bad)")
            #expect(try node.run("pub events g --event-time now").isSuccess)

            let messages = try TimedMessage.list(
                node.run("sub events --all --count 7 --json").output
            )
            #expect(messages.map(\.data) == ["a", "b", "c", "c", "d", "e", "g"])
            #expect(messages.dropLast().allSatisfy { $0.eventTime == time && $0.late == nil })
            let last = try #require(messages.last?.eventTime)
            #expect(try WallTime.isNow(last))
            #expect(try node.run("topic get events 1").output.contains("event_time  \(time)\n"))
            #expect(try node.run("history events").output.contains("Wiber-Event-Time: \(time)\n"))
        }

        @Test func `sub explains a missing or unusable window`() throws {
            for (options, problem) in [
                ("--order event-time", "requires --window"),
                ("--order event-time --window 0ms", "from 1ms to 1h"),
                ("--order event-time --window 400d", "from 1ms to 1h"),
                ("--window 1s", "require --order event-time"),
                ("--late drop", "require --order event-time"),
                ("--order event-time --window 1s --core", "Remove --core"),
            ] {
                let words = options.split(separator: " ").map { String($0) }
                let command = try Command.wiber(["sub", "events"] + words)
                #expect(command.exit == .code(64) && command.errors.contains(problem), "\(command)")
            }
        }

        @Test func `an ordered sub resumes exactly when its node is killed`() throws {
            let cluster = try Cluster.started(nodes: 3, topics: "  - name: events\n")
            try cluster.waitUntilSynchronized()
            let survivor = cluster.nodes[1]
            try cluster.transfer("events", to: survivor)
            let servers = cluster.nodes.map { "127.0.0.1:\($0.port)" }.joined(separator: ",")
            let sub = "sub events --all --order event-time --window 250ms"
            let words = "\(sub) --count 8 --json -s \(servers)".split(separator: " ")
            let subscriber = try BackgroundCommand(words.map { String($0) })
            let producer = try survivor.client()
            try publish([700, 500, 1_000, 50, 900], through: producer)
            try eventually("the late message is shown") {
                subscriber.output.contains(#""late":true"#)
            }
            // The node dies while it holds 900 and 1000.
            try cluster.nodes[0].kill()
            try publish([1_200, 1_100, 2_000], through: producer)
            #expect(try subscriber.process.wait(within: .seconds(20)) == .code(0))
            #expect(subscriber.errors.contains("Reconnected"), "\(subscriber.errors)")
            let messages = try TimedMessage.list(subscriber.output)
            let expected = ["500", "700", "50", "900", "1000", "1100", "1200", "2000"]
            #expect(messages.map(\.data) == expected)
            #expect(messages.filter { $0.late == true }.map(\.data) == ["50"])

            let text = try survivor.run("\(sub) --count 3").output
            #expect(text.contains("Z  LATE  events  50\n"), "\(text)")
            let dropped = try survivor.run("\(sub) --late drop --count 3 --raw")
            #expect(dropped.output == "500\n700\n900\n", "\(dropped)")
        }
    }
}
