import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@Suite("Routing to and from leaf nodes")
struct LeafRoutingTests {
    @Test func `a leaf learns of the first and the last subscriber, and of each worker`() {
        let lab = LeafLab(nodes: 3).started()
        let (one, other) = (lab.client(at: 0, "SUB early 9"), lab.client(at: 2))
        let leaf = lab.leaf("edge", at: 1)
        #expect(leaf.replies.count { $0 == "LS+ early" } == 1)
        #expect(
            lab.send("SUB a 1\r\nSUB a q 2\r\nSUB _W_.a 3", from: one, to: leaf) == [
                ["LS+ a", "LS+ a q 1"]
            ]
        )
        #expect(lab.send("SUB a 1\r\nSUB a q 2", from: other, to: leaf) == [["LS+ a q 2"]])
        #expect(lab.send("UNSUB 1\r\nUNSUB 2", from: one, to: leaf) == [["LS+ a q 1"]])
        #expect(lab.send("UNSUB 1\r\nUNSUB 2", from: other, to: leaf) == [["LS- a", "LS- a q"]])
    }

    @Test(arguments: [0, 1])
    func `neither interest nor messages return to their cluster`(node: Int) {
        let lab = LeafLab(nodes: 3).started()
        let (first, second) = (
            lab.leaf("a", #","cluster":"x""#), lab.leaf("b", at: node, #","cluster":"x""#)
        )
        let other = lab.leaf("c", at: node)
        #expect(
            lab.send("LS+ s\r\nLS+ s q 2", from: second, to: first, other) == [
                [], ["LS+ s", "LS+ s q 2"],
            ]
        )
        lab.send("LS+ s\r\nLS+ *", from: other)
        #expect(
            lab.send("LMSG s | q 1\r\nm", from: first, to: first, second, other) == [
                [], [], ["LMSG s 1", "m"],
            ]
        )
        #expect(
            lab.send("LMSG s + r q 1\r\nm", from: other, to: second, other) == [
                ["LMSG s + r q 1", "m"], [],
            ]
        )
        lab.harness.disconnect(second)
        #expect(lab.send("PING", from: first, to: other)[0].sorted() == ["LS- s", "LS- s q"])
    }

    @Test(arguments: [
        ("PUBID mail a x", "Nats-Msg-Id: a"),
        ("PUBAT mail 2026-01-01T00:00:00Z x", "Wiber-Event-Time: 2026-01-01T00:00:00"),
    ])
    func `a text publish crosses a link with its fields`(line: String, header: String) {
        let lab = LeafLab().started()
        let leaf = lab.leaf("edge")
        lab.send("LS+ mail", from: leaf)
        let got = lab.send(line, from: lab.harness.connect(to: 0), to: leaf)[0]
        #expect(got.joined().contains(header), "\(got)")
    }

    @Test func `a text publish of the largest size crosses a link without its ID`() {
        let lab = LeafLab { $0.limits.clients.payloadBytes = 1_024 }.started()
        let leaf = lab.leaf("edge")
        lab.send("LS+ mail", from: leaf)
        let line = "PUBID mail a " + String(repeating: "x", count: 1_024)
        let got = lab.send(line, from: lab.harness.connect(to: 0), to: leaf)[0]
        #expect(got.contains("LMSG mail 1024"), "\(got)")
    }

    @Test func `a refused message from a link is logged if it has no reply subject`() {
        let lab = LeafLab().started()
        lab.harness.addQueue()
        let leaf = lab.leaf("edge")
        let headers = "NATS/1.0\r\nNats-Msg-Id: @z\r\n\r\n"
        let sizes = "\(headers.utf8.count) \(headers.utf8.count)"
        lab.send("HMSG mail \(sizes)\r\n\(headers)", from: leaf)
        lab.harness.run(for: .seconds(1))
        #expect(lab.hasLogged("captured message not stored"))
    }

    @Test func `isolated leaves learn only of the hub's own interest`() {
        let lab = LeafLab { $0.leaves?.isolatesLeaves = true }.started()
        let (first, second) = (lab.leaf("a"), lab.leaf("b"))
        #expect(lab.send("LS+ s", from: first, to: second) == [[]])
        #expect(lab.send("SUB s 1", from: lab.client(), to: second) == [["LS+ s"]])
    }

    @Test func `leaves share a queue group by weight, unless the cluster has a worker`() {
        let lab = LeafLab(nodes: 3).started()
        let (small, large, client) = (lab.leaf("a"), lab.leaf("b", at: 1), lab.client())
        lab.send("LS+ s q 1", from: small)
        lab.send("LS+ s q 5\r\nLS+ s q 9", from: large)
        let burst = Array(repeating: "PUB s 0\r\n", count: 400).joined(separator: "\r\n")
        let counts = lab.send(burst, from: client, to: small, large).map(\.count)
        #expect(counts[0] + counts[1] == 400 && 15...70 ~= counts[0], "\(counts)")
        let worker = lab.client(at: 2, "SUB s q 1")
        #expect(
            lab.send(burst, from: client, to: small, large, worker).map(\.count) == [0, 0, 400]
        )
        // The leaf has chosen another worker for a message that does not name the group.
        #expect(
            lab.send("LMSG s 0\r\n\r\nLMSG s r 0\r\n\r\nLMSG s | q 0\r\n", from: small, to: worker)
                == [["MSG s 1 0"]]
        )
    }

    @Test func `a leaf stores and consumes, and learns the ack subject before the delivery`() throws
    {
        let lab = LeafLab(nodes: 3) { $0.jetStream.domain = "hub" }.started()
        let leaf = lab.leaf("edge", at: 2, #","jetstream":true,"domain":"edge""#)
        #expect(
            leaf.replies.contains("LS+ $JS.hub.API.>") && !leaf.replies.contains("LS+ $JS.API.>")
        )
        func request(_ subject: String, _ body: String = "") -> [String] {
            lab.send("LMSG \(subject) r \(body.utf8.count)\r\n\(body)", from: leaf, to: leaf)[0]
        }
        lab.send("LS+ r", from: leaf)
        #expect(request("$JS.API.INFO").isEmpty)
        _ = request(
            "$JS.hub.API.STREAM.CREATE.S",
            #"{"name":"S","subjects":["s","$KV.b.>"],"num_replicas":3}"#
        )
        lab.harness.run(for: .seconds(2))
        #expect(leaf.replies.contains("LS+ s") && !leaf.replies.contains("LS+ $KV.b.>"))
        #expect(request("s").last?.contains(#""seq":1"#) == true)
        #expect(request("$KV.b.k").isEmpty)
        #expect(request("$JS.hub.API.$KV.b.k").last?.contains(#""seq":2"#) == true)
        _ = request(
            "$JS.hub.API.CONSUMER.CREATE.S.C",
            #"{"stream_name":"S","config":{"name":"C","ack_policy":"explicit"}}"#
        )
        let delivery = request("$JS.hub.API.CONSUMER.MSG.NEXT.S.C", "1")
        #expect(delivery.first == "LS+ $JS.ACK.S.C.>")
        let reply = try #require(delivery.last?.split(separator: " ").dropFirst(2).first)
        #expect(reply.hasSuffix("@s"))
        #expect(request(String(reply.dropLast(2))) == ["LMSG r 0"])
        #expect(request("$JS.ACK.S.other.1.1.1.1.0").isEmpty)
    }

    @Test func `the ack of a leaf's consumer goes to the leaf, and gets no status from this node`()
    {
        let lab = LeafLab().started()
        let (leaf, client) = (lab.leaf("edge"), lab.client("SUB d 1\r\nSUB r 2"))
        let ack = "$JS.ACK.S.C.1.1.1.1.0"
        #expect(
            lab.send("LS+ $JS.ACK.S.C.>\r\nLMSG d \(ack)@s 0\r\n", from: leaf, to: client) == [
                ["MSG s 1 \(ack) 0"]
            ]
        )
        #expect(
            lab.send("PUB \(ack) r 0\r\n", from: client, to: leaf, client) == [
                ["LMSG \(ack) r 0"], [],
            ]
        )
    }

    @Test func `a leaf cannot direct a response to a request of a node`() {
        let lab = LeafLab().started()
        let client = lab.client(at: 0, "SUB a 1")
        let lines = "LMSG a _R_.1.7 0\r\n\r\nLMSG a _R_.x.1.7 0\r\n\r\nLMSG a _R_.x.7 0\r\n"
        let received = lab.send(lines, from: lab.leaf("edge"), to: client)
        #expect(received == [["MSG a 1 _R_.x.7 0"]])
    }

    @Test func `the hub enforces the permissions that it sends`() {
        let lab = LeafLab().started()
        lab.harness.restrict(
            Permissions(
                publish: .allowing(["up.>", "$LEAF.CONNECT"], denying: "up.x"),
                subscribe: .allowing(["down.>"], denying: "down.x")
            )
        )
        let root = lab.harness.logIn("root")
        lab.send("SUB up.* 1\r\nSUB else 2", from: root)
        #expect(lab.leaf("edge", #","user":"bob","pass":"wrong""#).isClosed)
        let leaf = lab.leaf("edge", #","user":"bob","pass":"pw""#)
        #expect(
            leaf.notices.last?.contains(
                #""export":{"allow":["up.>","$LEAF.CONNECT"],"deny":["up.x"]}"#
            ) == true
        )
        #expect(leaf.replies.filter { $0.hasPrefix("LS+") && !$0.contains("$LDS") } == ["LS+ up.*"])
        let forbidden = ["up.x", "else", "up.a _W_.r"].map { "LMSG \($0) 0\r\n\r\n" }.joined()
        #expect(
            lab.send(forbidden + "LS+ >\r\nLMSG up.a 0\r\n", from: leaf, to: root) == [
                ["MSG up.a 1 0"]
            ]
        )
        let lines = "PUB down.x 0\r\n\r\nPUB other 0\r\n\r\nPUB down.a 0\r\n"
        #expect(lab.send(lines, from: root, to: leaf) == [["LMSG down.a 0"]])
        // An error would make the leaf close the connection.
        #expect(
            lab.send(
                "HMSG up.a 32 32\r\nNATS/1.0\r\nNats-Trace-Dest: t\r\n\r\n",
                from: leaf,
                to: leaf
            ) == [[]]
        )
        lab.harness.restrict(Permissions())
        #expect(lab.harness.run { leaf.isClosed })
    }

    @Test func `a message of an MQTT client crosses with QoS 0`() {
        let lab = LeafLab().started()
        let (leaf, client) = (lab.leaf("edge"), lab.client("SUB s 1"))
        lab.send("LS+ t", from: leaf)
        lab.harness.say(client, "HPUB t 26 26\r\nNATS/1.0\r\nNmqtt-Pub: 2\r\n\r\n")
        #expect(leaf.replies.filter { $0.hasPrefix("Nmqtt-Pub") } == ["Nmqtt-Pub: 0"])
    }

    @Test func `a leaf cannot set the header that identifies a requester`() {
        let lab = LeafLab().started()
        let (leaf, client) = (lab.leaf("edge"), lab.client("SUB s 1"))
        let message = "HMSG s 34 34\r\nNATS/1.0\r\nnats-request-info: x\r\n\r\n"
        #expect(lab.send(message, from: leaf, to: client) == [["MSG s 1 0"]])
    }

    @Test func `much interest is announced once, in several turns, although it changes meanwhile`()
    {
        let lab = LeafLab { $0.limits.turnWork = 64 << 10 }.started()
        let source = lab.leaf("a")
        lab.send((0..<2_000).map { "LS+ s.\($0)" }.joined(separator: "\r\n"), from: source)
        #expect(lab.metric("subscriptions") == 2_000)
        lab.harness.machines[0].largestTurnOutput = 0
        let leaf = lab.harness.connect(to: 0, port: .leaf)
        lab.harness.receive(0, leaf.connection, Array("CONNECT {}\r\n".utf8))
        let turns = lab.harness.turns
        #expect(lab.harness.run { lab.harness.turns == turns + 3 })
        lab.harness.receive(
            0,
            source.connection,
            Array("LS- s.1999\r\nLS- s.0\r\nLS+ new\r\n".utf8)
        )
        lab.harness.run(for: .seconds(1))
        let lines = leaf.replies.filter { $0.contains(" s.") || $0.hasSuffix(" new") }
        #expect(lines.count == 2_001 && Set(lines).count == 2_001 && !lines.contains("LS+ s.1999"))
        #expect(lab.harness.machines[0].largestTurnOutput < 4 << 10)
    }

    @Test func `a leaf that stops reading is disconnected`() {
        let lab = LeafLab { $0.limits.clients.pendingBytes = 1 << 10 }.started()
        let (leaf, client) = (lab.leaf("edge"), lab.client())
        lab.send("LS+ s", from: leaf)
        lab.harness.handle(0, .writable(leaf.connection, false))
        lab.send("PUB s 2000\r\n" + String(repeating: "x", count: 2_000), from: client)
        #expect(leaf.isClosed && lab.hasLogged("Slow Consumer") && lab.metric("connections") == 0)
    }
}
