import Testing
import WiberBase
import WiberConsumer
import WiberJSON
import WiberJetStream

/// The consumer `C` of the stream `S`, whose settings are written as in the HTTP API.
private struct ChangingConsumer {
    let harness: NodeHarness
    let worker: Worker

    init(_ body: String, on harness: NodeHarness = .stream()) throws {
        self.harness = harness
        worker = Worker(harness, on: 0)
        try #require(refusal(of: try Self.changes(body).creating("C")) == nil)
    }

    static func changes(_ body: String) throws -> ConsumerChanges {
        try ConsumerChanges(#require(JSONObject(Array("{\(body)}".utf8))), passing: [], now: nil)
    }

    var config: JSONObject {
        JSONObject(Array(harness.consumerAPI("INFO.S.C").utf8))?.object("config") ?? JSONObject()
    }

    subscript(name: String) -> String? { ConsumerSetting.named[name]?.text(in: config) }

    func refusal(of config: JSONObject) -> String? {
        var request = JSONObject()
        request.set("stream_name", "S")
        request.set("config", ConsumerSetting.removingOmittedKeys(of: config))
        let reply = harness.consumerAPI(
            "CREATE.S.C",
            String(decoding: request.bytes, as: UTF8.self)
        )
        return reply.contains("num_pending") ? nil : reply
    }

    func change(_ body: String) throws -> String? {
        refusal(of: try Self.changes(body).applied(to: config))
    }
}

@Suite("Changes to the settings of a running consumer")
struct SettingChangeTests {
    /// The deliveries of the messages `aabb` that a setting's low value allows at once.
    private static let lowDeliveries = [
        "max_ack_pending": 1, "key_in_flight": 2, "key_rate": 2, "rate": 1,
    ]

