import Testing
import WiberAuth
import WiberBase
import WiberShardContext
import WiberSubject

@Suite("The checks that all protocols share")
struct MessageGateTests {
    private static let ack = "$JS.ACK.a.b.1.1.1.1.1"

    static func mapping(_ source: String, to subjects: String...) -> [SubjectMapping] {
        let destinations = subjects.map {
            SubjectMapping.Destination($0, weight: 100 / subjects.count)
        }
        return [try? SubjectMapping(source, to: destinations)].compactMap { $0 }
    }

    // MARK: One subject

    @Test(arguments: [0, 1])
    func `the stored subject of a leaf's delivery is never performed or stored`(node: Int) {
        let harness = NodeHarness.tenantsWithAllPorts(nodes: 3) { $0.share(.service, "rates") }
        let owner = harness.tenant("A", subscribing: "rates")
        harness.tenantStream(owner, "L", #""subjects":["l.>","rates"]"#)
        let leaf = harness.tenantLeaf("B", at: node)
        for stored in ["$JS.API.STREAM.DELETE.L", "$SYS.REQ.ACCOUNT.PING.CONNZ", "l.forged"] {
            harness.sendFromLeaf(leaf, "rates \(Self.ack)@\(stored)")
        }
        #expect(harness.messageCount("A/L") == 0)
        #expect(owner.receivedSubjects.suffix(3) == ["rates", "rates", "rates"])
    }

    @Test func `a service does not see the stored subject of an importer's consumer`() {
        let harness = NodeHarness.tenants(nodes: 1) { $0.share(.service, "svc.open") }
        let service = harness.tenant("A", subscribing: "svc.*")
        let client = harness.tenant("B", subscribing: "svc.open")
        harness.tenantStream(client, "S", #""subjects":["svc.admin"]"#)
        harness.tenantRequest(client, "svc.admin")
        let settings = #"{"stream_name":"S","config":{"deliver_subject":"svc.open"}}"#
        harness.tenantRequest(client, "$JS.API.CONSUMER.CREATE.S.c", settings)
        #expect(service.receivedSubjects == ["svc.open"])
    }

    // MARK: Mappings and permissions

    @Test func `no protocol reaches a denied subject through a mapping`() {
        let denied = Permissions(publish: .allowing(denying: "valves.>"))
        let harness = NodeHarness.tenantsWithAllPorts(permissions: denied) {
            $0["B"]?.mappings = Self.mapping("legacy.>", to: "valves.>")
        }
        let watcher = harness.tenant("B", subscribing: "valves.>")
        harness.tenantStream(watcher, "V", #""subjects":["valves.>"]"#)
        #expect(harness.tenantRequest(harness.tenant("bob"), "legacy.a").contains("Violation"))
        #expect(
            harness.say(harness.connect(to: 0), "AUTH bob pw\r\nPUB legacy.a x").contains(
                "FORBIDDEN"
            )
        )
        harness.sendFromLeaf(harness.tenantLeaf("bob"), "legacy.a")
        let device = harness.tenantDevice("bob")
        device.publish("legacy/a", "x")
        #expect(device.publishCodes == [0x87])
        #expect(!watcher.receivedSubjects.contains("valves.a") && harness.messageCount("B/V") == 0)
    }

    @Test func `a will is refused if a mapping can lead it to a denied subject`() {
        let denied = Permissions(publish: .allowing(denying: "valves"))
        let harness = NodeHarness.tenantsWithAllPorts(permissions: denied) {
            $0["B"]?.mappings = Self.mapping("legacy", to: "open", "valves")
        }
        let device = Device("d", harness)
        (device.user, device.will) = ("bob", ("legacy", 0))
        device.beginConnecting(to: 0)
        #expect(harness.run { device.connack != nil } && device.connack?.code == 0x87)
    }

    @Test func `a mapping does not lead an MQTT client into MQTT's own topics`() {
        let harness = NodeHarness.tenantsWithAllPorts {
            $0["B"]?.mappings = Self.mapping("in.>", to: "$MQTT.>")
        }
        let device = harness.tenantDevice("B")
        device.publish("in/sess/x", "forged")
        #expect(device.publishCodes == [0x87])
    }

    // MARK: Rollups

    @Test(arguments: ["o.>", "o.*"])
    func `an importer cannot roll up with a wildcard`(subject: String) {
        let harness = NodeHarness.tenants(nodes: 1) { $0.share(.service, "o.*") }
        let owner = harness.tenant("A")
        harness.tenantStream(owner, "O", #""subjects":["o.>"],"allow_rollup_hdrs":true"#)
        for subject in ["o.internal.1", "o.a"] { harness.tenantRequest(owner, subject) }
        let reply = harness.tenantRequest(harness.tenant("B"), subject, header: "Nats-Rollup: sub")
        #expect(reply.contains("wildcard") && harness.messageCount("A/O") == 2)
    }

    @Test(arguments: [("o.>", "sub"), ("o.*", "sub"), ("o.a", "all")])
    func `a user cannot roll up subjects to which it may not publish`(
        subject: String,
        scope: String
    ) {
        let harness = NodeHarness.tenants(nodes: 1)
        // A user that may purge the stream may also roll it up.
        let rules = SubjectRules.allowing(denying: "o.secret", "$JS.API.STREAM.PURGE.*")
        harness.reloadTenants(permissions: Permissions(publish: rules)) { _ in }
        let (owner, bob) = (harness.tenant("B"), harness.tenant("bob"))
        harness.tenantStream(owner, "O", #""subjects":["o.>"],"allow_rollup_hdrs":true"#)
        harness.tenantRequest(owner, "o.secret")
        harness.tenantRequest(bob, "o.a", header: "Nats-Rollup: sub")
        // The first publish starts a run, which the second must not join.
        let block = "NATS/1.0\r\nNats-Rollup: \(scope)\r\n\r\n"
        let size = block.utf8.count
        harness.say(bob, "PUB o.b 0\r\n\r\nHPUB \(subject) \(size) \(size)\r\n\(block)")
        #expect(harness.messageCount("B/O") == 3)
    }

    // MARK: Replies

    @Test(arguments: [SharingKind.service, .stream])
    func `another account's ack subject acknowledges nothing in a stream of the same name`(
        kind: SharingKind
    ) {
        let harness = NodeHarness.tenants(nodes: 1) {
            kind == .service
                ? $0.share(.service, "in") : $0.share(.stream, "in", from: "B", to: "A")
        }
        let (victim, other) = (
            harness.tenant("A", subscribing: "in"), harness.tenant("B", subscribing: "in")
        )
        for (client, more) in [(victim, ""), (other, #","deliver_subject":"in""#)] {
            harness.tenantStream(client, "J", #""subjects":["j"],"retention":"workqueue""#)
            harness.tenantRequest(client, "j")
            let settings =
                #"{"stream_name":"J","config":{"durable_name":"w","ack_policy":"explicit"\#(more)}}"#
            harness.tenantRequest(client, "$JS.API.CONSUMER.CREATE.J.w", settings)
            if client === victim { harness.tenantRequest(client, "$JS.API.CONSUMER.MSG.NEXT.J.w") }
        }
        #expect(victim.lastReplySubject.hasPrefix("$JS.ACK.imported/J.w.1.1.1."))
        harness.say(victim, "PUB \(victim.lastReplySubject) 0\r\n")
        harness.run(for: .seconds(1))
        #expect(harness.messageCount("A/J") == 1)
    }

    @Test func `an exporter cannot ask for a reply on the importer's API`() {
        let harness = NodeHarness.tenants(nodes: 1) { $0.share(.stream, "news") }
        let reader = harness.tenant("B", subscribing: "news")
        harness.say(harness.tenant("A"), "PUB news $JS.API.STREAM.DELETE.O 0\r\n")
        #expect(reader.deliveries == ["MSG news 1 0"])
    }

    // MARK: The requester's identity

    @Test(arguments: ["", #","is_hub":true"#])
    func `a server that has dialed cannot name the requester`(fields: String) {
        let harness = NodeHarness.tenantsWithAllPorts { _ in }
        let service = harness.tenant("A", subscribing: "work")
        harness.sendFromLeaf(
            harness.tenantLeaf("A", fields),
            "work",
            header: "Nats-Request-Info: x"
        )
        #expect(service.deliveries == ["MSG work 1 0"])
    }

    @Test func `an exporter cannot name the requester to a service of the importer`() {
        let harness = NodeHarness.tenants(nodes: 1) { $0.share(.stream, "work") }
        let service = harness.tenant("B", subscribing: "work")
        harness.tenantRequest(harness.tenant("A"), "work", header: "Nats-Request-Info: x")
        #expect(service.deliveries == ["MSG work 1 _INBOX.x 0"])
    }

    // MARK: Acknowledgements

    @Test func `an MQTT client learns that the topic of a service has refused its message`() {
        let harness = NodeHarness.tenantsWithAllPorts(nodes: 3) { $0.share(.service, "in") }
        harness.tenantStream(
            harness.tenant("A"),
            "I",
            #""subjects":["in"],"max_msgs":1,"discard":"new""#
        )
        let device = harness.tenantDevice("B", at: 1)
        device.publish("in", "stored", "refused")
        #expect(device.publishCodes == [0, 0x97] && harness.messageCount("A/I") == 1)
    }
}
