import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("Accounts without imports")
struct TenantIsolationTests {
    private let harness = NodeHarness.tenants()

    @Test func `no pattern and no queue group gets a message of another account`() {
        let own = (0..<3).map { harness.tenant("A", at: $0, subscribing: "x.>") }
        let foreign = (0..<3).flatMap { node in
            ["B", "root"].map { harness.tenant($0, at: node, subscribing: ">", "x.1", "x.* q") }
        }
        harness.tenantRequest(harness.tenant("A"), "x.1", "secret")
        #expect(own.allSatisfy { $0.receivedSubjects == ["x.1"] })
        #expect(foreign.allSatisfy { $0.deliveries.isEmpty })
        #expect(harness.tenantRequest(harness.tenant("C"), "x.1").contains("NATS/1.0 503"))
    }

    @Test func `two accounts have topics and consumers of the same name, also after a restart`() {
        for (account, count) in [("A", 1), ("B", 2)] {
            let client = harness.tenant(account, at: count)
            harness.tenantStream(client, "S", #""subjects":["s.>"],"num_replicas":3"#)
            for _ in 0..<count { harness.tenantRequest(client, "s.x", "of \(account)") }
            harness.tenantRequest(
                client,
                "$JS.API.CONSUMER.CREATE.S.c",
                #"{"stream_name":"S","config":{"durable_name":"c"}}"#
            )
        }
        for node in 0..<3 { harness.kill(node) }
        for node in 0..<3 { harness.start(node) }
        harness.reloadTenants { _ in }
        #expect(harness.run { harness.leader("A/S") != nil && harness.leader("B/S") != nil })
        harness.run(for: .seconds(2))
        for (account, count) in [("A", UInt64(1)), ("B", 2)] {
            let client = harness.tenant(account)
            #expect(
                harness.tenantRequest(client, "$JS.API.STREAM.INFO.S").number(of: "messages")
                    == count
            )
            #expect(harness.tenantRequest(client, "$JS.API.INFO").number(of: "streams") == 1)
            #expect(
                harness.tenantRequest(client, "$JS.API.CONSUMER.MSG.NEXT.S.c") == "of \(account)"
            )
        }
    }

    // CVE-2025-30215: some requests of nats-server did not check the account.
    @Test(arguments: ["S", "A/S"])
    func `no endpoint of the API reaches a topic of another account`(name: String) {
        let owner = harness.tenant("A", at: 1)
        harness.tenantStream(
            owner,
            "S",
            #""subjects":["s.>"],"allow_direct":true,"description":"secret""#
        )
        harness.tenantRequest(owner, "s.x", "secret")
        harness.tenantRequest(
            owner,
            "$JS.API.CONSUMER.CREATE.S.c",
            #"{"stream_name":"S","config":{"durable_name":"c","description":"secret","ack_policy":"explicit"}}"#
        )
        harness.tenantRequest(owner, "$JS.API.CONSUMER.MSG.NEXT.S.c")
        let stranger = harness.tenant("B", at: 1, subscribing: ">")
        harness.tenantRequest(stranger, owner.lastReplySubject, "+ACK")
        for endpoint in Endpoint.allCases
        where endpoint != .streamCreate && endpoint != .streamRestore {
            let root = (endpoint.isReplySubject ? "$JS." : "$JS.API.") + endpoint.row.prefix
            for subject in [root, "\(root).\(name)", "\(root).\(name).c"] {
                let lines = ["", #"{"seq":1}"#].map {
                    "PUB \(subject) _INBOX.x \($0.utf8.count)\r\n\($0)"
                }
                harness.send(stranger, Array((lines.joined(separator: "\r\n") + "\r\n").utf8))
            }
        }
        harness.run(for: .seconds(2))
        #expect(stranger.replies.contains { $0.contains("stream not found") })
        #expect(
            !stranger.replies.contains { $0.contains("secret") || $0.contains(#""success":true"#) }
        )
        #expect(harness.tenantRequest(owner, "$JS.API.STREAM.INFO.S").number(of: "messages") == 1)
        #expect(
            harness.tenantRequest(owner, "$JS.API.CONSUMER.INFO.S.c").number(of: "num_ack_pending")
                == 1
        )
    }

    @Test func `the text protocol reads its own topic through a node without a replica`() {
        for account in ["A", "B"] {
            let client = harness.tenant(account)
            harness.tenantStream(client, "S", #""subjects":["S"]"#)
            harness.tenantRequest(client, "S", "of-\(account)")
        }
        for node in 0..<3 {
            let (reader, stranger) = (harness.connect(to: node), harness.connect(to: node))
            let history = harness.say(reader, "AUTH B pw\r\nHISTORY S\r\nSUB S 1")
            #expect(history.contains("of-B") && !history.contains("of-A"))
            #expect(
                reader.messages.count == 1 && reader.messages.allSatisfy { $0.hasSuffix("of-B") }
            )
            let refusal = harness.say(
                stranger,
                "AUTH C pw\r\nTOPICS\r\nHISTORY S\r\nAUTH A relay\r\nSTATS S"
            )
            #expect(refusal.contains("OK []") && refusal.ranges(of: "ERR NO_TOPIC").count == 2)
        }
    }

    @Test func `delayed messages and dead letters stay in their account`() {
        let (client, other) = (harness.tenant("A"), harness.tenant("B", subscribing: "$JS.EVENT.>"))
        harness.tenantStream(other, "dead", #""subjects":["d"]"#)
        let events = other.deliveries.count
        harness.tenantStream(client, "S", #""subjects":["s"]"#)
        harness.tenantRequest(client, "s", "late", header: "Wiber-Delay: 1s")
        harness.run(for: .seconds(3))
        #expect(harness.kept("A/S").count == 1 && harness.leader("A/DELAYED_S") != nil)
        let consumer =
            #"{"stream_name":"S","config":{"durable_name":"c","ack_policy":"explicit","metadata":{"wiber.dlq":"dead"}}}"#
        harness.tenantRequest(client, "$JS.API.CONSUMER.CREATE.S.c", consumer)
        #expect(harness.tenantRequest(client, "$JS.API.CONSUMER.MSG.NEXT.S.c").contains("late"))
        harness.tenantRequest(client, client.lastReplySubject, "+TERM")
        harness.run(for: .seconds(2))
        #expect(harness.kept("B/dead").isEmpty && other.deliveries.count == events)
        harness.tenantStream(client, "dead", #""subjects":["d"]"#)
        #expect(harness.run { harness.kept("A/dead").count == 1 })
    }

    // CVE-2022-24450: a client of nats-server could name its account.
    @Test(arguments: [
        #""account":"A""#, #""account":"A","new_account":true"#, #""user":"A","pass":"pw""#,
    ])
    func `a second CONNECT cannot change the account`(fields: String) {
        let client = harness.tenant("B")
        #expect(harness.say(client, "CONNECT {\(fields)}").contains("Authorization Violation"))
    }

    @Test func `a reload that moves a user to another account disconnects it`() {
        let client = harness.tenant("A", subscribing: ">")
        var policy = AccessPolicy(users: [
            User(name: "A", proof: .password(Secret("pw")), account: .tenant("B"))
        ])
        policy.accounts = AccountTable([Account(.tenant("B"))])
        harness.handle(0, .accessReloaded(policy))
        #expect(harness.run { client.isClosed })
    }

    @Test func `an account without JetStream is told so`() {
        harness.reloadTenants { $0["C"]?.jetStream = nil }
        let client = harness.tenant("C")
        #expect(harness.tenantRequest(client, "$JS.API.INFO").number(of: "err_code") == 10_039)
        #expect(
            harness.tenantRequest(client, "$JS.API.CONSUMER.MSG.NEXT.S.c").contains("NATS/1.0 503")
        )
    }
}
