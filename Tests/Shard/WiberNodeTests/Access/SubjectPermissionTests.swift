import Testing
import WiberAuth
import WiberBase

@Suite("Permissions for subjects")
struct SubjectPermissionTests {
    private let harness = NodeHarness.stream(nodes: 3)

    @Test(arguments: ["a.*", "a.> q", "*.* q"])
    func `a deny rule holds at delivery (CVE-2022-29946, GHSA-wh7g, GHSA-jx8g)`(interest: String) {
        harness.restrict(Permissions(subscribe: .allowing(denying: "*.secret", "a.* other")))
        let readers = [harness.logIn("bob", at: 1), harness.logIn("bob", at: 2)]
        for bob in readers { #expect(harness.say(bob, "SUB \(interest) 1").isEmpty) }
        for node in 0...1 {
            harness.say(harness.logIn("root", at: node), "PUB a.secret 0\r\n\r\nPUB a.open 0\r\n")
        }
        #expect(Set(readers.flatMap(\.messages)) == ["MSG a.open 1 0"])
        #expect(
            harness.counter("nats_messages_routed", 2) == 0,
            "a message was sent back"
        )
        #expect(
            harness.say(readers[0], "SUB a.b other 2").hasSuffix(#"to "a.b" using queue "other"'"#)
        )
    }

    @Test func `a denied queue member takes no message from the others`() {
        harness.restrict(Permissions(subscribe: .allowing(denying: "a.secret")))
        let (root, bob) = (harness.logIn("root"), harness.logIn("bob"))
        for client in [root, bob] { harness.say(client, "SUB a.* q 1") }
        harness.say(root, String(repeating: "PUB a.secret 0\r\n\r\n", count: 20) + "PING")
        #expect(root.messages.count == 20)
    }

    @Test func `allow_responses permits one timely reply, and never a JetStream request`() {
        var responses = Permissions.Responses()
        responses.lifetime = .seconds(3)
        harness.restrict(Permissions(responses: responses))
        let (root, bob) = (harness.logIn("root", at: 1), harness.logIn("bob"))
        harness.say(bob, "SUB ask 1")
        for reply in ["one", "two", "$JS.API.STREAM.DELETE.S"] {
            harness.say(root, "PUB ask \(reply) 0\r\n")
        }
        #expect(harness.say(bob, "PUB one 0\r\n").isEmpty)
        #expect(harness.say(bob, "PUB one 0\r\n").contains("Violation"))
        #expect(harness.call(bob, "STREAM.DELETE.S").contains("Violation"))
        harness.run(for: .seconds(3))
        #expect(harness.say(bob, "PUB two 0\r\n").contains("Violation"))
    }

    @Test func `a user cannot grant itself a subject by a request to itself`() {
        harness.restrict(Permissions(publish: .allowing(["ask"]), responses: .init()))
        let bob = harness.logIn("bob")
        harness.say(bob, "SUB ask 1")
        harness.say(harness.logIn("bob", at: 1), "PUB ask closed 0\r\n")
        #expect(harness.say(bob, "PUB closed 0\r\n").contains("Violation"))
    }

