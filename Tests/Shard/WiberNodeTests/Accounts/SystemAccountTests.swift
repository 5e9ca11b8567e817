import Testing
import WiberAuth
import WiberBase
import WiberFrontend
import WiberShardContext

@testable import WiberMonitoring
@testable import WiberNode

@Suite("The system account")
struct SystemAccountTests {
    private static func cluster(nodes: Int = 3) -> NodeHarness {
        NodeHarness.tenants(nodes: nodes) { $0["$SYS"] = Account(.system) }
    }

    /// Sends a request, and returns the JSON replies.
    private func ask(
        _ harness: NodeHarness,
        _ client: TestClient,
        _ subject: String,
        _ body: String = ""
    ) -> [String] {
        harness.tenantRequest(client, "$SYS.REQ." + subject, body).split(separator: "\n").filter {
            $0.hasPrefix("{")
        }.map { String($0) }
    }

    private func id(of node: Int, _ harness: NodeHarness) -> String {
        harness.machines[node].core?.shard.serverID ?? ""
    }

    private func text(_ bytes: [UInt8]?) -> String { String(decoding: bytes ?? [], as: UTF8.self) }

    @Test func `every node answers a ping, unless a filter or an ID excludes it`() {
        let harness = Self.cluster()
        let system = harness.tenant("$SYS")
        for kind in ["IDZ", "CONNZ", "SUBSZ", "ROUTEZ", "GATEWAYZ", "LEAFZ", "ACCOUNTZ", "RAFTZ"] {
            let replies = ask(
                harness,
                system,
                "SERVER.PING.\(kind)",
                #"{"limit":0,"acc":"","state":0}"#
            )
            #expect(
                replies.count == 3 && !replies.joined().contains(#""error""#),
                "\(kind): \(replies)"
            )
        }
        #expect(ask(harness, system, "SERVER.PING.IDZ", #"{"server_name":"n"}"#).count == 3)
        #expect(
            ask(harness, system, "SERVER.PING.IDZ", #"{"server_name":"n2","exact_match":true}"#)
                .count == 1
        )
        for filter in [
            #"{"server_name":"n","exact_match":true}"#, #"{"tags":["x"]}"#, #"{"cluster":"x"}"#,
        ] {
            #expect(ask(harness, system, "SERVER.PING.IDZ", filter) == [])
        }
        let one = ask(harness, system, "SERVER.\(id(of: 2, harness)).IDZ")
        #expect(one.count == 1 && one.joined().contains(#""name":"n3""#))
        #expect(harness.tenantRequest(system, "$SYS.REQ.SERVER.nobody.IDZ").contains("503"))
        #expect(
            ask(harness, system, "SERVER.PING.CONNZ", "{").allSatisfy {
                $0.contains(#""code":400"#)
            }
        )
        #expect(ask(harness, system, "SERVER.PING.PROFILEZ").joined().contains(#""code":501"#))
        #expect(ask(harness, system, "ACCOUNT.Q.INFO").joined().contains(#""code":404"#))
    }

