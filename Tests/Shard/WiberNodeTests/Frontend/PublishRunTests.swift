import Testing
import WiberBase

@Suite("Runs of publishes")
struct PublishRunTests {
    /// Streaks of publishes, with the exceptions that must end a run.
    private static let publishes: [String] = {
        var random = RandomSource(seed: 1)
        return (0..<450).map { number in
            let usual = ["s.a", "live", "s.\(number)", "twice", "nobody", "few"][number / 25 % 6]
            let odd = ["s.seen", "s..a", "$NRG.x", "s.b"].randomElement(using: &random) ?? ""
            let subject = number % 25 == 20 ? odd : usual
            let reply =
                [5: "", 11: " in.seen", 13: " other", 23: " _R_.x"][number % 25] ?? " in.\(number)"
            let payload = String(repeating: "\(number % 7)", count: number % 25 == 9 ? 400 : 300)
            guard number >= 150 else {
                return "PUB \(subject)\(reply) \(payload.count)\r\n\(payload)\r\n"
            }
            let unusual = [
                "\r\nNats-Msg-Id: \(number - 1)", "\r\nNats-Expected-Last-Sequence: 1",
                "\r\nNats-Expected-Stream: T", "\r\nNats-Expected-Stream: S", "\r\nNats-TTL: 1h",
                "\r\nNats-Rollup: sub", "\r\nNats-Incr: 1", " 409 Gone",
                "\r\nNats-Expected-Last-Subject-Sequence: 0",
                "\r\nNats-Trace-Only: 1\r\nNats-Trace-Dest: x",
            ]
            let line = number % 3 == 0 ? unusual[number / 3 % unusual.count] : ""
            let block = "NATS/1.0\(line)\r\nNats-Msg-Id: \(number)\r\n\r\n"
            let sizes = "\(block.utf8.count) \(block.utf8.count + payload.count)"
            return "HPUB \(subject)\(reply) \(sizes)\r\n\(block)\(payload)\r\n"
        }
    }()

    /// Returns everything that the clients and the topic get.
    private func results(_ settings: String, isPipelined: Bool) -> [[String]] {
        let harness = NodeHarness.stream(settings)
        let (sender, reader) = (harness.connect(to: 0), harness.connect(to: 0))
        let connect = #"CONNECT {"verbose":false,"headers":true,"no_responders":true}"# + "\r\n"
        harness.say(sender, connect + "SUB in.* 1\r\nSUB live 2\r\nSUB other 3\r\nSUB in.seen 4")
        harness.say(
            reader,
            connect
                + "SUB live 1\r\nSUB twice 2\r\nSUB twice 3\r\nSUB s.seen 4\r\nSUB few 5\r\nUNSUB 5 9"
        )
        for start in stride(from: 0, to: Self.publishes.count, by: isPipelined ? 25 : 1) {
            harness.send(
                sender,
                Array(Self.publishes[start...].prefix(isPipelined ? 25 : 1).joined().utf8)
            )
            harness.run(for: .milliseconds(1))
        }
        harness.run(for: .milliseconds(500))
        let counts = [
            "nats_messages_received", "nats_bytes_received", "nats_messages_sent",
            "nats_bytes_sent",
        ]
        let history = harness.ask(node: 0, "HISTORY S 1 1000").joined().split(separator: ",")
        return [
            sender.deliveries.sorted(),
            sender.replies.filter { $0 != "PING" && !$0.hasPrefix("Nats-Time-Stamp") }.sorted(),
            reader.deliveries, reader.replies.filter { $0 != "PING" },
            history.filter { $0.hasPrefix(#""subject""#) || $0.hasPrefix(#""data""#) }.map {
                String($0)
            },
            counts.map { "\(harness.counter($0, 0))" },
        ]
    }

    @Test(arguments: [
        "", #""max_msg_size":350"#, #""max_msgs":10,"discard":"new""#, #""no_ack":true"#,
        #""max_msgs_per_subject":2"#, #""retention":"interest""#,
        #""metadata":{"wiber.dedup":"content"}"#,
        #""subject_transform":{"src":"s.*","dest":"t.$1"}"#,
        #""republish":{"src":"s.a","dest":"other"}"#,
        #""allow_rollup_hdrs":true,"allow_msg_ttl":true"#,
    ])
    func `pipelined publishes have the same results as single ones`(settings: String) {
        let single = results(settings, isPipelined: false)
        #expect(single[2].count > 100)
        for (pipelined, expected) in zip(results(settings, isPipelined: true), single) {
            #expect(pipelined.difference(from: expected).isEmpty)
        }
    }

    @Test func `a delete marker between two publishes does not shift their acknowledgements`() {
        let harness = NodeHarness.stream(
            #""max_age":1000000000,"subject_delete_marker_ttl":60000000000"#
        )
        let client = harness.connect(to: 0)
        harness.say(client, #"CONNECT {"verbose":false}"# + "\r\nSUB in.* 1")
        harness.slowWrites = 30...40
        for number in 1...300 {
            harness.send(client, Array("PUB s.\(number) in.\(number) 1\r\nx\r\n".utf8))
            harness.run(for: .milliseconds(5))
        }
        harness.run(for: .milliseconds(200))
        let sequences = client.replies.compactMap { $0.number(of: "seq") }
        var stored: [UInt64] = []
        for chunk in harness.chunks("S", 0) {
            chunk.forEachMessage { message in
                if message.body.headers == nil { stored.append(message.sequence.rawValue) }
                return true
            }
        }
        #expect(sequences.count == 300 && sequences.last ?? 0 > 300)
        #expect(sequences == stored)
    }

    @Test(arguments: 0..<3)
    func `each inbox gets the sequence of its own publish`(node: Int) {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        let client = harness.connect(to: node)
        harness.say(client, #"CONNECT {"verbose":false}"# + "\r\nSUB in.* 1")
        let numbers = 1...5_000
        let input = numbers.map { "PUB s.a \($0 % 9 == 1 ? "" : "in.\($0) ")0\r\n\r\n" }
        harness.send(client, Array(input.joined().utf8))
        let expected = numbers.filter { $0 % 9 != 1 }
        #expect(harness.run { client.replies.count { $0 != "PING" } == expected.count })
        #expect(client.messages.map { $0.split(separator: " ")[1] } == expected.map { "in.\($0)" })
        #expect(
            client.replies.filter { $0 != "PING" }
                == expected.map { #"{"stream":"S","seq":\#($0)}"# }
        )
    }
}
