import Testing
import WiberAuth
import WiberBase
import WiberFrontend
import WiberNode
import WiberShardContext

@testable import WiberMonitoring

@Suite("The connections of leaf nodes and hubs")
struct LeafConnectionTests {
    // MARK: Accepting

    @Test
    func `CVE-2026-29785, CVE-2026-33218: an operation out of order closes only its connection`() {
        let lab = LeafLab().started()
        let client = lab.client("SUB > 1")
        let early = [
            "LS+ a", "LS- a", "LMSG a 0\r\n", "INFO {}", "CONNECT {", #"CONNECT {"name":1}"#,
            "PUB a 0",
        ]
        for line in early {
            let leaf = lab.harness.connect(to: 0, port: .leaf)
            #expect(lab.send(line, from: leaf, to: client) == [[]] && leaf.isClosed, "\(line)")
        }
        for line in [
            "CONNECT {}", "INFO [", "LS+ a q", "LMSG a x y 0\r\n", "HMSG a 2 1\r\nx",
            "LMSG a 99999999",
        ] {
            let leaf = lab.leaf("edge")
            #expect(lab.send(line, from: leaf, to: client) == [[]] && leaf.isClosed, "\(line)")
        }
        let leaf = lab.leaf("edge")
        let lines =
            #"INFO {"connect_info":true,"compression":"s2_fast"}"#
            + "\r\nLS- a\r\n+OK\r\nPONG\r\nPING"
        #expect(lab.send(lines, from: leaf, to: leaf) == [["PONG"]])
    }

