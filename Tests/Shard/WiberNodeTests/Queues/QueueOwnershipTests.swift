import Testing
import WiberBackup
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("The creation and the settings of a job queue")
struct QueueOwnershipTests {
    private func consumers(_ harness: NodeHarness, _ subject: String, _ body: String = "") -> String
    {
        let command = AdminCommand.jetStream(
            subject: "CONSUMER." + subject,
            payload: Array(body.utf8)
        )
        guard case .message(let json) = harness.administer(at: 0, command) else { return "" }
        return String(decoding: json, as: UTF8.self)
    }

    private func declare(
        _ harness: NodeHarness,
        _ name: String = "workers",
        config: String = "",
        beside: String = ""
    ) -> String {
        let fields = #"{"durable_name":"\#(name)","ack_policy":"explicit"\#(config)}"#
        return consumers(
            harness,
            "CREATE.mail.\(name)",
            #"{"stream_name":"mail","config":\#(fields)\#(beside)}"#
        )
    }

    @Test func `a new queue does not adopt the delay queue of an earlier topic`() throws {
        let origin = NodeHarness.stream()
        _ = origin.publish(origin.natsClient(0), "s.a", "Wiber-Delay: 1h")
        let harness = NodeHarness.queue()
        try harness.restore(origin.backUp("DELAYED_S", at: 0), as: "DELAYED_S", at: 0)
        let response = harness.response(to: try QueuePlan("S").requests[0])
        #expect(response.contains("delayed messages of an earlier topic"), "\(response)")
    }

    @Test func `adding an inert queue again says how to use it`() throws {
        let harness = NodeHarness.stream()
        let blocks = NodeHarness.queue().backUp("mail", at: 0)
        var topic = try NodeHarness.topic(blocks).restored(as: "mail")
        topic.startsParked = true
        #expect(harness.administer(at: 0, .createTopic(topic)) == .done)
        for block in blocks.dropFirst() { harness.importBlock(block, to: "mail", at: 0) }
        #expect(harness.administer(at: 0, .finishRestore(topic: "mail")) == .done)
        let request = try QueuePlan("mail").requests[0]
        #expect(harness.response(to: request).contains("wiber topic activate mail"))
    }

    @Test func `a repeated creation completes a queue, and other settings are refused`() throws {
        let harness = NodeHarness.stream()
        let first = try QueuePlan("mail").requests[0]
        _ = harness.response(to: first)
        #expect(declare(harness).contains("wiber queue add"))
        harness.addQueue()
        harness.addQueue()
        #expect(consumers(harness, "INFO.mail.workers").number(of: "max_ack_pending") == 10_000)
        for request in try QueuePlan("mail", ["attempts": "3", "dead_max_age": "1h"]).requests {
            #expect(harness.response(to: request).contains(#""error":"#))
        }
    }

