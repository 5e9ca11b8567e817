import Testing
import WiberBase
import WiberShardContext

@Suite("Creating, changing, listing and deleting streams")
struct StreamLifecycleTests {
    @Test func `every node sees a stream as soon as another has created or deleted it`() {
        let harness = NodeHarness.stream(nodes: 3)
        for node in 0..<3 {
            let (name, other) = ("T\(node)", (node + 1) % 3)
            let config = #"{"name":"\#(name)"}"#
            #expect(harness.streams("CREATE.\(name)", config, at: node).contains("did_create"))
            #expect(harness.streams("CREATE.\(name)", config, at: other).contains("did_create"))
            #expect(harness.streams("NAMES", at: other).contains(#"["S","\#(name)"]"#))
            #expect(harness.streams("INFO.\(name)", at: other).number(of: "first_seq") == 0)
            #expect(harness.streams("DELETE.\(name)", at: other).contains(#""success":true"#))
            #expect(harness.streams("DELETE.\(name)", at: node).number(of: "err_code") == 10_059)
        }
    }

    @Test func `a new stream names its sole replica as the leader, except on a single node`() {
        let cluster = NodeHarness.stream(nodes: 3)
        for node in 0..<3 {
            let created = cluster.streams("CREATE.T\(node)", #"{"name":"T\#(node)"}"#, at: node)
            #expect(created.contains(#""leader":"n"#), "\(created)")
            #expect(!created.contains(#""replicas":["#), "\(created)")
        }
        let single = NodeHarness.stream()
        #expect(!single.streams("CREATE.T", #"{"name":"T"}"#).contains(#""cluster""#))
        #expect(single.streams("INFO.T").contains(#""cluster":{"leader":"n1"}"#))
    }

    @Test func `a new stream with several replicas names its leader and its group`() {
        let harness = NodeHarness.stream(nodes: 4)
        for number in 0..<12 {
            let config = #"{"name":"T\#(number)","num_replicas":3}"#
            let created = harness.streams("CREATE.T\(number)", config, at: number % 4)
            #expect(created.contains(#""leader":"n"#), "\(created)")
            #expect(created.contains(#""raft_group":"T\#(number)""#), "\(created)")
        }
        #expect(harness.streams("INFO.T0").contains(#""leader_since":""#))
    }

    @Test func `a placement may name the own cluster, and no other`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, #""placement":{"cluster":"lab"}"#)
        let elsewhere = #""placement":{"cluster":"x"}"#
        #expect(harness.configure("UPDATE", elsewhere).number(of: "err_code") == 10_005)
        let refused = harness.streams("LEADER.STEPDOWN.S", "{\(elsewhere)}")
        #expect(refused.number(of: "err_code") == 10_005)
        // A balancer sends its requests without a pause.
        for _ in 0..<3 {
            let wanted = (try #require(harness.leader("S")) + 1) % 3
            let request = #"{"placement":{"cluster":"lab","preferred":"n\#(wanted + 1)"}}"#
            #expect(harness.streams("LEADER.STEPDOWN.S", request).contains(#""success":true"#))
            #expect(harness.leads("S", wanted))
        }
    }

    @Test func `an election is announced for the stream and its consumers`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        let client = harness.natsClient(0)
        harness.say(client, "SUB _INBOX.> 2\r\nSUB $JS.EVENT.ADVISORY.*.LEADER_ELECTED.> 3")
        let consumer = #"{"stream_name":"S","config":{"durable_name":"C"}}"#
        #expect(harness.call(client, "CONSUMER.CREATE.S.C", consumer).contains(#""raft_group""#))
        let wanted = (try #require(harness.leader("S")) + 1) % 3
        let request = #"{"placement":{"cluster":"lab","preferred":"n\#(wanted + 1)"}}"#
        // The second request finds the consumer on that node already.
        for _ in 0..<2 {
            let response = harness.call(client, "CONSUMER.LEADER.STEPDOWN.S.C", request)
            #expect(response.contains(#""success":true"#), "\(response)")
        }
        for kind in ["stream", "consumer"] {
            let heard = client.replies.filter { $0.contains("v1.\(kind)_leader_elected") }
            let advisory = try #require(heard.last)
            #expect(heard.count == 1 && advisory.contains(#""leader":"n\#(wanted + 1)""#))
            #expect(advisory.ranges(of: #""peer":"#).count == 2)
        }
    }

    @Test func `conflicts with the cluster have nats-server's codes`() {
        let harness = NodeHarness.stream()
        func code(_ subject: String, _ payload: String) -> UInt64? {
            harness.streams(subject, payload).number(of: "err_code")
        }
        #expect(code("CREATE.S", #"{"name":"S"}"#) == 10_058)
        #expect(code("CREATE.T", #"{"name":"T","subjects":["s.a"]}"#) == 10_065)
        #expect(code("CREATE.T", #"{"name":"T","num_replicas":3}"#) == 10_074)
        #expect(code("CREATE.T", #"{"name":"T","placement":{"tags":["ssd"]}}"#) == 10_005)
        #expect(code("UPDATE.T", #"{"name":"T"}"#) == 10_059)
        #expect(code("DELETE.S", #"{"a":1}"#) == 10_038)
        #expect(code("LEADER.STEPDOWN.S", "") == 10_010)
        #expect(code("PEER.REMOVE.S", #"{"peer":"n1"}"#) == 10_010)
    }

    @Test func `of concurrent creates with overlapping subjects one wins`() {
        let harness = NodeHarness.stream(nodes: 3)
        let before = harness.machines.map(\.outcomes.count)
        for node in 0..<3 {
            let payload = Array(#"{"name":"T\#(node)","subjects":["t"]}"#.utf8)
            harness.handle(
                node,
                .admin(1, .jetStream(subject: "STREAM.CREATE.T\(node)", payload: payload))
            )
        }
        #expect(
            harness.run { (0..<3).allSatisfy { harness.machines[$0].outcomes.count > before[$0] } }
        )
        let codes = harness.machines.map { machine -> UInt64 in
            guard case .message(let json) = machine.outcomes.last else { return 1 }
            return String(decoding: json, as: UTF8.self).number(of: "err_code") ?? 0
        }
        #expect(codes.sorted() == [0, 10_065, 10_065])
    }

    @Test func `a burst of creates is queued, and lists are sorted and paged`() {
        let harness = NodeHarness.stream()
        let before = harness.machines[0].outcomes.count
        for number in 100..<180 {
            let payload = Array(#"{"name":"T\#(number)"}"#.utf8)
            let command = AdminCommand.jetStream(
                subject: "STREAM.CREATE.T\(number)",
                payload: payload
            )
            harness.handle(0, .admin(UInt64(1_000 + number), command))
        }
        #expect(harness.run { harness.machines[0].outcomes.count == before + 80 })
        #expect(
            harness.streams("NAMES", #"{"offset":79}"#).hasSuffix(
                #""total":81,"offset":79,"limit":1024,"streams":["T178","T179"]}"#
            )
        )
        #expect(harness.streams("NAMES", #"{"offset":99}"#).hasSuffix(#""streams":null}"#))
        let list = harness.streams("LIST", #"{"subject":"*.a"}"#)
        #expect(list.number(of: "total") == 1 && list.contains(#"[{"config":{"name":"S""#))
    }

    @Test func `a topic from the configuration is a stream, and keeps its own settings`() {
        let harness = NodeHarness.news { $0.keepFrom = 2 }
        #expect(harness.publish(node: 0, "news", "hello") == 1)
        let info = harness.streams("INFO.news", at: 1)
        #expect(info.number(of: "messages") == 1 && info.contains(#""wiber.keep_from":"2""#))
        #expect(!info.contains("0001-01-01"))
        #expect(harness.streams("MSG.GET.news", #"{"seq":1}"#).contains(#""subject":"news""#))
        let updated = harness.streams("UPDATE.news", #"{"name":"news","max_msgs":5}"#, at: 2)
        #expect(updated.number(of: "max_msgs") == 5 && updated.number(of: "num_replicas") == 3)
        #expect(updated.contains(#""wiber.keep_from":"2""#))
    }

    @Test func `a stream gains replicas, changes its leader and replaces a peer`() throws {
        let harness = NodeHarness.stream(nodes: 4)
        harness.store(letters: "ab")
        #expect(harness.configure("UPDATE", #""num_replicas":5"#).number(of: "err_code") == 10_005)
        let updated = harness.configure("UPDATE", #""num_replicas":3,"max_msgs":9"#, at: 1)
        #expect(updated.number(of: "num_replicas") == 3 && updated.number(of: "max_msgs") == 9)
        #expect(harness.run { harness.replicas("S").count == 3 && harness.isSettled("S") })
        harness.run(for: .seconds(2))
        let leader = try #require(harness.leader("S"))
        #expect(harness.streams("INFO.S").ranges(of: #""current":true"#).count == 2)
        #expect(harness.streams("LEADER.STEPDOWN.S").contains(#""success":true"#))
        #expect(!harness.leads("S", leader))
        let spare = try #require((0..<4).first { !harness.replicas("S").contains($0) })
        #expect(harness.streams("LIST", at: spare).number(of: "messages") == 2)
        func remove(_ node: Int) -> String {
            harness.streams("PEER.REMOVE.S", #"{"peer":"n\#(node + 1)"}"#)
        }
        #expect(remove(spare).number(of: "err_code") == 10_040)
        #expect(remove(leader).contains(#""success":true"#))
        #expect(harness.run { harness.replicas("S") == (0..<4).filter { $0 != leader } })
    }

    @Test func `changes are announced as advisories`() {
        let harness = NodeHarness.stream()
        let client = harness.natsClient(0)
        harness.send(client, Array("SUB $JS.EVENT.ADVISORY.STREAM.*.T 2\r\n".utf8))
        harness.run(for: .milliseconds(50))
        for verb in ["CREATE", "CREATE", "UPDATE"] {
            _ = harness.streams("\(verb).T", #"{"name":"T"}"#)
        }
        _ = harness.streams("DELETE.T")
        #expect(harness.run { client.replies.last?.contains(#""action":"delete""#) == true })
        let subjects = client.messages.map { $0.split(separator: " ")[1].split(separator: ".")[4] }
        #expect(subjects == ["CREATED", "UPDATED", "DELETED"])
    }

    @Test func `a name that NATS allows survives a restart and a backup`() throws {
        let harness = NodeHarness.stream()
        let name = "größe:$1"
        #expect(harness.streams("CREATE.\(name)", #"{"name":"\#(name)"}"#).contains("did_create"))
        #expect(harness.publish(node: 0, name, "a") == 1)
        harness.kill(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
        #expect(harness.publish(node: 0, name, "b") == 2)
        let blocks = harness.backUp(name, at: 0)
        #expect(harness.streams("DELETE.\(name)").contains(#""success":true"#))
        #expect(harness.ask(node: 0, "PUB \(name) c").first?.hasPrefix("ERR NO_TOPIC") == true)
        try harness.restore(blocks, as: name, at: 0)
        #expect(harness.streams("INFO.\(name)").number(of: "messages") == 2)
    }

    @Test func `first_seq holds on every replica, after a restart and in a backup`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, #""first_seq":1000"#)
        let empty = harness.streams("INFO.S")
        #expect(empty.number(of: "first_seq") == 1_000 && empty.number(of: "last_seq") == 999)
        for expected: UInt64 in [1_000, 1_001] {
            for node in 0..<3 { harness.cutPower(node) }
            for node in 0..<3 { harness.start(node) }
            #expect(harness.run { harness.isSettled("S") })
            #expect(harness.publish(node: 1, "s.a", "x") == expected)
        }
        #expect(harness.sequences(2, of: "S") == [1_000, 1_001])
        let blocks = harness.backUp("S", at: 0)
        #expect(harness.streams("DELETE.S").contains(#""success":true"#))
        try harness.restore(blocks, as: "S", at: 0)
        #expect(harness.publish(node: 1, "S", "x") == 1_002)
        #expect(harness.streams("INFO.S").number(of: "first_seq") == 1_000)
    }
}
