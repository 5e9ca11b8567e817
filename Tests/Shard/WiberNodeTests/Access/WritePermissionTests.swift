import Testing
import WiberAuth
import WiberBase
import WiberSettings
import WiberShardContext

@Suite("Permissions hold for writes by name, and for HTTP requests")
struct WritePermissionTests {
    private let harness = NodeHarness.stream()
    private let noPublish = Permissions(publish: .allowing(denying: "s.>"))

    private func nameTarget(_ target: String, of topic: String) -> String {
        harness.restrict(noPublish)
        let metadata = #""metadata":{"wiber.dlq":"\#(target)"}"#
        let config = #"{"durable_name":"c","ack_policy":"explicit",\#(metadata)}"#
        return harness.call(
            harness.logIn("bob"),
            "CONSUMER.CREATE.\(topic).c",
            #"{"stream_name":"\#(topic)","config":\#(config)}"#
        )
    }

    private func isForbidden(_ command: AdminCommand, _ permissions: Permissions) -> Bool {
        guard
            case .failed(.forbidden, _)? = harness.administer(
                at: 0,
                .restricted(permissions, command)
            )
        else { return false }
        return true
    }

    @Test(arguments: [
        #""sources":[{"name":"S"}]"#, #""subjects":["d"],"sources":[{"name":"S"}]"#,
        #""subjects":["d.>"],"subject_transform":{"src":"d.>","dest":"s.>"}"#, nil,
    ])
    func `a dead-letter topic must not store a forbidden subject`(settings: String?) {
        harness.stream("OWN", #""max_msgs":-1"#)
        if let settings { harness.stream("D", settings) }
        #expect(nameTarget("D", of: "OWN").number(of: "code") == 403)
    }

    @Test func `a topic without subjects takes only letters that the user may publish`() {
        var bare = TopicConfiguration(name: "BARE", replicas: 1)
        bare.subjects = []
        #expect(harness.administer(at: 0, .createTopic(bare)) == .done)
        harness.stream("OWN", #""max_msgs":-1"#)
        #expect(nameTarget("BARE", of: "S").number(of: "code") == 403)
        #expect(nameTarget("BARE", of: "OWN").contains(#""created""#))
        #expect(nameTarget("OWN", of: "S").contains(#""created""#))
    }

    @Test(arguments: [("s.x", true), ("other", false), ("_INBOX.x", false)], [true, false])
    func `a copy has its messages delivered only where its author may publish`(
        target: (prefix: String, isRefused: Bool),
        isMirror: Bool
    ) {
        _ = harness.streams("DELETE.S")
        harness.restrict(noPublish)
        let origin = #"{"name":"O","external":{"api":"$JS.hub.API","deliver":"\#(target.prefix)"}}"#
        let setting = isMirror ? #""mirror":\#(origin)"# : #""sources":[\#(origin)]"#
        let response = harness.call(
            harness.logIn("bob"),
            "STREAM.CREATE.C",
            #"{"name":"C",\#(setting)}"#
        )
        #expect(response.number(of: "code") == (target.isRefused ? 403 : nil))
    }

    @Test(arguments: [("waiting.s.a", true), ("due.s.a", true), ("waiting.other", false)])
    func `a restored delay queue publishes only what its author may`(
        subject: String,
        isRefused: Bool
    ) {
        var queue = ForgedTopic()
        queue.add(subject)
        let block = queue.blocks(withConsumers: false)[1]
        #expect(isForbidden(.importBlock(topic: "DELAYED_S", block), noPublish) == isRefused)
    }

    @Test func `a publish by name needs the subjects that the topic copies`() {
        harness.stream("M", #""sources":[{"name":"S"}]"#)
        harness.restrict(noPublish)
        #expect(harness.ask(node: 0, "AUTH bob pw", "PUB M x").last?.contains("FORBIDDEN") == true)
    }

    @Test func `a publish does not create a topic that captures a denied subject`() {
        harness.restrict(Permissions(subscribe: .allowing(denying: "secret")))
        let reply = harness.ask(node: 0, "AUTH bob pw", "PUB secret x").last
        #expect(reply?.contains("FORBIDDEN") == true)
    }

    @Test func `a topic is hidden if deny rules cover all that the allow rules give`() {
        let rules = SubjectRules.allowing([">"], denying: "s.>", "$JS.>")
        harness.restrict(Permissions(publish: rules, subscribe: rules))
        #expect(harness.ask(node: 0, "AUTH bob pw", "STATS S").last?.contains("FORBIDDEN") == true)
    }

    @Test(arguments: [#""metadata":{"wiber.dlq":"S"}"#, #""deliver_subject":"s.a""#])
    func `a restored consumer is checked like a new one`(settings: String) throws {
        harness.stream("OWN", #""max_msgs":-1"#)
        let config = #"{"durable_name":"c","ack_policy":"explicit",\#(settings)}"#
        harness.consumerAPI("CREATE.OWN.c", #"{"stream_name":"OWN","config":\#(config)}"#)
        let blocks = harness.backUp("OWN", at: 0)
        #expect(try harness.beginRestore(blocks, as: "R", at: 0) == .done)
        #expect(blocks.contains { isForbidden(.importBlock(topic: "R", $0), noPublish) })
    }

    @Test func `an update without subjects is refused if the topic stores a denied subject`() {
        var changes = TopicChanges()
        changes["retention.max_messages"] = .number(1)
        let command = AdminCommand.updateTopic(name: "S", changes)
        #expect(isForbidden(command, Permissions(subscribe: .allowing(denying: "s.secret"))))
        #expect(!isForbidden(command, Permissions(subscribe: .allowing(denying: "t"))))
    }

    @Test(arguments: ["CONSUMER.INFO.S.C", "CONSUMER.LIST.S"])
    func `reading a consumer needs its JetStream subject`(subject: String) {
        harness.addConsumer()
        let command = AdminCommand.jetStream(subject: subject, payload: [])
        #expect(isForbidden(command, Permissions(publish: .allowing(["s.>"]))))
        #expect(!isForbidden(command, .readOnly))
    }
}