    @Test func `a worker's declaration changes nothing`() {
        let harness = NodeHarness.queue(["key": "subject:2"])
        for verb in ["CREATE", "UPDATE"] {
            let reply = harness.streams("\(verb).mail", #"{"name":"mail","subjects":["mail.>"]}"#)
            #expect(reply.contains(#""retention":"workqueue""#))
        }
        for action in ["", #","action":"create""#] {
            let reply = declare(
                harness,
                config: #","filter_subject":"mail.>","max_deliver":-1,"ack_wait":30000000000"#,
                beside: action
            )
            #expect(reply.number(of: "max_deliver") == 20)
        }
    }

    @Test(arguments: ["CREATE", "UPDATE"])
    func `a declaration of the stream with other settings is refused`(verb: String) {
        let harness = NodeHarness.queue(nodes: 3, ["replicas": "3", "quota_messages": "9"])
        func send(_ fields: String) -> String {
            harness.streams("\(verb).mail", #"{"name":"mail",\#(fields)}"#)
        }
        let accepted = [
            #""retention":"limits","discard":"old","max_msgs":-1,"consumer_limits":{}"#,
            #""num_replicas":1,"duplicate_window":120000000000"#,
            #""retention":"workqueue","discard":"new","max_msgs":9,"num_replicas":3"#,
            #""metadata":{"wiber.dedup":"id","_nats.level":"1"}"#,
        ]
        for fields in accepted { #expect(send(fields).number(of: "max_msgs") == 9, "\(fields)") }
        let refused = [
            ("max_msgs", "5"), ("num_replicas", "2"), ("duplicate_window", "7200000000000"),
            ("retention", #""interest""#), ("allow_direct", "true"), ("metadata", #"{"a":"b"}"#),
        ]
        for (name, value) in refused {
            let reply = send(#""\#(name)":\#(value)"#)
            #expect(reply.contains("these settings: \(name)."), "\(reply)")
        }
    }

    @Test(arguments: [
        (#""headers_only":true"#, "cannot deliver only headers"),
        (#""priority_policy":"overflow","priority_groups":["a"]"#, "cannot have priority groups"),
    ])
    func `an edit cannot keep a queue's jobs from its workers`(fields: String, error: String) throws
    {
        let harness = NodeHarness.queue()
        let update = try #require(try QueuePlan("mail", [:]).updates.last)
        let text = String(decoding: update.payload, as: UTF8.self)
            .replacing(#""config":{"#, with: #""config":{\#(fields),"#)
        let reply = harness.administer(
            at: 0,
            .jetStream(subject: update.subject, payload: Array(text.utf8))
        )
        guard case .message(let json) = reply else { return #expect(Bool(false)) }
        #expect(String(decoding: json, as: UTF8.self).contains(error))
    }

    @Test func `a request that would be misled or would lose jobs is refused`() {
        let harness = NodeHarness.queue()
        let refusals: [(reply: String, words: String)] = [
            (declare(harness, "other"), "only the consumer"),
            (declare(harness, config: #","filter_subject":"mail.a""#), "Remove the filter"),
            (declare(harness, config: #","max_deliver":2"#), "consumer: max_deliver."),
            (declare(harness, config: #","max_deliver":20,"ack_wait":5"#), "consumer: ack_wait."),
            (declare(harness, beside: #","action":"update""#), "wiber queue edit"),
            (declare(harness, beside: #","action":"create","wiber_deliberate":true"#), "10148"),
            (declare(harness, config: #","metadata":{"wiber.dlq":"x"}"#), "wiber queue edit"),
            (consumers(harness, "DELETE.mail.workers"), "cannot be deleted"),
            (consumers(harness, "RESET.mail.workers"), "or reset"),
            (
                harness.streams("CREATE.mail", #"{"name":"mail","subjects":["x"]}"#),
                "these subjects"
            ),
        ]
        for (reply, words) in refusals { #expect(reply.contains(words), "\(reply)") }
    }

    @Test func `a queue is one topic, which has all its jobs on its own nodes`() throws {
        let desk = JobDesk(.queue(nodes: 3, ["key": "subject:2", "replicas": "1"]))
        let harness = desk.harness
        for state in [JobState.dead, .delayed] { desk.add(state.rawValue, in: state) }
        desk.addSchedule()
        #expect(harness.streams("NAMES").contains(#""streams":["mail"]"#))
        let settings = ["key": "subject:2", "replicas": "3"]
        #expect(harness.response(to: try QueuePlan("mail", settings).updates[0]).contains("config"))
        #expect(harness.run { harness.replicas("mail").count == 3 && harness.isSettled("mail") })
        for node in 0..<3 {
            desk.lead(on: node)
            #expect(desk.counts == [.dead: 1, .delayed: 1])
        }
        #expect(harness.streams("DELETE.mail").contains(#""success":true"#))
        #expect(harness.streams("NAMES").number(of: "total") == 0)
    }

    @Test func `a queue takes over no topic, and keeps its key`() throws {
        let harness = NodeHarness.queue()
        _ = harness.streams("CREATE.old", #"{"name":"old","retention":"workqueue"}"#)
        let refusals: [(request: QueuePlan.Request, words: String)] = [
            (try QueuePlan("old").requests[0], "cannot become"),
            (try QueuePlan("old").updates[0], "cannot become"),
            (try QueuePlan("mail", ["key": "subject:2"]).updates[0], "cannot be changed"),
        ]
        for (request, words) in refusals { #expect(harness.response(to: request).contains(words)) }
    }
}