    @Test func `another spelling of a subject or a topic does not avoid a rule`() {
        let rules = SubjectRules.allowing(
            denying: "$JS.API.STREAM.*.S",
            "$JS.ACK.S.>",
            "s.>",
            "$JS.API.STREAM.CREATE.*"
        )
        harness.restrict(Permissions(publish: rules))
        let bob = harness.logIn("bob")
        for subject in [
            "$JS.API.STREAM.DELETE.S.", "$JS..API.STREAM.DELETE.S", "$JS.hub.API.STREAM.DELETE.S",
            "$JS.ACK._.account.S.c.1.1.1.1.0",
        ] {
            #expect(harness.say(bob, "PUB \(subject) 0\r\n").contains("Violation"), "\(subject)")
        }
        for topic in ["S", "new"] {
            #expect(
                harness.ask(node: 0, "AUTH bob pw", "PUB \(topic) x").last?.hasPrefix(
                    "ERR FORBIDDEN"
                ) == true
            )
        }
    }

    @Test func `the node publishes only where the user may (CVE-2026-33249, GHSA-p3j5)`() {
        harness.restrict(Permissions(publish: .allowing(["$JS.API.>", "s.>"])))
        let (root, bob) = (harness.logIn("root"), harness.logIn("bob"))
        harness.say(root, "SUB closed 1")
        let trace = "NATS/1.0\r\nNats-Trace-Dest: closed\r\n\r\n"
        harness.say(bob, "HPUB s.a \(trace.utf8.count) \(trace.utf8.count)\r\n" + trace)
        for subject in ["s.a", "$JS.API.INFO"] {
            #expect(harness.say(bob, "PUB \(subject) closed 0\r\n").contains("with Reply of"))
        }
        for setting in [#""deliver_subject":"closed""#, #""metadata":{"wiber.dlq":"closed"}"#] {
            let json = #"{"stream_name":"S","config":{"ack_policy":"explicit",\#(setting)}}"#
            #expect(harness.call(bob, "CONSUMER.CREATE.S.c", json).number(of: "code") == 403)
        }
        let json = #"{"name":"R","republish":{"src":"R","dest":"closed"}}"#
        #expect(harness.call(bob, "STREAM.CREATE.R", json).number(of: "code") == 403)
        #expect(root.deliveries.isEmpty)
    }

    @Test func `a payload cannot name another stream than its subject (CVE-2026-33222)`() {
        harness.restrict(Permissions(publish: .allowing(["$JS.API.*.*.S"])))
        let bob = harness.logIn("bob")
        for (subject, json) in [
            ("STREAM.CREATE.S", #"{"name":"T"}"#), ("STREAM.UPDATE.S", #"{"name":"T"}"#),
            ("CONSUMER.CREATE.S", #"{"stream_name":"T","config":{}}"#),
        ] {
            #expect(harness.call(bob, subject, json).number(of: "err_code") == 10_056)
        }
        let redrive = #"{"stream_name":"T","consumer_name":"c"}"#
        #expect(harness.call(bob, "STREAM.REDRIVE.S", redrive).number(of: "code") == 403)
    }

    @Test func `absurd replica counts and paths are refused (CVE-2022-42708, CVE-2022-28357)`() {
        let client = harness.logIn("root")
        for count in ["-1", "\(Int64.max)", "\(UInt64.max)"] {
            let json = #"{"name":"T","num_replicas":\#(count)}"#
            #expect(harness.call(client, "STREAM.CREATE.T", json).contains("err_code"))
        }
        #expect(
            harness.call(client, "STREAM.CREATE./etc/T", #"{"name":"/etc/T"}"#).contains("err_code")
        )
        let json = #"{"stream_name":"S","config":{"name":"../c"}}"#
        #expect(harness.call(client, "CONSUMER.CREATE.S", json).contains("err_code"))
    }

    @Test func `a subject in JSON cannot inject protocol lines (GHSA-qrcv)`() {
        let client = harness.logIn("root")
        let evil = #""a 1 0\r\n\r\nMSG b""#
        for (subject, json) in [
            ("CONSUMER.CREATE.S", #"{"stream_name":"S","config":{"deliver_subject":\#(evil)}}"#),
            ("CONSUMER.CREATE.S", #"{"stream_name":"S","config":{"name":\#(evil)}}"#),
            ("STREAM.CREATE.T", #"{"name":"T","republish":{"src":"T","dest":\#(evil)}}"#),
            ("STREAM.CREATE.T", #"{"name":"T","subject_transform":{"src":"T","dest":\#(evil)}}"#),
        ] {
            #expect(harness.call(client, subject, json).contains("err_code"), "\(json)")
        }
    }

    @Test func `a reload ends the subscriptions that it forbids`() {
        harness.restrict(Permissions())
        let (bob, readers) = (harness.logIn("bob"), (0..<3).map { harness.connect(to: $0) })
        harness.say(bob, "SUB s.a 1\r\nSUB s.b 2")
        for reader in readers {
            #expect(harness.say(reader, "AUTH bob pw\r\nSUB S").hasSuffix("to S"))
        }
        harness.restrict(Permissions(subscribe: .allowing(["_INBOX.>", "s.b"])))
        harness.say(harness.logIn("root"), "PUB s.a 0\r\n\r\nPUB s.b 0\r\n")
        #expect(bob.messages == ["MSG s.b 2 0"])
        #expect(bob.replies.contains(#"-ERR 'Permissions Violation for Subscription to "s.a"'"#))
        for reader in readers {
            #expect(
                reader.messages.isEmpty && reader.replies.last?.hasPrefix("ERR FORBIDDEN") == true
            )
        }
    }
}
