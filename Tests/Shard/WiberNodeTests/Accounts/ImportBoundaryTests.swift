import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@testable import WiberCluster
@testable import WiberNode

@Suite("What an import does not permit")
struct ImportBoundaryTests {
    @Test(
        arguments: [SharingKind.stream, .service],
        [
            "Nats-Schedule: @every 1s\r\nNats-Schedule-Source: o.own\r\nNats-Schedule-Target: o.run",
            "Nats-Rollup: all", "Nats-Stream-Source: X 9",
        ]
    )
    func `another account's headers cannot reach a topic's other subjects`(
        kind: SharingKind,
        header: String
    ) {
        let harness = NodeHarness.tenants(nodes: 1) { $0.share(kind, "o.open") }
        let names = kind == .stream ? ["B", "A"] : ["A", "B"]
        let (owner, outsider) = (harness.tenant(names[0]), harness.tenant(names[1]))
        harness.tenantStream(
            owner,
            "O",
            #""subjects":["o.*"],"allow_msg_schedules":true,"allow_rollup_hdrs":true"#
        )
        harness.tenantRequest(owner, "o.own")
        harness.tenantRequest(outsider, "o.open", header: "Plain: 1")
        harness.tenantRequest(outsider, "o.open", header: header)
        #expect(harness.messageCount("\(names[0])/O") == 2)
    }

    @Test func `a wildcard in a request does not widen an exported filter`() {
        let harness = NodeHarness.tenants(nodes: 1) {
            $0.share(.service, "$JS.API.DIRECT.GET.O.o.*", as: "A.API.DIRECT.GET.O.o.*")
            $0.share(
                .service,
                "$JS.API.CONSUMER.CREATE.O.*.o.*",
                as: "A.API.CONSUMER.CREATE.O.*.o.*"
            )
            $0.share(.stream, "deliver.>")
        }
        let (owner, client) = (harness.tenant("A"), harness.tenant("B"))
        harness.tenantStream(owner, "O", #""subjects":["o.>"],"allow_direct":true"#)
        harness.tenantRequest(owner, "o.open", "shown")
        harness.tenantRequest(owner, "o.own.1", "hidden")
        #expect(harness.tenantRequest(client, "A.API.DIRECT.GET.O.o.open").contains("shown"))
        #expect(harness.tenantRequest(client, "A.API.DIRECT.GET.O.o.>").contains("503"))
        for (name, filter) in [("narrow", "o.*"), ("wide", "o.>")] {
            harness.tenantStream(
                client,
                name,
                #""mirror":{"name":"O","filter_subject":"\#(filter)","external":{"api":"A.API"}}"#
            )
        }
        #expect(harness.messageCount("B/narrow") == 1 && harness.messageCount("B/wide") == 0)
    }

    @Test func `an importer's erasure does not reach a topic that is not exported`() {
        let harness = NodeHarness.tenants(nodes: 1) {
            $0.share(.service, "$JS.API.STREAM.MSG.DELETE.D", as: "drop")
        }
        let (owner, client) = (harness.tenant("A"), harness.tenant("B"))
        for name in ["O", "D"] { harness.tenantStream(owner, name, #""num_replicas":1"#) }
        let config = #"{"durable_name":"c","ack_policy":"explicit","metadata":{"wiber.dlq":"D"}}"#
        let request = #"{"stream_name":"O","config":\#(config)}"#
        harness.tenantRequest(owner, "$JS.API.CONSUMER.CREATE.O.c", request)
        harness.tenantRequest(owner, "O", "order")
        harness.tenantRequest(owner, "$JS.API.CONSUMER.MSG.NEXT.O.c", "1")
        harness.tenantRequest(owner, owner.lastReplySubject, "+TERM")
        #expect(harness.run { harness.messageCount("A/D") == 1 })
        harness.tenantRequest(owner, "D", "no letter")
        #expect(harness.tenantRequest(client, "drop", #"{"seq":1}"#).contains("MSG.DELETE.O"))
        #expect(harness.tenantRequest(client, "drop", #"{"seq":2}"#).contains("success"))
        #expect(harness.messageCount("A/O") == 1 && harness.messageCount("A/D") == 1)
    }

    @Test func `overlapping imports multiply a message only up to a limit`() {
        let harness = NodeHarness.tenants(nodes: 1) {
            for number in 1...40 { $0.share(.stream, "e", as: "e.\(number)") }
            $0["C"]?.imports = [Import(.stream, "e", from: .tenant("A"))]
        }
        let (greedy, other) = (
            harness.tenant("B", subscribing: "e.*"), harness.tenant("C", subscribing: "e")
        )
        harness.say(harness.tenant("A"), "PUB e 0\r\n")
        #expect(greedy.deliveries.count == 16 && other.deliveries.count == 1)
    }

    @Test func `the error of a late command names no file of another account`() throws {
        let harness = NodeHarness.tenants(nodes: 1)
        harness.handle(0, .diskFull(.flush, path: "topics/7-secret/1.segment"))
        let core = try #require(harness.machines[0].core)
        #expect(core.cluster.readiness.writeProblem()?.contains("secret") == true)
        #expect(!core.cluster.commands.metaTimeoutText.contains("secret"))
    }

    @Test func `a trace names the publisher's account, and counts only its events`() {
        let harness = NodeHarness.tenants(nodes: 1)
        for name in ["A", "B"] {
            let client = harness.tenant(name, subscribing: "trace")
            let event = harness.tenantRequest(client, "x", header: "Nats-Trace-Dest: trace")
            #expect(event.contains(#""acc":"\#(name)""#) && event.contains(#""seq":1,"#))
        }
    }
}
