import Testing
import WiberBase

@testable import WiberShardContext

@Suite("Mirrors")
struct MirrorTests {
    private let mirror = #""mirror":{"name":"S"}"#

    @Test func `a mirror keeps sequences, timestamps and gaps across a failover`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        harness.store(letters: "abcab")
        #expect(harness.streams("MSG.DELETE.S", #"{"seq":3,"no_erase":true}"#).contains("success"))
        harness.run(for: .seconds(1))
        harness.stream("M", mirror + #","num_replicas":3"#)
        harness.stream("B", #""mirror":{"name":"S","filter_subject":"s.b"}"#)
        #expect(harness.reaches("M", 4) && harness.reaches("B", 2))
        let leader = try #require(harness.leader("M"))
        harness.kill(leader)
        harness.run(for: .seconds(2))
        harness.start(leader)
        #expect(harness.run { ["S", "M", "B"].allSatisfy(harness.isSettled) })
        harness.store(letters: "ab")
        #expect(harness.reaches("M", 6) && harness.reaches("B", 3))
        #expect(harness.kept("M") == harness.kept("S"))
        #expect(harness.kept("B") == harness.kept("S").filter { $0.subject == "s.b" })
        #expect(harness.shows("M", #""mirror":{"name":"S","lag":0,"active":"#))
    }

    @Test func `a mirror applies its own limits, and takes publishes once it is promoted`() {
        let harness = NodeHarness.stream()
        harness.stream(
            "M",
            #""mirror":{"name":"S","opt_start_seq":2},"max_msgs_per_subject":1,"max_msgs":2"#
        )
        harness.store(letters: "abcbd")
        #expect(harness.shows("M", #""last_seq":5"#) && harness.reaches("M", 2))
        #expect(harness.kept("M").map(\.sequence) == [4, 5])
        #expect(harness.ask(node: 0, "PUB M x").joined().hasPrefix("ERR COPY"))
        harness.stream("M", #""subjects":["m"]"#, verb: "UPDATE")
        harness.store(letters: "ee")
        #expect(harness.publish(node: 0, "m", "x") == 6)
        harness.run(for: .seconds(1))
        #expect(harness.kept("M").map(\.sequence) == [4, 5, 6])
    }

    @Test func `a mirror starts at a time, and its old messages expire without stopping it`() throws
    {
        let harness = NodeHarness.stream()
        harness.store(letters: "ab")
        let start = try #require(harness.kept("S").last).time.rfc3339
        harness.stream(
            "M",
            #""mirror":{"name":"S","opt_start_time":"\#(start)"},"max_age":2000000000"#
        )
        #expect(harness.shows("M", #""messages":1,"bytes":34,"first_seq":2"#))
        #expect(harness.reaches("M", 0))
        harness.store(letters: "c")
        #expect(harness.reaches("M", 1))
        #expect(harness.kept("M") == harness.kept("S").suffix(1))
    }

    /// nats-server leaves the mirror without an error (nats-server#6206).
    @Test func `after its origin is recreated, a source goes on and a mirror reports an error`() {
        let harness = NodeHarness.stream(nodes: 3)
        harness.stream("M", mirror)
        harness.stream("D", #""sources":[{"name":"S"}]"#)
        harness.store(letters: "abcde")
        #expect(harness.reaches("M", 5) && harness.reaches("D", 5))
        #expect(harness.streams("DELETE.S").contains("success"))
        #expect(harness.shows("M", "stream not found") && harness.shows("D", "stream not found"))
        harness.stream("S", #""subjects":["s.>"]"#)
        harness.store(letters: "ab")
        #expect(harness.reaches("D", 7) && harness.shows("D", #""lag":0"#))
        #expect(harness.originSequences("D") == [1, 2, 3, 4, 5, 1, 2])
        harness.store(letters: "cdefg")
        #expect(harness.shows("M", "The origin was recreated") && harness.reaches("M", 5))
    }

    @Test func `idle copies write nothing`() {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        harness.stream("M", mirror + #","num_replicas":3"#)
        harness.stream("D", #""sources":[{"name":"S","filter_subject":"s.a"}]"#)
        harness.store(letters: "ab")
        #expect(harness.reaches("M", 2) && harness.reaches("D", 1))
        harness.run(for: .seconds(3))
        func ends() -> [LogIndex?] {
            ["S", "M", "D"].map { topic in
                harness.leader(topic).flatMap { harness.applied(topic, $0) }
            }
        }
        let before = ends()
        harness.run(for: .seconds(12))
        #expect(ends() == before)
        #expect(!harness.streams("INFO.M").contains("error"))
    }

    @Test func `restored copies continue without duplicates from a restored origin`() throws {
        let harness = NodeHarness.stream()
        harness.stream("M", mirror)
        harness.stream("D", #""sources":[{"name":"S"}]"#)
        harness.store(letters: "abc")
        #expect(harness.reaches("M", 3) && harness.reaches("D", 3))
        var backups = ["M", "D"].map { harness.backUp($0, at: 0) }
        harness.store(letters: "de")
        backups.append(harness.backUp("S", at: 0))
        for name in ["M", "D", "S"] {
            #expect(harness.streams("DELETE.\(name)").contains("success"))
        }
        for (name, blocks) in zip(["M", "D", "S"], backups) {
            try harness.restore(blocks, as: name, at: 0)
        }
        #expect(harness.reaches("M", 5) && harness.reaches("D", 5))
        #expect(harness.kept("M") == harness.kept("S"))
        #expect(harness.originSequences("D") == [1, 2, 3, 4, 5])
    }
}