    @Test func `an ordinary account learns only about itself, from every node`() {
        let harness = Self.cluster()
        let client = harness.tenant("A")
        let stranger = harness.tenant("C", at: 1, subscribing: "secret")
        _ = harness.tenant("A", at: 1, subscribing: "own")
        let bodies = [
            #"{"subscriptions":true,"state":2}"#, #"{"acc":"C","subscriptions":true}"#,
            #"{"account":"C","accounts":["C"],"include_unused":true}"#,
            #"{"cid":\#(stranger.connection.rawValue)}"#,
        ]
        for subject in ["SERVER.PING.CONNZ", "ACCOUNT.PING.CONNZ", "ACCOUNT.PING.STATZ"] {
            for body in bodies {
                let replies = ask(harness, client, subject, body)
                #expect(replies.count == 3, "\(subject) \(body)")
                #expect(
                    !replies.joined().contains(#""C""#) && !replies.joined().contains("secret"),
                    "\(replies)"
                )
            }
        }
        #expect(ask(harness, client, "SERVER.PING.CONNZ", bodies[0]).joined().contains(#""own""#))
        let forged = harness.tenantRequest(
            client,
            "$SYS.REQ.ACCOUNT.PING.STATZ",
            header: #"Nats-Request-Info: {"acc":"C"}"#
        )
        #expect(forged.contains(#""acc":"A""#) && !forged.contains(#""C""#))
        let forbidden = [
            "ACCOUNT.C.CONNZ", "ACCOUNT.A.INFO", "SERVER.PING", "SERVER.PING.SUBSZ",
            "SERVER.\(id(of: 1, harness)).CONNZ", "SERVER.\(id(of: 1, harness)).KICK",
        ]
        for subject in forbidden {
            #expect(
                harness.tenantRequest(client, "$SYS.REQ." + subject).contains("NATS/1.0 503"),
                "\(subject)"
            )
        }
    }

    @Test func `the global account does not see connections that have not logged in`() {
        let harness = Self.cluster(nodes: 1)
        let root = harness.tenant("root")
        harness.say(harness.connect(to: 0), "CONNECT {}")
        _ = harness.connect(to: 0)
        #expect(
            ask(harness, root, "SERVER.PING.CONNZ", #"{"state":2}"#).joined().contains(
                #""total":1,"#
            )
        )
    }

    @Test func `a cluster without accounts answers the reports of its clients`() {
        let harness = NodeHarness(nodes: 3)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        let client = harness.tenant("")
        #expect(ask(harness, client, "ACCOUNT.PING.STATZ").count == 3)
        #expect(ask(harness, client, "USER.INFO").joined().contains(#""account":"$G""#))
        harness.run(for: .seconds(11))
        #expect(harness.machines.allSatisfy { $0.core?.takeHostQueries().isEmpty == true })
    }

    @Test func `permissions apply to a request and to its reply subject`() {
        let harness = Self.cluster(nodes: 1)
        let permissions = Permissions(publish: .allowing(["$SYS.REQ.USER.INFO"]))
        harness.reloadTenants(permissions: permissions) { _ in }
        let (bob, victim) = (harness.tenant("bob"), harness.tenant("B", subscribing: "orders"))
        #expect(ask(harness, bob, "USER.INFO").joined().contains(#""user":"bob","account":"B""#))
        #expect(
            harness.tenantRequest(bob, "$SYS.REQ.ACCOUNT.PING.CONNZ").contains(
                "Permissions Violation"
            )
        )
        #expect(
            harness.say(bob, "PUB $SYS.REQ.USER.INFO orders 0\r\n").contains(
                "Permissions Violation"
            )
        )
        #expect(!victim.receivedSubjects.contains("orders"))
    }

    @Test func `an import from the system account is confined to the importer`() {
        let harness = NodeHarness.tenants { accounts in
            var export = Export(.service, "$SYS.REQ.ACCOUNT.*.*")
            (export.accountTokenPosition, export.allowsSeveralReplies) = (4, true)
            accounts["$SYS"] = Account(.system)
            accounts["$SYS"]?.exports = [export]
            accounts["PING"] = Account(.tenant("PING"))
            for name in ["A", "PING"] {
                accounts[name]?.imports = [
                    Import(
                        .service,
                        ByteString("$SYS.REQ.ACCOUNT.\(name).*"),
                        from: .system,
                        as: "$SYS.REQ.MINE.*"
                    )
                ]
            }
        }
        let client = harness.tenant("A")
        _ = harness.tenant("C", subscribing: "secret")
        let replies = ask(harness, client, "MINE.SUBSZ", #"{"account":"C","subscriptions":true}"#)
        #expect(
            replies.count == 3 && replies.joined().contains("_INBOX.x")
                && !replies.joined().contains("secret")
        )
        #expect(ask(harness, harness.tenant("PING"), "MINE.STATZ") == [])
    }

    @Test func `a flood of reports is refused, and does not delay the system account`() {
        let harness = Self.cluster(nodes: 1)
        let (client, system) = (harness.tenant("A"), harness.tenant("$SYS"))
        let flood = Array(
            repeating: "PUB $SYS.REQ.ACCOUNT.PING.CONNZ _INBOX.x 0\r\n\r\n",
            count: 400
        )
        harness.send(client, Array(flood.joined().utf8))
        #expect(ask(harness, system, "SERVER.PING.IDZ").count == 1)
        #expect(client.deliveries.count == 400)
        #expect(client.replies.count { $0.contains(#""code":429"#) } > 200)
    }

    @Test func `the host answers the requests that need it, of which few may wait`() throws {
        let harness = Self.cluster(nodes: 1)
        let (system, core) = (harness.tenant("$SYS"), try #require(harness.machines[0].core))
        #expect(ask(harness, system, "ACCOUNT.A.JSZ", #"{"account":"B","consumer":true}"#) == [])
        let query = try #require(core.takeHostQueries().first)
        #expect(query.kind == .accountJsz)
        #expect(query.parameters.map { "\($0.name)=\($0.value)" } == ["consumers=true", "acc=A"])
        core.answer(query.token, with: .data(Array("{}".utf8)), at: harness.time(0))
        #expect(harness.say(system, "PING").contains(#""data":{}"#))
        let many = Array(repeating: "PUB $SYS.REQ.SERVER.PING _INBOX.x 0\r\n", count: 33)
        #expect(harness.say(system, many.joined(separator: "\r\n")).contains(#""code":429"#))
        #expect(core.takeHostQueries().count == 32)
    }

    @Test func `the system account moves a client, closes it, and moves the meta leader`() {
        let harness = Self.cluster()
        let (system, client) = (harness.tenant("$SYS"), harness.tenant("A", at: 1))
        harness.say(client, "CONNECT {\"protocol\":1}\r\nPING")
        let (prefix, body) = (
            "SERVER.\(id(of: 1, harness))", #"{"cid":\#(client.connection.rawValue)}"#
        )
        #expect(
            ask(harness, system, prefix + ".KICK", #"{"cid":9999}"#).joined().contains(
                #""code":404"#
            )
        )
        _ = ask(harness, system, prefix + ".LDM", body)
        #expect(client.notices.last?.contains(#""ldm":true"#) == true && !client.isClosed)
        #expect(ask(harness, system, prefix + ".KICK", body).count == 1)
        #expect(client.isClosed)

        func leader() -> Int? {
            harness.machines.firstIndex { $0.core?.reports.jetStreamSummary().isMetaLeader == true }
        }
        let (before, stepDown) = (leader(), "$JS.API.META.LEADER.STEPDOWN")
        #expect(!harness.tenantRequest(harness.tenant("A"), stepDown).contains("success"))
        #expect(
            harness.tenantRequest(system, stepDown, #"{"placement":{"tags":["x"]}}"#).contains(
                "10005"
            )
        )
        let (other, own) = (
            #"{"placement":{"cluster":"x"}}"#, #"{"placement":{"cluster":"lab"}}"#
        )
        #expect(harness.tenantRequest(system, stepDown, other).contains("10005"))
        #expect(harness.tenantRequest(system, stepDown, own).contains(#""success":true"#))
        harness.run(for: .seconds(2))
        #expect(leader() != nil && leader() != before)
        #expect(harness.tenantRequest(system, "$JS.API.SERVER.REMOVE").contains(#""error""#))
    }

    @Test func `only the system account removes a node`() {
        let harness = Self.cluster(nodes: 4)
        let system = harness.tenant("$SYS")
        func remove(_ name: String, as client: TestClient) -> String {
            harness.tenantRequest(client, "$JS.API.SERVER.REMOVE", #"{"peer":"\#(name)"}"#)
        }
        #expect(remove("n4", as: harness.tenant("A")).number(of: "err_code") == 10_003)
        #expect(remove("n9", as: system).number(of: "err_code") == 10_044)
        #expect(remove("n4", as: system).contains(#""success":true"#))
        #expect(remove("n4", as: system).contains(#""error""#))
    }

    @Test func `a client learns after its first PONG that it is in the system account`() {
        let harness = Self.cluster(nodes: 1)
        for user in ["$SYS", "A"] {
            let client = harness.connect(to: 0)
            harness.say(client, #"CONNECT {"protocol":1,"user":"\#(user)","pass":"pw"}"#)
            harness.say(client, "PING")
            let isTold = client.notices.contains { $0.contains(#""acc_is_sys":true"#) }
            #expect(isTold == (user == "$SYS"))
        }
    }

    @Test func `events reach the system account from every node, and no other account`() {
        let harness = Self.cluster()
        let (system, spy) = (
            harness.tenant("$SYS", subscribing: "$SYS.>"), harness.tenant("B", subscribing: ">")
        )
        let client = harness.tenant("A", at: 1)
        harness.run(for: .seconds(1))
        harness.disconnect(client)
        harness.say(harness.connect(to: 1), "CONNECT {}")
        harness.run(for: .seconds(1))
        #expect(harness.machines[1].core?.takeHostQueries().map(\.kind) == [.statsz])
        let server = "SERVER.\(id(of: 1, harness))"
        harness.handle(1, .lameDuck)
        harness.run(for: .seconds(2))
        let events = [
            "ACCOUNT.A.CONNECT", "ACCOUNT.A.DISCONNECT", "ACCOUNT.A.SERVER.CONNS",
            "SERVER.ACCOUNT.A.CONNS",
        ]
        for event in events
            + ["CLIENT.AUTH.ERR", "LAMEDUCK", "SHUTDOWN"].map({ "\(server).\($0)" })
        {
            #expect(system.receivedSubjects.contains("$SYS." + event), "\(event)")
        }
        #expect(
            system.replies.contains {
                $0.contains(#""acc":"A","user":"A""#) && $0.contains("Client Closed")
            }
        )
        #expect(spy.deliveries == [])
    }

    @Test func `pages and metrics keep the accounts apart`() throws {
        let harness = Self.cluster(nodes: 1)
        let (first, second) = (
            harness.tenant("A", subscribing: "a"), harness.tenant("B", subscribing: "b")
        )
        for client in [first, second] {
            harness.tenantStream(client, "orders", #""subjects":["o"]"#)
        }
        harness.say(first, "PUB a 3\r\nabc")
        harness.disconnect(first)
        harness.run(for: .seconds(1))
        let core = try #require(harness.machines[0].core)
        let all = try MonitoringQuery([("subs", "1")])
        #expect(text(core.reports.subszJSON(all)).contains(#""account":"B","subject":"b""#))
        #expect(
            text(core.reports.subszJSON(try MonitoringQuery([("subs", "1"), ("acc", "A")])))
                .contains(
                    #""total":0"#
                )
        )
        #expect(
            text(
                core.reports.connzJSON(
                    try MonitoringQuery([("acc", "B"), ("filter_subject", "a")])
                )
            )
            .contains(#""total":0"#)
        )
        #expect(!text(core.reports.accstatzJSON(all)).contains(#""acc":"A""#))
        #expect(
            text(core.reports.accstatzJSON(try MonitoringQuery([("acc", "A")]))).contains(
                #""received":{"msgs":2,"#
            )
        )
        #expect(core.reports.accountzJSON(try MonitoringQuery([("acc", "Q")])) == nil)
        #expect(
            core.reports.jetStreamSummary().accounts.map { "\($0.account)=\($0.topics.count)" } == [
                "$G=0", "A=1", "B=1", "C=0",
            ]
        )
        let series = core.metrics().map {
            "\($0.name)\($0.suffix){\($0.labels.map { "\($0)=\($1)" }.joined(separator: ","))}"
        }
        #expect(Set(series).count == series.count)
        #expect(series.contains("wiber_stream_bytes{account=A,topic=orders}"))
        #expect(series.contains("wiber_stream_disk_bytes{account=A,topic=orders}"))
        #expect(series.contains("wiber_account_clients{account=B}"))
    }
}
