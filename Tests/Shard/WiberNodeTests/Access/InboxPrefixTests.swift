import Testing
import WiberAuth
import WiberBase

@Suite("Users with an inbox prefix of their own")
struct InboxPrefixTests {
    private let harness = NodeHarness.stream(nodes: 3, #""allow_direct":true"#)
    private let publish = SubjectRules.allowing(["s.>", "ask", "$JS.>"])

    /// A connection of bob that is subscribed to `bob.in.1`.
    private func logIn(at node: Int = 0) -> TestClient {
        let bob = harness.logIn("bob", at: node)
        harness.say(bob, "SUB bob.in.1 1")
        return bob
    }

    private func request(
        _ client: TestClient,
        _ subject: String,
        _ body: String = "",
        reply: String = "bob.in.1"
    ) -> String {
        harness.say(client, "PUB \(subject) \(reply) \(body.utf8.count)\r\n\(body)")
    }

    private func create(_ client: TestClient, _ name: String, _ settings: String) -> String {
        let json = #"{"stream_name":"S","config":{"ack_policy":"none",\#(settings)}}"#
        return request(client, "$JS.API.CONSUMER.CREATE.S.\(name)", json)
    }

    @Test func `JetStream answers and delivers to the prefix through every node`() {
        harness.restrict(Permissions(publish: publish, subscribe: .allowing(["bob.in.>"])))
        for node in 0..<3 {
            let bob = logIn(at: node)
            #expect(request(bob, "s.a", "stored").contains(#""seq":\#(node + 1)"#))
            #expect(request(bob, "$JS.API.DIRECT.GET.S.s.a").contains("stored"))
            #expect(create(bob, "pull\(node)", #""max_deliver":1"#).contains(#""created""#))
            #expect(request(bob, "$JS.API.CONSUMER.MSG.NEXT.S.pull\(node)").contains("stored"))
            harness.say(bob, "SUB bob.in.push\(node) 2")
            let pushed = create(bob, "push\(node)", #""deliver_subject":"bob.in.push\#(node)""#)
            #expect(pushed.contains(#""created""#) && pushed.hasSuffix("stored"), "\(pushed)")
        }
    }

    @Test(arguments: [SubjectRules(), .allowing(["_INBOX.>", "bob.in.>"])])
    func `any prefix works while no other client subscribes to it`(subscribe: SubjectRules) {
        harness.restrict(Permissions(publish: publish, subscribe: subscribe))
        let bob = logIn(at: 1)
        #expect(request(bob, "s.a", "stored").contains(#""seq":1"#))
        harness.say(bob, "SUB bob.in.push 2")
        #expect(create(bob, "a", #""deliver_subject":"bob.in.push""#).hasSuffix("stored"))
        let root = harness.logIn("root")
        harness.say(root, "SUB bob.in.push 1")
        #expect(create(bob, "b", #""deliver_subject":"bob.in.push""#).number(of: "code") == 403)
        #expect(request(bob, "s.a", reply: "bob.in.push").contains("with Reply of"))
        #expect(root.deliveries.isEmpty)
    }

    @Test func `a client may create a push consumer before it subscribes to its inbox`() {
        harness.restrict(Permissions(publish: publish))
        let bob = logIn()
        #expect(create(bob, "a", #""deliver_subject":"bob.in.push""#).contains(#""created""#))
        for subject in ["bob.out.push", "other.push", "push"] {
            #expect(create(bob, "b", #""deliver_subject":"\#(subject)""#).number(of: "code") == 403)
        }
        harness.say(harness.logIn("root"), "SUB bob.in.taken 1")
        #expect(create(bob, "b", #""deliver_subject":"bob.in.taken""#).number(of: "code") == 403)
    }

    @Test func `a subscribe deny holds for deliveries to the prefix`() {
        let subscribe = SubjectRules.allowing(["bob.in.>"], denying: "s.secret")
        harness.restrict(Permissions(publish: publish, subscribe: subscribe))
        let bob = logIn(at: 1)
        #expect(request(bob, "s.secret", "hidden").contains(#""seq":1"#))
        #expect(request(bob, "$JS.API.DIRECT.GET.S.s.secret").contains("403"))
        #expect(create(bob, "c", #""deliver_subject":"bob.in.1""#).number(of: "code") == 403)
        #expect(!bob.replies.contains("hidden"))
    }

    @Test(arguments: [
        Permissions(publish: .allowing(["$JS.>"]), subscribe: .allowing(["bob.in.>"])),
        Permissions(publish: .allowing(["$JS.>"]), subscribe: .allowing([">"])),
        Permissions(publish: .allowing(["$JS.>"]), subscribe: .allowing(["*.a"])),
        Permissions(publish: .allowing(["$JS.>"]), subscribe: .allowing(["news.a"])),
        Permissions(publish: .allowing(["$JS.>"]), subscribe: .allowing(["news.> q"])),
        Permissions(publish: .allowing(["$JS.>"]), subscribe: .allowing(["news.>", "_INBOX.>"])),
        Permissions(publish: .allowing(denying: "news.>"), subscribe: .allowing(["news.>"])),
        Permissions(
            publish: .allowing(["$JS.>"]),
            subscribe: .allowing(["news.>"], denying: "news.a")
        ),
    ])
    func `other subjects do not count as inboxes`(permissions: Permissions) {
        harness.restrict(permissions)
        let answer = request(harness.logIn("bob"), "$JS.API.INFO", reply: "news.a")
        #expect(answer.contains("with Reply of"))
    }

    @Test func `a responder can make requests, but cannot grant itself a stored subject`() {
        let subscribe = SubjectRules.allowing(["bob.in.>", "ask", "s.>", "$JS.>"])
        harness.restrict(
            Permissions(publish: .allowing(["ask"]), subscribe: subscribe, responses: .init())
        )
        let (server, bob) = (logIn(), logIn(at: 1))
        harness.say(server, "SUB ask 2")
        #expect(request(bob, "ask").isEmpty)
        harness.say(server, "PUB bob.in.1 6\r\nanswer")
        #expect(bob.replies.contains("answer"))
        for reply in ["s.a", "$JS.ACK.S.c.1.1.1.1.0"] {
            #expect(request(bob, "ask", reply: reply).contains("with Reply of"))
        }
    }
}
