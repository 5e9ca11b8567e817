import TestDisk
import Testing
import WiberBase
import WiberShardContext
import WiberTopic

@testable import WiberNode

@Suite("Direct get")
struct DirectGetTests {
    private static let direct = #""allow_direct":true"#
    private static let bucket = direct + #","max_msgs_per_subject":1"#
    private static let missing = "404 Message Not Found"
    private static let past = #""2020-01-01T00:00:00Z""#
    private static let future = #""2040-01-01T00:00:00Z""#

    /// The replies of nats-server 2.15 for the subjects a, b, a, c, b and d.
    private static let cases: [(payload: String, replies: String)] = [
        (#"{"seq":2,"other":1}"#, "s2=x"), (#"{"seq":7}"#, missing),
        (#"{"seq":18446744073709551615}"#, missing),
        (#"{"last_by_subj":"s.a"}"#, "s3=x"), (#"{"last_by_subj":"s.*"}"#, "s6=x"),
        (#"{"last_by_subj":"s.."}"#, missing), (#"{"next_by_subj":"s.b"}"#, "s2=x"),
        (#"{"next_by_subj":"s.b","seq":3}"#, "s5=x"), (#"{"start_time":\#(past)}"#, "s1=x"),
        (#"{"start_time":\#(past),"next_by_subj":"s.c"}"#, "s4=x"),
        (#"{"start_time":\#(future)}"#, missing),
        (#"{"seq":2,"batch":2}"#, "s2=x p4 l0, s3=x p3 l2, 204 EOB p3 l3"),
        (#"{"seq":6,"batch":9}"#, "s6=x p0 l0, 204 EOB p0 l6"),
        (#"{"seq":9,"batch":2}"#, missing), (#"{"seq":1,"batch":-1}"#, "204 EOB p6 l0"),
        (#"{"next_by_subj":"s.b","batch":5}"#, "s2=x p1 l0, s5=x p0 l2, 204 EOB p0 l5"),
        (#"{"next_by_subj":"s.*","seq":5,"batch":1}"#, "s5=x p1 l0, 204 EOB p1 l5"),
        (#"{"next_by_subj":"s.x","batch":5}"#, missing),
        (#"{"seq":1,"batch":5,"max_bytes":1}"#, "s1=x p5 l0, 204 EOB p5 l1"),
        (
            #"{"multi_last":["s.a","s.a","s.*"],"batch":2}"#,
            "s3=x p3 l0, s4=x p2 l3, 204 EOB p2 l4 u6"
        ),
        (
            #"{"multi_last":["s.a","s.b"],"up_to_seq":2}"#,
            "s1=x p1 l0, s2=x p0 l1, 204 EOB p0 l2 u2"
        ),
        (#"{"multi_last":["s.*"],"seq":5}"#, "s5=x p1 l0, s6=x p0 l5, 204 EOB p0 l6 u6"),
        (#"{"multi_last":["s.*"],"seq":9}"#, "204 EOB p0 l0 u6"),
        (#"{"multi_last":["s.a"],"up_to_time":\#(future)}"#, "s3=x p0 l0, 204 EOB p0 l3 u6"),
        (#"{"multi_last":["s.a"],"up_to_time":\#(past)}"#, "404 No Results"),
        (#"{"multi_last":["s.a"],"up_to_seq":18446744073709551615}"#, "404 No Results"),
        (#"{"multi_last":["s.x"]}"#, "404 No Results"),
        ("", "408 Empty Request"), ("{}", "408 Empty Request"),
        (#"{"batch":2}"#, "408 Empty Request"),
        ("x", "408 Malformed Request"), (#"{"seq":-1}"#, "408 Malformed Request"),
        (#"{"seq":1,"last_by_subj":"s.a"}"#, "408 Bad Request"),
        (#"{"seq":1,"start_time":\#(past)}"#, "408 Bad Request"),
        (#"{"last_by_subj":"s.a","batch":2}"#, "408 Bad Request"),
        (#"{"multi_last":["s.a"],"next_by_subj":"s.b"}"#, "408 Bad Request"),
    ]

    private func gauge(_ name: String, _ harness: NodeHarness, _ node: Int) -> UInt64 {
        harness.machines[node].core?.metric("wiber_\(name)") ?? 0
    }

    @Test(arguments: [1, 3])
    func `every node gives the replies of nats-server`(replicas: Int) {
        let harness = NodeHarness.stream(nodes: 3, replicas: replicas, Self.direct)
        harness.store(letters: "abacbd")
        for node in 0..<3 {
            let client = DirectClient(harness, on: node)
            for (payload, replies) in Self.cases {
                #expect(client.get(payload) == replies, "\(payload)")
            }
            #expect(client.get(tail: ".s.b") == "s5=x")
            #expect(client.get(#"{"seq":1}"#, tail: ".s.b") == "408 Bad Request")
        }
        #expect((0..<3).count { harness.counter("direct_gets", $0) > 0 } == replicas)
        #expect((0..<3).allSatisfy { gauge("direct_get_bytes", harness, $0) == 0 })
    }

    @Test func `a message keeps its headers, and no_hdr leaves out all of them`() {
        let harness = NodeHarness.stream(Self.direct)
        _ = harness.publish(harness.natsClient(0), "s.a", "Colour: red")
        let reader = DirectClient(harness, on: 0)
        #expect(reader.get(tail: ".s.a") == "s1=x")
        #expect(
            reader.client.replies[4...8]
                == [
                    "NATS/1.0", "Colour: red", "Nats-Stream: S", "Nats-Subject: s.a",
                    "Nats-Sequence: 1",
                ]
        )
        #expect(reader.client.replies[9].hasPrefix("Nats-Time-Stamp: 2026-01-01T00:00:"))
        reader.send(#"{"no_hdr":true}"#, tail: ".s.a")
        #expect(harness.run { reader.client.messages == ["MSG ack.\(reader.client.name) 1 1"] })
    }

    @Test func `a stream without allow_direct has no responder`() {
        let harness = NodeHarness.stream(nodes: 3)
        harness.store(letters: "a")
        let clients = (0..<3).map { DirectClient(harness, on: $0) }
        #expect(clients.allSatisfy { $0.get(tail: ".s.a") == "503" })
        #expect(clients[0].get(tail: "2.s.a") == "503")
        #expect(harness.configure("UPDATE", Self.direct).contains(Self.direct))
        #expect(clients.allSatisfy { $0.get(tail: ".s.a") == "s1=x" })
    }

    @Test func `a batch skips deleted messages, and multi_last has a limit`() {
        let harness = NodeHarness.stream(Self.direct)
        harness.put((1...1_026).map { ("\($0)", "x") })
        _ = harness.streams("MSG.DELETE.S", #"{"seq":2}"#)
        let client = DirectClient(harness, on: 0)
        #expect(client.get(#"{"seq":2}"#) == Self.missing)
        #expect(
            client.get(#"{"seq":1,"batch":2}"#) == "s1=x p1024 l0, s3=x p1023 l1, 204 EOB p1023 l3"
        )
        #expect(client.get(#"{"multi_last":["s.*"]}"#) == "413 Too Many Results")
    }

    /// See nats-server #4162, #4710 and #6557.
    @Test func `a replica that returns serves nothing old`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, Self.bucket)
        let leader = try #require(harness.leader("S"))
        let follower = (leader + 1) % 3
        harness.put([("k", "old")])
        try #require(harness.run { harness.isSettled("S") })
        harness.kill(follower)
        for _ in 0..<20 { harness.put(Array(repeating: ("k", "new"), count: 10), at: leader) }
        harness.start(follower)
        let client = DirectClient(harness, on: follower)
        for _ in 0..<400 {
            client.send(tail: ".s.k")
            harness.run(for: .milliseconds(10))
        }
        harness.run(for: .seconds(1))
        #expect(client.take() == Array(repeating: "s201=new", count: 400))
    }

    @Test func `every node returns the last acknowledged value`() {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, Self.bucket)
        let clients = (0..<3).map { DirectClient(harness, on: $0) }
        for round in 1...30 {
            harness.put([("k", "\(round)")], at: round % 3)
            for client in clients { client.send(tail: ".s.k") }
            harness.run(for: .milliseconds(20))
            #expect(clients.allSatisfy { $0.take() == ["s\(round)=\(round)"] })
        }
    }

    @Test(arguments: [0, 1])
    func `a node that is cut off refuses instead of answering`(offset: Int) throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, Self.bucket)
        harness.put([("k", "old")])
        let node = (try #require(harness.leader("S")) + offset) % 3
        let client = DirectClient(harness, on: node)
        #expect(client.get(tail: ".s.k") == "s1=old")
        harness.isolate(node)
        #expect(client.get(tail: ".s.k") == "503 Stream Temporarily Unavailable")
        harness.heal()
        #expect(harness.run { harness.isSettled("S") })
        #expect(client.get(tail: ".s.k") == "s1=old")
    }

    @Test func `requests that arrive together share one read index`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, Self.bucket)
        harness.put([("k", "v")])
        let node = (try #require(harness.leader("S")) + 1) % 3
        let reader = DirectClient(harness, on: node)
        let request = "PUB $JS.API.DIRECT.GET.S.s.k ack.\(reader.client.name) 0\r\n\r\n"
        harness.send(reader.client, Array(String(repeating: request, count: 64).utf8))
        #expect(harness.run { gauge("read_index_waiting", harness, node) > 0 })
        #expect(gauge("read_index_waiting", harness, node) == 1)
        harness.run(for: .milliseconds(100))
        #expect(reader.take().count == 64)
    }

    @Test func `a key that is overwritten during its disk read still gets an answer`() {
        let harness = NodeHarness.stream(Self.bucket)
        harness.put([("k", "old")])
        harness.fill("s.other", rounds: 20)
        harness.restartAndIndex()
        harness.slowReads = .milliseconds(200)
        let client = DirectClient(harness, on: 0)
        client.send(tail: ".s.k")
        #expect(harness.run { gauge("disk_reads_outstanding", harness, 0) > 0 })
        harness.put([("k", "new")])
        harness.run(for: .seconds(2))
        let replies = client.take()
        #expect(replies == ["s1=old"] || replies == ["s202=new"])
    }

    @Test func `a get from disk reads only a page, and its neighbours come from the cache`() {
        let harness = NodeHarness.stream(Self.bucket)
        let padding = String(repeating: "x", count: 1_000)
        let values = (1...60).map { (key: "\($0)", value: "\($0)" + padding) }
        harness.put(values)
        let small = (61...200).map { (key: "\($0)", value: "\($0)") }
        for value in small { harness.put([value]) }
        harness.fill("s.other", rounds: 20)
        harness.restartAndIndex()
        let client = DirectClient(harness, on: 0)
        let disk = harness.machines[0].disk
        let before = disk.bytesRead
        #expect(client.get(tail: ".s.30") == "s30=30" + padding)
        #expect((1..<20_000).contains(disk.bytesRead - before))
        for round in 0..<2 {
            let jobs = harness.readCounts.jobs
            for (key, value) in (values + small).reversed() {
                #expect(client.get(tail: ".s.\(key)") == "s\(key)=\(value)")
            }
            #expect(round == 0 || harness.readCounts.jobs == jobs)
        }
        harness.run(for: .seconds(12))
        #expect(gauge("consumer_cache_bytes", harness, 0) == 0)
    }

    @Test func `a batch waits for a client that does not read, but not for ever`() throws {
        let harness = NodeHarness.stream(Self.direct)
        harness.store(letters: "abc")
        let reader = DirectClient(harness, on: 0)
        harness.run(for: .milliseconds(10))
        guard case .node(_, _, let connection) = reader.client.link?.ends[1] else {
            return #expect(Bool(false))
        }
        for (pause, count) in [(UInt64(1), 4), (6, 1)] {
            harness.handle(0, .writable(connection, false))
            reader.send(#"{"seq":1,"batch":3}"#)
            harness.run(for: .milliseconds(500))
            #expect(reader.take().isEmpty && gauge("direct_get_bytes", harness, 0) > 0)
            harness.run(for: .seconds(pause))
            harness.handle(0, .writable(connection, true))
            harness.run(for: .milliseconds(10))
            #expect(reader.take().count == count)
            #expect(gauge("direct_get_bytes", harness, 0) == 0)
        }
    }
}
