import Testing
import WiberBase
import WiberConsumer
import WiberJetStream

@Suite("Hostile JetStream requests")
struct HostileRequestTests {
    /// A cluster with the stream `S`, three messages and the pull consumer `C`.
    private struct Victim {
        let harness: NodeHarness
        /// The client that sends requests with a JSON response.
        private let requester: TestClient
        /// The client that publishes, pulls and acknowledges, and subscribes to `inbox`.
        let worker: TestClient

        init(nodes: Int) {
            let harness = NodeHarness(nodes: nodes)
            self.harness = harness
            #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
            (requester, worker) = (harness.connect(to: 0), harness.connect(to: nodes - 1))
            for (client, subject) in [(requester, "response"), (worker, "inbox")] {
                let options = #"{"verbose":false,"headers":true}"#
                harness.send(client, Array("CONNECT \(options)\r\nSUB \(subject) 1\r\n".utf8))
            }
            request("STREAM.CREATE.S", #"{"name":"S","subjects":["s.>"],"num_replicas":\#(nodes)}"#)
            #expect(harness.run { harness.isSettled("S") })
            for _ in 1...3 { #expect(exchange("s.a", "x").hasPrefix(#"{"stream":"S""#)) }
            create("C", #""durable_name":"C","ack_policy":"explicit""#)
        }

        @discardableResult
        func request(_ subject: String, _ payload: String = "") -> String {
            exchange("$JS.API.\(subject)", payload)
        }

        /// Returns whether the consumer was created.
        @discardableResult
        func create(_ name: String, _ settings: String, on stream: String = "S") -> Bool {
            let payload = #"{"stream_name":"\#(stream)","config":{\#(settings)}}"#
            return !request("CONSUMER.CREATE.\(stream).\(name)", payload).contains(#""error""#)
        }

        /// Publishes with the reply subject `inbox`, and lets the cluster react.
        func publish(_ subject: String, _ payload: String) {
            send(worker, "\(subject) inbox", payload)
            harness.run(for: .milliseconds(15))
        }

        /// Pulls from a consumer, answers the last delivery in every way, and asks for the state.
        func exercise(_ name: String, on stream: String = "S") {
            publish(
                "$JS.API.CONSUMER.MSG.NEXT.\(stream).\(name)",
                #"{"batch":3,"expires":9000000}"#
            )
            if let subject = ackSubjects.last {
                for verdict in ["+WPI", "-NAK", "+ACK"] { publish(subject, verdict) }
            }
            request("CONSUMER.INFO.\(stream).\(name)", #"{"wiber_explain":true}"#)
        }

        var ackSubjects: some BidirectionalCollection<String> {
            worker.messages.lazy.map { String($0.split(separator: " ")[3]) }
                .filter { $0.hasPrefix("$JS.ACK.") }
        }

        /// Restarts all nodes, which replay what the requests have left in the logs.
        func checkRecovery() {
            #expect(!requester.isClosed && !worker.isClosed)
            for index in harness.machines.indices { harness.kill(index) }
            for index in harness.machines.indices { harness.start(index) }
            #expect(harness.run { harness.isSettled("S") })
            #expect(harness.publish(node: 0, "s.a", "x") != nil)
        }

        /// Returns the response, which must arrive and must be a JSON object.
        private func exchange(_ subject: String, _ payload: String) -> String {
            let count = requester.replies.count
            var response: String? { requester.replies[count...].first { $0.hasPrefix("{") } }
            send(requester, "\(subject) response", payload)
            #expect(harness.run { response != nil }, "\(subject) \(payload.prefix(200))")
            return response ?? ""
        }

        private func send(_ client: TestClient, _ subjects: String, _ payload: String) {
            harness.send(
                client,
                Array("PUB \(subjects) \(payload.utf8.count)\r\n\(payload)\r\n".utf8)
            )
        }
    }

    private static let numbers = [
        "0", "1", "-1", "\(1 << 62 - 2)", "\(Int64.max)", "\(Int64.min)", "\(UInt64.max)",
    ]
    private static let times = [#""0001-01-01T00:00:00Z""#, #""9999-12-31T23:59:59Z""#]

    /// Replaces `#` with each absurd number, and `@` with each absurd time.
    private func variants(_ templates: String...) -> [String] {
        templates.flatMap { template in
            template.contains("#")
                ? Self.numbers.map { template.replacing("#", with: $0) }
                : Self.times.map { template.replacing("@", with: $0) }
        }
    }

    @Test func `every endpoint answers a malformed payload`() {
        let victim = Victim(nodes: 3)
        let payloads = [
            "{", "[]", "7", "\"", "\0", #"{"config":7,"offset":"a","seq":{},"name":[]}"#,
            "{\"a\":" + String(repeating: "[", count: 5_000), #"{"name":"\ud800"} x"#,
        ]
        for endpoint in Endpoint.allCases where !endpoint.isDataPath && endpoint != .directGet {
            let names =
                switch endpoint.row.arguments {
                case .none: ""
                case .stream: ".S"
                case .consumer, .streamAndMore: ".S.C"
                }
            for payload in payloads { victim.request(endpoint.row.prefix + names, payload) }
        }
        for payload in payloads { victim.publish("$JS.API.CONSUMER.MSG.NEXT.S.C", payload) }
        #expect(victim.request("STREAM.INFO.S").contains(#""messages":3,"#))
        #expect(victim.request("CONSUMER.NAMES.S").contains(#"["C"]"#))
        victim.checkRecovery()
    }

    @Test(arguments: ["", #""deliver_subject":"inbox","#])
    func `a consumer works with absurd settings, or is refused`(push: String) {
        let victim = Victim(nodes: 1)
        let settings = variants(
            #""ack_wait":#"#,
            #""max_deliver":#"#,
            #""backoff":[#,#]"#,
            #""rate_limit_bps":#"#,
            #""max_waiting":#"#,
            #""max_ack_pending":#"#,
            #""max_batch":#"#,
            #""max_expires":#"#,
            #""max_bytes":#"#,
            #""idle_heartbeat":#"#,
            #""inactive_threshold":#"#,
            #""num_replicas":#"#,
            ##""sample_freq":"#%""##,
            #""pause_until":@"#,
            #""deliver_policy":"by_start_sequence","opt_start_seq":#"#,
            #""deliver_policy":"by_start_time","opt_start_time":@"#
        )
        for setting in settings where victim.create("X", #"\#(push)"ack_policy":"all",\#(setting)"#)
        {
            victim.exercise("X")
            victim.request("CONSUMER.DELETE.S.X")
        }
        #expect(victim.ackSubjects.count > settings.count)
        victim.checkRecovery()
    }

    @Test func `a stream works with absurd settings, or is refused`() {
        let victim = Victim(nodes: 1)
        let settings = variants(
            #""max_consumers":#"#,
            #""max_msgs":#"#,
            #""max_bytes":#"#,
            #""max_age":#"#,
            #""discard":"new","max_msgs":#,"max_bytes":#"#,
            #""max_msgs_per_subject":#"#,
            #""max_msg_size":#"#,
            #""num_replicas":#"#,
            #""duplicate_window":#"#,
            #""first_seq":#"#,
            #""consumer_limits":{"inactive_threshold":#,"max_ack_pending":#}"#,
            ##""metadata":{"wiber.keep_from":"#","wiber.delete_after_idle":"#ns"}"##
        )
        for setting in settings {
            let created = victim.request("STREAM.CREATE.X", #"{"name":"X",\#(setting)}"#)
            guard !created.contains(#""error""#) else { continue }
            victim.create("C", #""ack_policy":"explicit""#, on: "X")
            for _ in 1...2 { victim.publish("X", "x") }
            victim.exercise("C", on: "X")
            victim.request("STREAM.INFO.X")
            victim.request("INFO")
            victim.request("STREAM.DELETE.X")
        }
        #expect(victim.ackSubjects.count > settings.count / 2)
        victim.checkRecovery()
    }

    @Test func `every request takes absurd numbers`() {
        let victim = Victim(nodes: 3)
        let pulls = variants(
            "#",
            #"{"batch":#,"no_wait":true}"#,
            #"{"expires":#}"#,
            #"{"max_bytes":#}"#,
            #"{"expires":\#(Int64.max),"idle_heartbeat":#}"#,
            #"{"min_pending":#,"priority":#}"#
        )
        for payload in pulls {
            victim.create("X", #""ack_policy":"explicit""#)
            victim.publish("$JS.API.CONSUMER.MSG.NEXT.S.X", payload)
            victim.request("CONSUMER.DELETE.S.X")
        }
        let requests = [
            ("CONSUMER.NAMES.S", #"{"offset":#}"#), ("CONSUMER.LIST.S", #"{"offset":#}"#),
            ("CONSUMER.RESET.S.C", #"{"seq":#}"#), ("CONSUMER.PAUSE.S.C", #"{"pause_until":@}"#),
            ("STREAM.NAMES", #"{"offset":#}"#), ("STREAM.LIST", #"{"offset":#}"#),
            ("STREAM.INFO.S", #"{"offset":#,"subjects_filter":">","deleted_details":true}"#),
            ("STREAM.MSG.GET.S", #"{"seq":#}"#), ("STREAM.MSG.GET.S", #"{"start_time":@}"#),
            ("STREAM.MSG.GET.S", #"{"seq":#,"next_by_subj":"s.*"}"#),
            ("STREAM.MSG.DELETE.S", #"{"seq":#}"#), ("STREAM.PURGE.S", #"{"keep":#}"#),
            ("STREAM.PURGE.S", #"{"seq":#}"#), ("STREAM.PURGE.S", #"{"seq":#,"filter":"s.a"}"#),
            ("STREAM.PURGE.S", #"{"keep":#,"filter":"s.*"}"#),
        ]
        for (subject, template) in requests {
            for payload in variants(template) {
                victim.request(subject, payload)
                victim.publish("s.a", "x")
                if subject.hasSuffix(".C") { victim.exercise("C") }
            }
        }
        victim.checkRecovery()
    }

    @Test(arguments: ["explicit", "all"])
    func `a forged acknowledgement loses no message`(policy: String) throws {
        let victim = Victim(nodes: 3)
        victim.create("X", #""durable_name":"X","ack_policy":"\#(policy)","sample_freq":"100""#)
        victim.publish("$JS.API.CONSUMER.MSG.NEXT.S.X", "1")
        #expect(victim.harness.run { !victim.ackSubjects.isEmpty })
        let tokens = try #require(victim.ackSubjects.last).split(separator: ".")
        let verdicts = variants(#"-NAK {"delay":#}"#) + ["+WPI", "+TERM", "+ACK"]
        for verdict in verdicts {
            for position in 4..<tokens.count {
                for number in Self.numbers + ["2", "x"] {
                    var forged = tokens
                    forged[position] = number[...]
                    victim.publish(forged.joined(separator: "."), verdict)
                }
            }
        }
        for subject in variants("$JS.FC.S.X.#", "$JS.ACK.S.X.#", "$JS.ACK.S.Y.#.#.#.#.#") {
            victim.publish(subject, "")
        }
        // Only the first message was delivered, so only that one can have been acknowledged.
        let info = try ConsumerInfo(json: Array(victim.request("CONSUMER.INFO.S.X").utf8))
        #expect(info.pending == 2)
        #expect(info.ackFloor.stream.rawValue == 1)
        #expect(info.delivered.stream.rawValue == 1)
        victim.checkRecovery()
    }
}