    @Test(arguments: [
        (#","lang":"go""#, "attempted to connect to leaf node port"),
        (#","cluster":"lab""#, "same cluster name"), (#","cluster":"a b""#, "spaces"),
    ])
    func `a conflict is refused in the words of nats-server`(fields: String, error: String) {
        let leaf = LeafLab(nodes: 2).started().leaf("edge", fields)
        #expect(leaf.isClosed && leaf.replies.last?.contains(error) == true)
    }

    @Test func `a server's new connection replaces its stale one`() {
        let lab = LeafLab().started()
        let (old, other, new) = (lab.leaf("edge"), lab.leaf("other"), lab.leaf("edge"))
        #expect([old, other, new].map(\.isClosed) == [true, false, false])
    }

    @Test func `silent connections end, before and after the handshake`() {
        let lab = LeafLab().started()
        let (mute, leaf) = (lab.harness.connect(to: 0, port: .leaf), lab.leaf("edge"))
        #expect(lab.harness.run(within: .seconds(20)) { mute.isClosed } && !leaf.isClosed)
        #expect(lab.harness.run(within: .seconds(70)) { leaf.isClosed })
        #expect(leaf.replies.last == "-ERR 'Stale Connection'")
    }

    @Test func `a loop is detected on any node`() throws {
        let lab = LeafLab(nodes: 3).started()
        let (first, second) = (lab.leaf("a"), lab.leaf("b", at: 1))
        let own = try #require(first.replies.first { $0.hasPrefix("LS+ $LDS.") })
        #expect(lab.send(own, from: second, to: second)[0].last?.contains("Loop detected") == true)
        #expect(second.isClosed && !first.isClosed && lab.metric("loops_total", at: 1) == 1)
    }

    @Test
    func `a leaf joins the port's account, and cannot extend JetStream through the system account`()
    {
        let lab = LeafLab {
            $0.leaves?.account = .system
            $0.jetStream.domain = "hub"
        }.started()
        #expect(lab.leaf("a", #","domain":"hub""#).isClosed && lab.hasLogged("its own domain"))
        let leaf = lab.leaf("b", #","domain":"edge""#)
        lab.harness.handle(0, .accessReloaded(AccessPolicy()))
        let reply = lab.send(
            "LS+ r\r\nLMSG $SYS.REQ.SERVER.PING.LEAFZ r 0\r\n",
            from: leaf,
            to: leaf
        )
        #expect(reply[0].last?.contains(#""name":"b","is_spoke":false,"account":"$SYS""#) == true)
    }

    @Test func `leaves are listed apart from clients`() throws {
        let lab = LeafLab().started()
        lab.send("LS+ s", from: lab.leaf("edge"))
        let core = try #require(lab.harness.machines[0].core)
        func page(_ json: [UInt8]) -> String { String(decoding: json, as: UTF8.self) }
        let (all, other) = (
            try MonitoringQuery([("subs", "1")]), try MonitoringQuery([("acc", "B")])
        )
        #expect(page(core.reports.leafzJSON(all)).contains(#""subscriptions_list":["s"]"#))
        #expect(page(core.reports.leafzJSON(other)).contains(#""leafnodes":0"#))
        #expect(page(core.reports.connzJSON(all)).contains(#""total":0"#))
        #expect(page(core.reports.accstatzJSON(all)).contains(#""conns":0,"leafnodes":1"#))
    }

    // MARK: Dialing

    @Test func `a leaf applies the hub's permissions and its own`() throws {
        var remote = LeafLab.remote
        (remote.deniedExports, remote.deniedImports) = (["up.local"], ["down.local"])
        let lab = LeafLab { $0.leaves?.remotes = [remote] }
        lab.hubAnswer =
            #","import":{"allow":["down.>"]},"export":{"deny":["up.x"]},"max_payload":4"#
        let hub = try #require(lab.started().hubs.first)
        let client = lab.client()
        #expect(hub.replies[0].contains(#""deny_pub":["down.local"]"#))
        #expect(
            lab.send("SUB down.* 1\r\nSUB down.local 2\r\nSUB a 3", from: client, to: hub) == [
                ["LS+ down.*"]
            ]
        )
        let lines = "PUB up.x 0\r\n\r\nPUB up.local 0\r\n\r\nPUB up.a 5\r\nlarge\r\nPUB up.a 0\r\n"
        #expect(lab.send(lines, from: client, to: hub) == [["LMSG up.a 0"]])
        let incoming = "LMSG down.local 0\r\n\r\nLMSG a 0\r\n\r\nLMSG down.a 0\r\n"
        #expect(lab.send(incoming, from: hub, to: client) == [["MSG down.a 1 0"]])
    }

    @Test func `a leaf tries the addresses that it has learned, and waits longer after a loop`()
        throws
    {
        let lab = LeafLab { $0.leaves?.remotes = [LeafLab.remote] }
        lab.hubAnswer = #","leafnode_urls":["hub:1","other:2"]"#
        let hub = try #require(lab.started().hubs.first)
        lab.hubInfo = nil
        let start = lab.harness.now
        lab.send("-ERR 'Loop detected for leafnode'", from: hub)
        #expect(lab.harness.run(within: .seconds(40)) { lab.dials.count == 3 })
        #expect(lab.dials[1].at.since(start) >= .seconds(30))
        #expect(Set(lab.dials.dropFirst().map(\.host)) == ["hub", "other"])
        lab.hubInfo = #"{"server_name":"hub","client_id":1}"#
        #expect(lab.harness.run { lab.hasLogged("not a leaf node port") })
        #expect(lab.metric("hubs_disconnected") == 1)
    }

    @Test func `a cluster uses one of its connections, and another after a failure`() throws {
        let lab = LeafLab(nodes: 3) { $0.leaves?.remotes = [LeafLab.remote] }.started()
        let clients = (0..<3).map { lab.client(at: $0, "SUB down 1") }
        func active() -> [TestClient] {
            lab.hubs.filter { !$0.isClosed && $0.replies.contains("LS+ down") }
        }
        func check(on nodes: [Int]) throws {
            try #require(active().count == 1)
            let hub = active()[0]
            for node in nodes {
                #expect(
                    lab.send("PUB up.a 0\r\n", from: clients[node], to: hub) == [["LMSG up.a 0"]]
                )
                #expect(
                    lab.send("LMSG down 0\r\n", from: hub, to: clients[node]) == [["MSG down 1 0"]]
                )
            }
            #expect(
                lab.hubs.allSatisfy {
                    $0.isClosed || $0 === hub || !$0.replies.contains("LMSG up.a 0")
                }
            )
        }
        #expect(
            lab.hubs.count == 3
                && lab.hubs.allSatisfy { $0.replies[0].contains(#""cluster":"lab""#) }
        )
        try check(on: [0, 1, 2])

        lab.harness.disconnect(active()[0])
        lab.harness.run(for: .seconds(2))
        try check(on: [0, 1, 2])

        // Each side of a partition reaches the hub, and one gives way afterwards.
        lab.harness.isolate(active()[0].node)
        #expect(lab.harness.run { active().count == 2 })
        lab.harness.heal()
        lab.harness.run(for: .seconds(5))
        try check(on: [0, 1, 2])

        let lost = active()[0].node
        lab.harness.kill(lost)
        lab.harness.run(for: .seconds(2))
        try check(on: [0, 1, 2].filter { $0 != lost })
    }

    @Test func `a hub lists the leaf node ports of its running nodes`() {
        let lab = LeafLab(nodes: 3).started()
        let leaf = lab.leaf("edge", at: 1)
        #expect(leaf.notices.last?.contains(#"["n2:7422","n1:7422","n3:7422"]"#) == true)
        lab.harness.kill(0)
        #expect(lab.harness.run { leaf.notices.last?.contains(#"["n2:7422","n3:7422"]"#) == true })
    }
}
