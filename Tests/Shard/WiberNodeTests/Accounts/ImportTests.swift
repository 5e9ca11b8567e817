import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@Suite("Exports and imports")
struct ImportTests {
    /// Makes `A` export subjects that `B` imports.
    private static func share(
        _ kind: SharingKind,
        _ subject: ByteString,
        as local: ByteString? = nil,
        several: Bool = false,
        in accounts: inout [String: Account]
    ) {
        var export = Export(kind, subject)
        export.allowsSeveralReplies = several
        accounts["A"]?.exports.append(export)
        accounts["B"]?.imports.append(Import(kind, subject, from: .tenant("A"), as: local))
    }

    @Test func `an account that imports JetStream finds no responder on the other subjects`() {
        let harness = NodeHarness.tenants(nodes: 1) {
            $0["B"]?.jetStream = nil
            Self.share(.service, "$JS.API.INFO", in: &$0)
        }
        let client = harness.tenant("B")
        #expect(harness.tenantRequest(client, "$JS.API.INFO").contains(#""streams":0"#))
        let lookup = harness.tenantRequest(client, "$JS.API.CONSUMER.INFO.S.C")
        #expect(lookup.contains("NATS/1.0 503"), "\(lookup)")
    }

    @Test func `a flood of requests to a service is spread over turns`() {
        let harness = NodeHarness.tenants(nodes: 1) { Self.share(.service, "svc", in: &$0) }
        let (service, client) = (harness.tenant("A", subscribing: "svc"), harness.tenant("B"))
        harness.run(for: .seconds(2))
        harness.receive(
            0,
            client.connection,
            Array(String(repeating: "PUB svc r 0\r\n\r\n", count: 2_000).utf8)
        )
        #expect(harness.counter("imported_messages", 0) < 1_500)
        #expect(harness.run { service.deliveries.count == 2_000 })
    }

    @Test func `a leaf of the exporter learns the exact subjects of the importer`() {
        let harness = NodeHarness.tenantsWithAllPorts(nodes: 3) {
            Self.share(.stream, "up.*.*", as: "from.$2.$1", in: &$0)
        }
        let leaf = harness.tenantLeaf("A", at: 1)
        func changes(_ action: () -> Void) -> [String] {
            let count = leaf.replies.count
            action()
            harness.run(for: .seconds(1))
            return leaf.replies[count...].filter { $0.contains(" up.") && !$0.contains("*") }
        }
        let client = harness.tenant("B", at: 2)
        let subscriptions = "SUB from.b.a 7\r\nSUB from.*.c 8\r\nSUB up.x.y 9"
        #expect(changes { harness.say(client, subscriptions) } == ["LS+ up.a.b"])
        #expect(changes { harness.reloadTenants { _ in } } == ["LS- up.a.b"])
        let added = changes { harness.reloadTenants { Self.share(.stream, "up.>", in: &$0) } }
        #expect(added == ["LS+ up.>", "LS+ up.x.y"])
        #expect(changes { harness.say(client, "UNSUB 9") } == ["LS- up.x.y"])
    }

    @Test func `a stream reaches the importer on all nodes, and is not passed on`() {
        let harness = NodeHarness.tenants {
            Self.share(.stream, "ev.>", as: "a.ev.>", in: &$0)
            $0["B"]?.exports = [Export(.stream, ">")]
            $0["C"]?.imports = [Import(.stream, "a.>", from: .tenant("B"))]
        }
        harness.tenantStream(harness.tenant("B"), "copy", #""subjects":["a.ev.*"]"#)
        let importers = (0..<3).map { harness.tenant("B", at: $0, subscribing: "a.>", "ev.>") }
        let (third, publisher) = (harness.tenant("C", subscribing: ">"), harness.tenant("A", at: 1))

        harness.tenantRequest(publisher, "ev.1")
        harness.tenantRequest(publisher, "other")
        #expect(
            importers.allSatisfy { $0.receivedSubjects == ["a.ev.1"] } && third.deliveries.isEmpty
        )
        #expect(harness.kept("B/copy").map(\.subject) == ["a.ev.1"])
        // The reply subject is not a way back.
        let count = publisher.deliveries.count
        harness.say(importers[0], "PUB \(importers[0].lastReplySubject) 0\r\n")
        #expect(publisher.deliveries.count == count)
    }