    /// Returns a low and a high value as JSON.
    private func values(of setting: ConsumerSetting) -> [String] {
        func quoted(_ texts: String...) -> [String] { texts.map { "\"\($0)\"" } }
        return switch setting.kind {
        case .flag: ["false", "true"]
        case .count, .limit, .size: quoted("1", "none")
        case .inFlight: ["1", "5"]
        case .duration, .durations: quoted("1m", "3d")
        case .time: quoted("2026-01-01T00:00:00Z", "2026-02-01T00:00:00Z")
        case .percent: quoted("1%", "100%")
        case .text, .subject, .name, .topic: quoted("x", "y")
        case .subjects: [#"["s.a","s.b"]"#, #""s.>""#]
        case .names: [#"["g"]"#, #"["g","h"]"#]
        case .delays: quoted("1s..1m", "1h")
        case .rate: quoted("1/s", "1000/s")
        case .keySource: quoted("subject", "subject:2")
        case .labels: [#"{"a":"x"}"#, #"{"a":"y"}"#]
        case .choice(let choices): choices.suffix(2).map { "\"\($0.name)\"" }
        }
    }

    /// Returns the other settings with which a setting has an effect.
    private func context(of setting: ConsumerSetting) -> String {
        let names = [setting.name] + setting.conditions.filter { $0.values != [""] }.map(\.name)
        let settings = [
            "deliver_subject": #""deliver_subject":"out""#,
            "key": #""key":"subject","key_in_flight":"unlimited""#,
            "priority_policy": #""priority_policy":"pinned","priority_groups":["g"]"#,
        ]
        return names.compactMap { settings[$0] }.joined(separator: ",")
    }

    @Test(arguments: ConsumerSetting.all.filter { $0.effect != nil }.map(\.name))
    func `a change up or down under load loses and repeats nothing`(name: String) throws {
        let setting = try #require(ConsumerSetting.named[name])
        let consumer = try ChangingConsumer(context(of: setting))
        let harness = consumer.harness
        let worker = consumer.worker
        let isPush = consumer["deliver_subject"] != ""
        let movesSubscriber = name == "deliver_subject" || name == "deliver_group"
        var pullCount = 0
        var ackCount = 0
        func subscribe() {
            let words = ["deliver_subject", "deliver_group"].compactMap { consumer[$0] }
            worker.send("SUB \(words.filter { !$0.isEmpty }.joined(separator: " ")) 2\r\n")
        }
        // The worker has one long pull, and replaces it if a status ends it.
        func work(for span: Instant.Span) {
            if !isPush, pullCount == worker.statuses.count {
                pullCount += 1
                worker.pull(#"{"batch":1000,"group":"g"}"#)
            }
            harness.run(for: span)
        }
        func drain() {
            for _ in 0..<10 {
                for subject in worker.ackSubjects.dropFirst(ackCount) {
                    worker.send("PUB \(subject) 4\r\n+ACK\r\n")
                    ackCount += 1
                }
                work(for: .seconds(1))
            }
        }
        if isPush { subscribe() }
        harness.store(letters: "aabb")
        work(for: .milliseconds(200))
        for level in [0, 1, 0] {
            let body = "\"\(name)\":\(values(of: setting)[level])"
            if movesSubscriber { worker.send("UNSUB 2\r\n") }
            work(for: .milliseconds(50))
            try #require(try consumer.change(body) == nil)
            #expect(
                consumer[name] == setting.text(in: try ChangingConsumer.changes(body).creating("C"))
            )
            if movesSubscriber { subscribe() }
            harness.store(letters: "ab")
            work(for: .milliseconds(200))
            drain()
            harness.store(letters: "aabb")
            work(for: .milliseconds(200))
            let allowed = level == 0 ? Self.lowDeliveries[name] ?? 4 : 4
            #expect(worker.ackSubjects.count - ackCount == allowed, "\(body)")
        }
        drain()
        #expect(Set(worker.sequences) == Set(1...22))
        // Only a new push subject gets the running deliveries again.
        #expect(worker.sequences.count == (name == "deliver_subject" ? 34 : 22))
        #expect(try harness.explained().ackFloor.stream == Sequence(22))
    }

    @Test func `a lower max_deliver gives up on the messages that are due`() throws {
        let consumer = try ChangingConsumer("")
        consumer.harness.store(letters: "ab")
        consumer.worker.confirm(consumer.worker.take(1), "-NAK")
        #expect(try consumer.change(#""max_deliver":1"#) == nil)
        consumer.worker.take(1)
        #expect(consumer.worker.sequences == [1, 2])
    }

    @Test func `a pull from before the priority policy cannot take the pin`() throws {
        let consumer = try ChangingConsumer("")
        consumer.worker.pull("1")
        consumer.harness.run(for: .milliseconds(100))
        #expect(try consumer.change(#""priority_policy":"pinned","priority_groups":["g"]"#) == nil)
        consumer.harness.store(letters: "a")
        let member = Worker(consumer.harness, on: 0)
        member.pull(#"{"batch":1,"group":"g"}"#)
        #expect(member.waitForMessages(1))
    }

    @Test func `a lower inactive threshold notices an abandoned pull in time`() throws {
        let consumer = try ChangingConsumer(#""inactive_threshold":"1h""#)
        consumer.worker.pull("1")
        consumer.harness.run(for: .milliseconds(100))
        #expect(try consumer.change(#""inactive_threshold":"1s""#) == nil)
        consumer.harness.disconnect(consumer.worker.client)
        consumer.harness.run(for: .seconds(5))
        #expect(consumer.harness.consumerAPI("INFO.S.C").contains("consumer not found"))
    }

    @Test func `a declaration keeps the keys that it omits, and none removes one`() throws {
        let consumer = try ChangingConsumer(#""dead_letters":"D","rate":"5/m","key":"subject""#)
        consumer.harness.run(for: .seconds(3))
        #expect(!consumer.harness.addConsumer().contains("err_code"))
        #expect(consumer["dead_letters"] == "D")
        consumer.harness.addConsumer(more: #""metadata":{"wiber.dlq":"none"}"#)
        #expect(consumer["dead_letters"] == "")
        #expect(consumer["rate"] == "5/m")
        let fixed = consumer.harness.addConsumer(more: #""metadata":{"wiber.key":"none"}"#)
        #expect(fixed.contains("wiber.key can not be updated"))
    }

    @Test(arguments: [
        #""deliver_subject":"out.a","max_ack_pending":50,"inactive_threshold":"1d""#,
        #""deliver_subject":"out.a","ack_policy":"none""#,
    ])
    func `a change to the topic leaves a consumer valid`(body: String) throws {
        let consumer = try ChangingConsumer(body)
        let before = consumer.config
        let limits = #""consumer_limits":{"max_ack_pending":5,"inactive_threshold":60000000000}"#
        let stream = #"{"name":"S","subjects":["s.>","out.>"],\#(limits)}"#
        #expect(!consumer.harness.streams("UPDATE.S", stream).contains("err_code"))
        #expect(consumer.refusal(of: before) == nil)
        #expect(consumer.config.bytes == before.bytes)
        #expect(try consumer.change(#""inactive_threshold":"2d""#)?.contains("exceeds") == true)
    }
}
