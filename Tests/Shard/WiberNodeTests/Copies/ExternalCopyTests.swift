import Testing
import WiberBase
import WiberMeta
import WiberShardContext

@testable import WiberNode

/// The origins are in the cluster's own domain, which a copy reads like any other.
@Suite("Mirrors and sources of a JetStream domain")
struct ExternalCopyTests {
    private func cluster(_ settings: String, seed: UInt64 = 1) -> NodeHarness {
        var options = NodeHarness.Options()
        options.seed = seed
        options.nodes = 1
        options.jetStream.domain = "home"
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        harness.stream("S", #""subjects":["s.>"],\#(settings)"#)
        return harness
    }

    private func origin(
        _ external: String = "",
        _ more: String = "",
        in domain: String = "home"
    )
        -> String
    {
        #"{"name":"S"\#(more),"external":{"api":"$JS.\#(domain).API"\#(external)}}"#
    }

    @Test(arguments: ["workqueue", "interest"])
    func `a source empties its origin, and deletes its consumer when it is removed`(
        retention: String
    ) {
        let harness = cluster(#""retention":"\#(retention)""#)
        harness.stream("A", #""sources":[\#(origin())]"#)
        harness.stream("B", #""subjects":["b"]"#)
        #expect(harness.shows("S", #""consumer_count":1"#))
        harness.store(letters: "abc")
        #expect(harness.reaches("A", 3) && harness.reaches("S", 0))
        _ = harness.streams("DELETE.A")
        #expect(harness.shows("S", #""consumer_count":0"#))
        harness.stream("B", #""subjects":["b"],"sources":[\#(origin())]"#, verb: "UPDATE")
        #expect(harness.shows("S", #""consumer_count":1"#))
        harness.stream("B", #""subjects":["b"]"#, verb: "UPDATE")
        #expect(harness.shows("S", #""consumer_count":0"#))
    }

    @Test func `two clusters with the same domain and copy do not share a consumer`() {
        let names = [1, 2].map { (seed: UInt64) in
            let harness = cluster(#""retention":"interest""#, seed: seed)
            harness.stream("A", #""sources":[\#(origin())]"#)
            #expect(harness.shows("S", #""consumer_count":1"#))
            return harness.administer(at: 0, .jetStream(subject: "CONSUMER.NAMES.S", payload: []))
        }
        #expect(names[0] != names[1])
    }

    @Test func `a full copy leaves the messages in the work queue`() {
        let harness = cluster(#""retention":"workqueue""#)
        harness.store(letters: "abcde")
        harness.stream("A", #""max_msgs":2,"discard":"new","sources":[\#(origin())]"#)
        #expect(harness.shows("A", #""err_code":10077"#))
        harness.run(for: .seconds(30))
        #expect(harness.kept("S").suffix(3).map(\.sequence) == [3, 4, 5])
        harness.stream("A", #""sources":[\#(origin())]"#, verb: "UPDATE")
        #expect(harness.reaches("S", 0) && harness.originSequences("A") == [1, 2, 3, 4, 5])
    }

    @Test func `a passive copy consumes its origin only when it is told to`() {
        let harness = cluster(#""retention":"workqueue""#)
        harness.stream("A", #""sources":[\#(origin(#","wiber_consume":false"#))]"#)
        harness.store(letters: "ab")
        #expect(harness.reaches("A", 2))
        // An application declares its streams at each start, and may not know the mode.
        for verb in ["CREATE", "UPDATE"] {
            harness.stream("A", #""sources":[\#(origin())]"#, verb: verb)
        }
        harness.store(letters: "c")
        #expect(harness.reaches("A", 3))
        harness.run(for: .seconds(5))
        #expect(harness.reaches("S", 3) && harness.shows("S", #""consumer_count":0"#))

        harness.stream("A", #""sources":[\#(origin(#","wiber_consume":true"#))]"#, verb: "UPDATE")
        #expect(harness.reaches("S", 0) && harness.originSequences("A") == [1, 2, 3])
    }

    @Test(arguments: [false, true])
    func `a copy in the configuration file consumes its origin`(nodeFails: Bool) {
        var options = NodeHarness.Options()
        var (queue, copy) = (
            TopicConfiguration(name: "s", replicas: 3), TopicConfiguration(name: "a", replicas: 3)
        )
        var source = TopicConfiguration.Origin(name: "s")
        (queue.stream.retentionPolicy, source.remote) = (.workQueue, "home")
        copy.stream.copying.sources = [source]
        (options.topics, options.jetStream.domain) = ([copy, queue], "home")
        let harness = NodeHarness(options)
        if nodeFails {
            #expect(harness.run { harness.machines[0].core?.meta.isFormed == true })
            harness.kill(2)
            harness.run(for: .seconds(10))
            harness.start(2)
        }
        #expect(harness.becomesReady(0) && harness.shows("s", #""consumer_count":1"#))
    }

    @Test(arguments: [false, true])
    func `a passive copy reads a work queue with gets`(isBatched: Bool) throws {
        let harness = cluster(#""retention":"workqueue","allow_direct":\#(isBatched)"#)
        harness.store(letters: String(repeating: "abc", count: 100))
        for sequence in [1, 2, 150, 300] {
            _ = harness.streams("MSG.DELETE.S", #"{"seq":\#(sequence)}"#)
        }
        let stored = harness.kept("S")
        let watcher = harness.natsClient(0)
        harness.say(watcher, "SUB $JS.EVENT.ADVISORY.CONSUMER.> 9")
        let passive = #","wiber_consume":false"#
        let cases = [
            ("", stored), (#","filter_subject":"s.b""#, stored.filter { $0.subject == "s.b" }),
            (#","opt_start_time":"\#(stored[200].time.rfc3339)""#, Array(stored[200...])),
        ]
        for (index, (more, expected)) in cases.enumerated() {
            harness.stream("M\(index)", #""mirror":\#(origin(passive, more))"#)
            #expect(harness.shows("M\(index)", #""last_seq":300"#))
            #expect(harness.kept("M\(index)") == expected)
        }
        #expect(harness.kept("S") == stored && watcher.messages.isEmpty)
    }

    @Test func `a recreated origin is copied from its start, and stops a mirror`() {
        let harness = cluster(#""retention":"limits""#)
        harness.store(letters: "abc")
        harness.stream("A", #""sources":[\#(origin("", #","opt_start_seq":2"#))]"#)
        harness.stream("M", #""mirror":\#(origin())"#)
        #expect(harness.reaches("A", 2) && harness.reaches("M", 3))
        _ = harness.streams("DELETE.S")
        harness.stream("S", #""subjects":["s.>"]"#)
        harness.store(letters: "defg")
        #expect(harness.reaches("A", 6) && harness.originSequences("A") == [2, 3, 1, 2, 3, 4])
        #expect(harness.shows("M", #""err_code":10029"#) && harness.reaches("M", 3))
        #expect(!harness.streams("INFO.M").contains(#""lag":0"#))
    }

    @Test func `a restored origin continues a mirror and a source`() throws {
        let harness = cluster(#""retention":"limits""#)
        harness.store(letters: "abc")
        harness.stream("A", #""sources":[\#(origin())]"#)
        harness.stream("M", #""mirror":\#(origin())"#)
        #expect(harness.reaches("A", 3) && harness.reaches("M", 3))
        let blocks = harness.backUp("S", at: 0)
        _ = harness.streams("DELETE.S")
        try harness.restore(blocks, as: "S", at: 0)
        harness.stream("S", #""subjects":["s.>"]"#, verb: "UPDATE")
        harness.store(letters: "de")
        #expect(harness.reaches("M", 5) && harness.reaches("A", 5))
        #expect(harness.originSequences("A") == [1, 2, 3, 4, 5])
    }

    @Test func `a source goes back to the last message that a rolled-back origin still has`() throws
    {
        let harness = cluster(#""retention":"limits""#)
        harness.stream("A", #""sources":[\#(origin())]"#)
        harness.store(letters: "abc")
        let blocks = harness.backUp("S", at: 0)
        harness.store(letters: "de")
        #expect(harness.reaches("A", 5))
        _ = harness.streams("DELETE.S")
        try harness.restore(blocks, as: "S", at: 0)
        harness.stream("S", #""subjects":["s.>"]"#, verb: "UPDATE")
        harness.store(letters: "fgh")
        #expect(harness.reaches("A", 8))
        #expect(harness.originSequences("A") == [1, 2, 3, 4, 5, 4, 5, 6])
    }

    @Test func `a domain that is not connected has an error and a lag`() {
        let harness = cluster(#""retention":"limits""#)
        harness.stream("A", #""sources":[\#(origin(in: "edge"))]"#)
        #expect(harness.shows("A", "domain is not connected") && harness.shows("A", #""lag":1"#))
        // A subscriber that never answers looks like a link that has gone silent.
        harness.say(harness.natsClient(0), "SUB $JS.edge.API.> 9")
        #expect(harness.shows("A", "cannot be reached"))
    }

    @Test func `a deliver prefix must be literal, and no topic may capture it`() {
        let harness = cluster(#""retention":"limits""#)
        for (prefix, code) in [("s.up", 10_022), ("up.*", 10_024)] {
            let json = #"{"name":"A","sources":[\#(origin(#","deliver":"\#(prefix)""#))]}"#
            #expect(harness.streams("CREATE.A", json).contains(#""err_code":\#(code)"#))
        }
    }
}
