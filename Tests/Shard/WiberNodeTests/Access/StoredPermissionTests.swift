import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@Suite("A subscribe deny holds for stored messages (CVE-2026-33217)")
struct StoredPermissionTests {
    private let harness = NodeHarness.stream(nodes: 3, #""allow_direct":true"#)
    private let permissions = Permissions(subscribe: .allowing(denying: "s.secret"))
    private let root: TestClient

    init() {
        harness.restrict(permissions)
        root = harness.logIn("root")
        harness.say(root, "PUB s.secret 6\r\nhidden\r\nPUB s.open 5\r\nshown")
    }

    private func consumer(_ name: String, _ settings: String) -> (String, String) {
        let config = #"{"durable_name":"\#(name)","ack_policy":"explicit",\#(settings)}"#
        return ("CONSUMER.CREATE.S.\(name)", #"{"stream_name":"S","config":\#(config)}"#)
    }

    private func prepare(_ request: (String, String)) {
        #expect(harness.call(root, request.0, request.1).contains(#""created""#))
    }

    private func history(_ topic: String, as user: String = "bob", at node: Int = 0) -> String {
        harness.ask(node: node, "AUTH \(user) pw", "HISTORY \(topic)").last ?? ""
    }

    @Test(arguments: 0..<3)
    func `a request whose filter overlaps the rule is refused on every node`(node: Int) {
        prepare(consumer("all", #""max_deliver":5"#))
        let bob = harness.logIn("bob", at: node)
        for (subject, json) in [
            consumer("c", #""max_deliver":5"#), consumer("c", #""filter_subject":"*.*""#),
            consumer("c", #""filter_subjects":["s.open","s.secret"]"#),
            consumer("all", #""max_deliver":5,"filter_subject":"s.open""#),
            ("CONSUMER.MSG.NEXT.S.all", "1"), ("STREAM.MSG.GET.S", #"{"seq":1}"#),
            ("STREAM.MSG.GET.S", #"{"next_by_subj":"s.*"}"#), ("DIRECT.GET.S", #"{"seq":1}"#),
            ("DIRECT.GET.S.s.secret", ""), ("DIRECT.GET.S", #"{"multi_last":["s.open","s.>"]}"#),
            ("STREAM.CREATE.M", #"{"name":"M","mirror":{"name":"S"}}"#),
            ("STREAM.CREATE.M", #"{"name":"M","sources":[{"name":"later"}]}"#),
            ("STREAM.UPDATE.S", #"{"name":"S","subjects":["t.>"]}"#),
            ("STREAM.UPDATE.S", #"{"name":"S","subjects":["s.>"],"republish":{"dest":"r.>"}}"#),
            ("STREAM.REDRIVE.S", #"{"stream_name":"T","consumer_name":"c"}"#),
        ] {
            let response = harness.call(bob, subject, json)
            #expect(
                response.contains("403") && response.contains("s.secret"),
                "\(subject) \(json): \(response)"
            )
        }
        #expect(
            harness.say(bob, "PUB $JS.ACK.S.all.1.1.1.1.0 _INBOX.\(bob.name) 4\r\n+NXT").isEmpty
        )
        #expect(history("S", at: node).hasPrefix("ERR FORBIDDEN"))
        for command in [
            AdminCommand.beginBackup(topic: "S"), .readMessage(topic: "S", .at(Sequence(1))),
        ] {
            let outcome = harness.administer(at: node, .restricted(permissions, command))
            #expect("\(String(describing: outcome))".contains("forbidden"))
        }
        #expect(
            harness.call(root, "CONSUMER.MSG.NEXT.S.all", "1").contains("hidden"),
            "it was skipped"
        )
    }

    @Test(arguments: 0..<3)
    func `other subjects and other topics stay readable`(node: Int) {
        let bob = harness.logIn("bob", at: node)
        let (subject, json) = consumer("c", #""filter_subject":"s.open""#)
        harness.call(bob, subject, json)
        #expect(harness.call(bob, "CONSUMER.MSG.NEXT.S.c", "1").contains("shown"))
        #expect(harness.call(bob, "DIRECT.GET.S.s.open").contains("shown"))
        #expect(
            harness.call(bob, "STREAM.MSG.GET.S", #"{"last_by_subj":"s.open"}"#).number(of: "seq")
                == 2
        )
        harness.call(
            bob,
            "STREAM.CREATE.M",
            #"{"name":"M","mirror":{"name":"S","filter_subject":"s.open"}}"#
        )
        harness.call(bob, "STREAM.CREATE.N", #"{"name":"N","sources":[{"name":"M"}]}"#)
        harness.run(for: .seconds(2))
        #expect(history("N", at: node).contains("shown"))
    }

    @Test func `a message stays hidden in dead letters, in copies and after a change of subjects`()
    {
        prepare(("STREAM.CREATE.D", #"{"name":"D"}"#))
        prepare(("STREAM.CREATE.M", #"{"name":"M","mirror":{"name":"S"}}"#))
        prepare(("STREAM.CREATE.N", #"{"name":"N","sources":[{"name":"S"}]}"#))
        let reader = harness.connect(to: 0)
        #expect(harness.say(reader, "AUTH bob pw\r\nSUB D").hasSuffix("to D"))
        prepare(consumer("c", #""max_deliver":1,"ack_wait":1000000,"metadata":{"wiber.dlq":"D"}"#))
        harness.call(root, "CONSUMER.MSG.NEXT.S.c", "1")
        harness.run(for: .seconds(2))
        #expect(reader.isClosed && reader.messages.isEmpty)
        prepare(("STREAM.UPDATE.S", #"{"name":"S","subjects":["t.>"]}"#))
        prepare(("STREAM.UPDATE.N", #"{"name":"N"}"#))
        for topic in ["S", "D", "M", "N"] {
            #expect(history(topic, as: "root").contains("hidden"), "\(topic)")
            #expect(history(topic).hasPrefix("ERR FORBIDDEN"), "\(topic)")
        }
        harness.call(root, "STREAM.DELETE.S")
        prepare(("STREAM.CREATE.S", #"{"name":"S"}"#))
        #expect(history("M").hasPrefix("ERR FORBIDDEN"))
    }

    @Test func `a message that another user sends to a subscriber is withheld with an error`() {
        let bob = harness.logIn("bob", at: 1)
        harness.say(bob, "SUB out 1\r\nSUB r.> 2")
        prepare(consumer("c", #""deliver_subject":"out""#))
        harness.say(root, "PUB $JS.API.DIRECT.GET.S.s.secret r.get 0\r\n")
        prepare(
            (
                "STREAM.UPDATE.S",
                #"{"name":"S","subjects":["s.>"],"republish":{"src":">","dest":"r.>"}}"#
            )
        )
        harness.say(root, "PUB s.secret 6\r\nhidden")
        #expect(bob.deliveries.isEmpty)
        #expect(bob.replies.count { $0.hasPrefix("-ERR 'Permissions Violation") } == 3)
    }

    @Test func `a republished message can be neither captured nor disguised`() {
        let bob = harness.logIn("bob")
        harness.call(bob, "STREAM.CREATE.R", #"{"name":"R","subjects":["r.>"]}"#)
        prepare(
            (
                "STREAM.UPDATE.S",
                #"{"name":"S","subjects":["s.>"],"republish":{"src":">","dest":"r.>"}}"#
            )
        )
        #expect(history("R").hasPrefix("ERR FORBIDDEN"))
        harness.say(bob, "SUB r.> 1")
        harness.begin(root, "s.secret", ["Nats-Subject: s.open"])
        #expect(harness.say(bob, "PING").contains("Permissions Violation"))
    }

    @Test func `a subscription that waits for its topic is checked when the topic appears`() {
        harness.call(root, "STREAM.DELETE.S")
        let reader = harness.connect(to: 0)
        #expect(harness.say(reader, "AUTH bob pw\r\nSUB S").hasSuffix("to S"))
        prepare(("STREAM.CREATE.S", #"{"name":"S","subjects":["s.>"]}"#))
        #expect(reader.isClosed && reader.replies.last?.hasPrefix("ERR FORBIDDEN") == true)
    }
}
