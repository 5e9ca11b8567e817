import Testing
import WiberBase

@Suite("Runs of publishes (decision 47)")
struct PublishRunTests {
    /// Streaks of publishes, with the exceptions that must end a run.
    private static let publishes: [String] = {
        var random = RandomSource(seed: 1)
        return (0..<300).map { number in
            let usual = ["s.a", "live", "s.\(number)", "twice", "nobody", "few"][number / 25 % 6]
            let odd = ["s.seen", "s..a", "$NRG.x", "s.b"].randomElement(using: &random) ?? ""
            let subject = number % 25 == 20 ? odd : usual
            let reply =
                [5: "", 11: " in.seen", 13: " other", 23: " _R_.x"][number % 25] ?? " in.\(number)"
            let payload = String(repeating: "\(number % 7)", count: number % 25 == 9 ? 400 : 300)
            return "PUB \(subject)\(reply) \(payload.count)\r\n\(payload)\r\n"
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
    ])
    func `pipelined publishes have the same results as single ones`(settings: String) {
        let single = results(settings, isPipelined: false)
        #expect(single[2].count > 100)
        for (pipelined, expected) in zip(results(settings, isPipelined: true), single) {
            #expect(pipelined.difference(from: expected).isEmpty)
        }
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
