import Testing
import WiberAuth
import WiberBase

@Suite("What a message may claim when it comes from another account or server")
struct BorderTests {
    private static let jobs = #""subjects":["j"],"retention":"workqueue""#

    // MARK: Headers

    @Test func `a last header line without a line feed has no effect after an import`() {
        let harness = NodeHarness.tenants(nodes: 1) { $0.share(.stream, "news") }
        let owner = harness.tenant("B")
        harness.tenantStream(owner, "O", #""subjects":["o","news"],"allow_rollup_hdrs":true"#)
        harness.tenantRequest(owner, "o")
        let block = "NATS/1.0\r\nNats-Rollup: all"
        let size = block.utf8.count
        harness.say(harness.tenant("A"), "HPUB news \(size) \(size)\r\n\(block)")
        #expect(harness.messageCount("B/O") == 2)
    }

    @Test(arguments: [(8_000, 1), (8_200, 0)])
    func `a message with too many header lines crosses no import`(lines: Int, received: Int) {
        let harness = NodeHarness.tenants(nodes: 1) { $0.share(.stream, "news") }
        let reader = harness.tenant("B", subscribing: "news")
        let header = Array(repeating: "a: b", count: lines).joined(separator: "\r\n")
        harness.tenantRequest(harness.tenant("A"), "news", header: header)
        #expect(reader.deliveries.count == received)
        let dropped = harness.machines[0].core?.metric("wiber_imported_messages_dropped_total")
        #expect((dropped == 1) == (received == 0))
    }

    @Test(
        arguments: [
            ("$JS.API.STREAM.DELETE.J", nil), ("j", nil), ("$JS.FC.S.c.1", "$JS.FC.S.c.1"),
            ("$JS.FC.J.c.1", "$JS.FC.imported/J.c.1"),
        ] as [(String, String?)]
    )
    func `an exporter's heartbeat names no subject of the importer`(given: String, shown: String?) {
        let harness = NodeHarness.tenants(nodes: 1) { $0.share(.stream, "news") }
        let reader = harness.tenant("B", subscribing: "news")
        harness.tenantStream(reader, "J", Self.jobs)
        harness.tenantRequest(
            harness.tenant("A"),
            "news",
            header: "Nats-Consumer-Stalled: \(given)"
        )
        let received = reader.replies.joined()
        #expect(received.contains("Stalled: \(shown ?? "")") == (shown != nil))
    }

    @Test func `a service cannot name a requester in its reply`() {
        let harness = NodeHarness.tenants(nodes: 1) { $0.share(.service, "work") }
        let (service, client) = (harness.tenant("A", subscribing: "work"), harness.tenant("B"))
        harness.tenantRequest(client, "work")
        harness.tenantRequest(service, service.lastReplySubject, header: "Nats-Request-Info: x")
        #expect(client.deliveries.count == 1 && client.deliveries[0].hasPrefix("MSG _INBOX.x"))
    }

    @Test(arguments: [true, false])
    func `a restricted user cannot roll up a topic through a copy`(isRepublished: Bool) {
        let harness = NodeHarness.tenants(nodes: 1)
        harness.reloadTenants(permissions: Permissions(publish: .allowing(["m.>"]))) { _ in }
        let owner = harness.tenant("B")
        let republish = isRepublished ? #","republish":{"src":"m.>","dest":"a.m.>"}"# : ""
        let sources = isRepublished ? "" : #","sources":[{"name":"M"}]"#
        harness.tenantStream(
            owner,
            "M",
            #""subjects":["m.>"],"allow_rollup_hdrs":true"# + republish
        )
        harness.tenantStream(owner, "A", #""subjects":["a.>"],"allow_rollup_hdrs":true"# + sources)
        harness.tenantRequest(owner, "a.secret")
        let reply = harness.tenantRequest(harness.tenant("bob"), "m.x", header: "Nats-Rollup: all")
        #expect(reply.contains("may not roll up") && harness.messageCount("B/A") == 1)
    }

    @Test func `another account's source does not restrict a rollup`() {
        let harness = NodeHarness.tenants(nodes: 1)
        harness.reloadTenants(permissions: Permissions(publish: .allowing(["m.>"]))) { _ in }
        harness.tenantStream(
            harness.tenant("B"),
            "M",
            #""subjects":["m.>"],"allow_rollup_hdrs":true"#
        )
        let source = #""sources":[{"name":"M","external":{"api":"x.API"}}]"#
        harness.tenantStream(harness.tenant("C"), "S", source)
        let reply = harness.tenantRequest(harness.tenant("bob"), "m.x", header: "Nats-Rollup: all")
        #expect(reply.contains(#""seq":1"#), "\(reply)")
    }

    // MARK: Replies

    @Test func `an exporter cannot ask for a reply on a third account's service`() {
        let harness = NodeHarness.tenants(nodes: 1) {
            $0.share(.stream, "news")
            $0.share(.service, "own")
            $0.share(.service, "pay", from: "C")
        }
        let reader = harness.tenant("B", subscribing: "news")
        harness.say(harness.tenant("A"), "PUB news pay 0\r\n\r\nPUB news own 0\r\n")
        #expect(reader.deliveries == ["MSG news 1 0", "MSG news 1 own 0"])
    }

    // MARK: Leaves

    @Test(arguments: [("J", false), ("Other", true)])
    func `a restricted leaf cannot hand out the ack subject of a local topic`(
        stream: String,
        isDelivered: Bool
    ) {
        let rules = Permissions(publish: .allowing(denying: "$JS.>"))
        let harness = NodeHarness.tenantsWithAllPorts(permissions: rules) { _ in }
        let worker = harness.tenant("B", subscribing: "in")
        harness.tenantStream(worker, "J", Self.jobs)
        harness.sendFromLeaf(harness.tenantLeaf("bob"), "in $JS.ACK.\(stream).w.1.1.1.1.0@x")
        #expect(worker.lastReplySubject.hasPrefix("$JS.ACK.") == isDelivered)
    }

    @Test func `a leaf's response cannot show a subject that the leaf may not use`() {
        let rules = Permissions(publish: .allowing(["lights.>"]), responses: .init())
        let harness = NodeHarness.tenantsWithAllPorts(permissions: rules) { _ in }
        let (reader, leaf) = (harness.tenant("B"), harness.tenantLeaf("bob"))
        harness.say(leaf, "LS+ ask")
        for stored in ["valves.open", "lights.on"] {
            harness.tenantRequest(reader, "ask")
            harness.sendFromLeaf(leaf, "_INBOX.x $JS.ACK.a.b.1.1.1.1.0@\(stored)")
        }
        #expect(reader.receivedSubjects == ["lights.on"])
    }

    @Test func `a leaf's delivery cannot show a denied subject`() {
        let rules = Permissions(publish: .allowing(denying: "valves.>"))
        let harness = NodeHarness.tenantsWithAllPorts(permissions: rules) { _ in }
        let (reader, leaf) = (harness.tenant("B", subscribing: "in"), harness.tenantLeaf("bob"))
        for stored in ["valves.open", "lights.on"] {
            harness.sendFromLeaf(leaf, "in $JS.ACK.a.b.1.1.1.1.0@\(stored)")
        }
        #expect(reader.receivedSubjects == ["lights.on"])
    }
}