    @Test(arguments: [false, true])
    func `a service answers through another node, once unless it may stream`(several: Bool) {
        let harness = NodeHarness.tenants {
            Self.share(.service, "svc.*.*", as: "a.$2.$1", several: several, in: &$0)
        }
        let client = harness.tenant("B")
        #expect(harness.tenantRequest(client, "a.x.y").contains("Nats-Subject: a.x.y"))
        let service = harness.tenant("A", at: 2, subscribing: "svc.> q")
        harness.tenantRequest(client, "a.x.y")
        #expect(
            service.receivedSubjects == ["svc.y.x"] && service.lastReplySubject.hasPrefix("_R_.")
        )
        let reply = "PUB \(service.lastReplySubject) 2\r\nok"
        harness.say(harness.tenant("C"), reply)
        harness.say(harness.tenant("B"), reply)
        #expect(!client.replies.contains("ok"))
        harness.say(service, reply + "\r\n" + reply)
        #expect(client.replies.count { $0 == "ok" } == (several ? 2 : 1))
        harness.run(for: .seconds(125))
        #expect(harness.machines[0].core?.metric("wiber_service_requests_pending") == 0)
    }

    // CVE-2026-33223: a client of nats-server could keep its own `Nats-Request-Info`.
    @Test func `a service learns the true account, through a chain too`() {
        let harness = NodeHarness.tenants(nodes: 1) {
            Self.share(.service, "svc", in: &$0)
            $0["B"]?.imports[0].sharesClient = true
            $0["B"]?.exports = [Export(.service, "svc")]
            $0["C"]?.imports = [Import(.service, "svc", from: .tenant("B"))]
        }
        let (service, client) = (harness.tenant("A", subscribing: "svc"), harness.tenant("C"))
        let forged =
            "Nats-Request-Info: forged\r\nnats-request-info: forged\r\n Nats-Request-Info : forged"
        harness.tenantRequest(client, "svc", header: forged)
        #expect(
            service.replies.filter { $0.lowercased().contains("request-info") } == [
                #"Nats-Request-Info: {"acc":"C","svc":"B"}"#
            ]
        )
        harness.say(service, "PUB \(service.lastReplySubject) 2\r\nok")
        #expect(client.replies.contains("ok"))
        harness.tenantRequest(harness.tenant("B"), "svc")
        #expect(service.replies.contains { $0.contains(#""user":"B""#) })
    }

    // CVE-2026-33249: the trace header of nats-server sent events to forbidden subjects.
    @Test func `a trace shows nothing of the other account`() {
        let harness = NodeHarness.tenants { Self.share(.service, "svc", in: &$0) }
        let service = harness.tenant("A", at: 1, subscribing: "svc secret", "trace")
        let client = harness.tenant("B", subscribing: "trace")
        let event = harness.tenantRequest(client, "svc", header: "Nats-Trace-Dest: trace")
        #expect(event.contains("events") && !event.contains("secret"))
        harness.tenantRequest(
            client,
            "svc",
            header: "Nats-Trace-Dest: trace\r\nNats-Trace-Only: true"
        )
        #expect(service.receivedSubjects == ["svc"])
    }

    @Test func `a reload that withdraws a service also ends its pending replies`() {
        let harness = NodeHarness.tenants { Self.share(.service, "svc", in: &$0) }
        let (service, client) = (
            harness.tenant("A", at: 1, subscribing: "svc"), harness.tenant("B")
        )
        harness.tenantRequest(client, "svc")
        harness.reloadTenants { _ in }
        harness.say(service, "PUB \(service.lastReplySubject) 2\r\nok")
        #expect(client.deliveries.isEmpty && harness.tenantRequest(client, "svc").contains("503"))
    }

    @Test func `unanswered requests are bounded, and displace only those of their own client`() {
        var options = NodeHarness.Options()
        (options.nodes, options.limits.clients.memoryBytes) = (1, 4 << 20)
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        harness.reloadTenants { Self.share(.service, "svc.*", in: &$0) }
        let (service, client) = (harness.tenant("A", subscribing: "svc.*"), harness.tenant("B"))
        harness.tenantRequest(client, "svc.1")
        let (reply, flooder) = (service.lastReplySubject, harness.tenant("B"))
        for _ in 0..<5 {
            harness.say(
                flooder,
                Array(repeating: "PUB svc.2 r 0\r\n", count: 1_000).joined(separator: "\r\n")
            )
        }
        #expect(
            harness.machines[0].core?.metric("wiber_service_requests_evicted_total") ?? 0 > 1_000
        )
        harness.say(service, "PUB \(reply) 2\r\nok")
        #expect(client.replies.contains("ok"))
    }

    @Test func `an importer stores, pulls and acknowledges through services`() {
        let harness = NodeHarness.tenants {
            Self.share(.service, "orders.*", in: &$0)
            Self.share(
                .service,
                "$JS.API.CONSUMER.>",
                as: "A.API.CONSUMER.>",
                several: true,
                in: &$0
            )
            Self.share(.service, "$JS.ACK.O.>", in: &$0)
            Self.share(.stream, "deliver.>", as: "from.>", in: &$0)
        }
        let owner = harness.tenant("A")
        harness.tenantStream(owner, "O", #""subjects":["orders.*"],"allow_msg_schedules":true"#)
        for node in 0..<3 {
            let client = harness.tenant("B", at: node)
            #expect(
                harness.tenantRequest(client, "orders.1", "o").number(of: "seq") == UInt64(node + 1)
            )
            let settings =
                #"{"stream_name":"O","config":{"durable_name":"c","ack_policy":"explicit"}}"#
            #expect(
                harness.tenantRequest(client, "A.API.CONSUMER.CREATE.O.c", settings).contains(
                    "created"
                )
            )
            #expect(harness.tenantRequest(client, "A.API.CONSUMER.MSG.NEXT.O.c") == "o")
            #expect(client.receivedSubjects.last == "orders.1")
            harness.tenantRequest(client, client.lastReplySubject, "+ACK")
            #expect(client.deliveries.last == "MSG _INBOX.x 0 0")
        }
        let info = harness.tenantRequest(owner, "$JS.API.CONSUMER.INFO.O.c")
        #expect(info.number(of: "num_ack_pending") == 0 && info.number(of: "num_pending") == 0)
        let client = harness.tenant("B", at: 2)
        harness.tenantRequest(
            client,
            "A.API.CONSUMER.CREATE.O.p",
            #"{"stream_name":"O","config":{"deliver_subject":"deliver.p"}}"#
        )
        #expect(harness.say(client, "SUB from.p 9") == "o\no\no")

        let letters =
            #"{"stream_name":"O","config":{"ack_policy":"explicit","metadata":{"wiber.dlq":"other"}}}"#
        #expect(
            harness.tenantRequest(client, "A.API.CONSUMER.CREATE.O.d", letters).number(of: "code")
                == 403
        )
        let schedule = "Nats-Schedule: @every 1s\r\nNats-Schedule-Target: orders.2"
        #expect(
            harness.tenantRequest(client, "orders.1", header: schedule).contains("no schedules")
        )
        #expect(
            harness.tenantRequest(client, "orders.1", header: "Wiber-Delay: 1h").contains("delays")
        )
        #expect(harness.leader("A/DELAYED_O") == nil)
        #expect(harness.tenantRequest(client, "A.API.STREAM.DELETE.O").contains("503"))
        #expect(
            harness.tenantRequest(client, "$JS.API.STREAM.DELETE.O").contains("stream not found")
        )
    }

    @Test func `a denied subject cannot be read through an imported API`() {
        let harness = NodeHarness.tenants(nodes: 1)
        harness.reloadTenants(permissions: Permissions(subscribe: .allowing(denying: "o.secret"))) {
            Self.share(.service, "$JS.API.>", as: "A.>", in: &$0)
        }
        let (owner, bob) = (harness.tenant("A"), harness.tenant("bob"))
        harness.tenantStream(owner, "O", #""subjects":["o.*"]"#)
        for subject in ["o.secret", "o.open"] { harness.tenantRequest(owner, subject) }
        #expect(
            harness.tenantRequest(bob, "A.STREAM.MSG.GET.O", #"{"seq":1}"#).number(of: "code")
                == 403
        )
        #expect(
            harness.tenantRequest(bob, "A.STREAM.MSG.GET.O", #"{"last_by_subj":"o.open"}"#).number(
                of: "seq"
            ) == 2
        )
    }

    @Test func `a text publish creates no topic on an imported subject`() {
        let harness = NodeHarness.tenants(nodes: 1) { Self.share(.service, "svc", in: &$0) }
        #expect(
            harness.say(harness.connect(to: 0), "AUTH B pw\r\nPUB svc x").contains("ERR NO_TOPIC")
        )
        #expect(harness.leader("B/svc") == nil)
    }

    @Test func `a restricted importer cannot aim the answer of a service at a forbidden subject`() {
        let harness = NodeHarness.tenants(nodes: 1)
        harness.reloadTenants(permissions: Permissions(publish: .allowing(["svc"]))) {
            Self.share(.service, "svc", in: &$0)
        }
        #expect(
            harness.say(harness.tenant("bob"), "PUB svc admin 0\r\n").contains(
                "Permissions Violation"
            )
        )
    }

    @Test(arguments: ["A.API", "$JS.A.API"] as [ByteString], ["limits", "workqueue"])
    func `a mirror copies another account's topic only while it is imported`(
        prefix: ByteString,
        retention: String
    ) {
        let harness = NodeHarness.tenants()
        let (owner, client) = (harness.tenant("A"), harness.tenant("B", at: 1))
        harness.tenantStream(owner, "O", #""subjects":["o"],"retention":"\#(retention)""#)
        harness.tenantRequest(owner, "o")
        func reload(streams: Bool) {
            harness.reloadTenants {
                Self.share(
                    .service,
                    "$JS.API.CONSUMER.CREATE.O",
                    as: "\(prefix).CONSUMER.CREATE.O",
                    in: &$0
                )
                if streams { Self.share(.stream, "deliver.>", in: &$0) }
            }
        }
        reload(streams: false)
        harness.tenantStream(
            client,
            "O",
            #""mirror":{"name":"O","external":{"api":"\#(prefix)","deliver":"deliver"}}"#
        )
        harness.run(for: .seconds(2))
        #expect(harness.kept("B/O").isEmpty)
        reload(streams: true)
        #expect(harness.run { harness.kept("B/O").count == 1 })
        if retention == "workqueue" { #expect(harness.run { harness.kept("A/O").isEmpty }) }
        harness.reloadTenants { _ in }
        harness.tenantRequest(owner, "o")
        harness.run(for: .seconds(3))
        #expect(harness.kept("B/O").count == 1 && !harness.kept("A/O").isEmpty)
    }
}
