import Foundation
import Testing

extension EndToEnd {
    @Suite("Wrong clocks")
    struct ClockFaultTests {
        private let day = Duration.seconds(86_400)

        @Test func `a clock 60 days ahead deletes nothing, on a follower or a leader`() throws {
            let (cluster, clocks) = try Cluster.withFakeClocks(
                nodes: 3,
                """
                topics:
                  - { name: followed, retention: { max_age: 30d } }
                  - { name: led, retention: { max_age: 30d } }
                  - { name: brief, retention: { max_age: 2s } }
                """
            )
            let (good, bad) = (cluster.nodes[0], cluster.nodes[2])
            try cluster.transfer("followed", to: good)
            try cluster.transfer("led", to: bad)
            let client = try good.client()
            for topic in ["followed", "led"] {
                try client.send((1...100).map { "PUB \(topic) m\($0)" }.joined(separator: "\r\n"))
                for number in 1...100 { #expect(try client.readLine() == "OK \(number)") }
            }

            clocks[2].set(day * 60)
            try eventually("n3 is an outlier") {
                try bad.time().state == "outlier" && good.time().peer(bad)?.state == "outlier"
            }
            let refused = try good.run("cluster transfer followed n3")
            #expect(refused.exit == .code(1) && refused.errors.contains("clock"), "\(refused)")
            // By the time this message has expired, retention has run on the other topics too.
            let witness = try bad.store("brief")
            #expect(try WallTime.isNow(witness.time))
            try good.waitUntilExpired(witness, of: "brief")
            for node in cluster.nodes {
                #expect(try node.topic("followed").messages == 100)
                #expect(try node.topic("led").messages == 100)
            }
        }

        @Test func `a start with a wrong clock does not affect topics without publishes`() throws {
            let (cluster, clocks) = try Cluster.withFakeClocks(
                nodes: 1,
                "topics: [{ name: t }, { name: aged, retention: { max_age: 1d } }, { name: empty }]"
            )
            let node = cluster.nodes[0]
            for topic in ["t", "aged"] { try node.store(topic, headers: ["Nats-Msg-Id: one"]) }
            for offset in [day * 365, .zero] {
                try node.terminate()
                clocks[0].set(offset)
                try node.startAndWait()
                try node.waitForClusterTime(plus: offset)
            }
            for topic in ["t", "aged", "empty"] {
                #expect(try WallTime.isNow(node.store(topic).time), "\(topic)")
            }
        }

        @Test func `a leader whose clock is a year ahead for one publish leaves no trace`() throws {
            let (cluster, clocks) = try Cluster.withFakeClocks(
                nodes: 3,
                """
                topics:
                  - { name: t, retention: { max_age: 3s }, dedup: { window: 2s } }
                  - { name: s, message_ttl: true }
                """
            )
            let node = cluster.nodes[1]
            for topic in ["t", "s"] { try cluster.transfer(topic, to: cluster.nodes[0]) }
            clocks[0].set(day * 365)
            for topic in ["t", "s"] { #expect(try WallTime.isNow(node.store(topic).time)) }
            clocks[0].set(.zero)
            try cluster.nodes[0].terminate()

            let aged = try node.store("t", headers: ["Nats-Msg-Id: one"])
            let lived = try node.store("s", headers: ["Nats-TTL: 2s"])
            #expect(try WallTime.isNow(aged.time) && WallTime.isNow(lived.time))
            try node.waitUntilExpired(aged, of: "t")
            try node.waitUntilExpired(lived, of: "s")
            let again = try node.publish("t", headers: ["Nats-Msg-Id: one"])
            #expect(again.duplicate != true && again.seq == aged.sequence + 1, "\(again)")
            #expect(try node.time().topicsAhead.isEmpty)
        }

        @Test func `a step of 300 ms is reported, and the outlier hands its leadership over`()
            throws
        {
            let (cluster, clocks) = try Cluster.withFakeClocks(nodes: 3, "topics: [{ name: t }]")
            let (good, bad) = (cluster.nodes[0], cluster.nodes[2])
            try cluster.transfer("t", to: bad)
            let bounds = try cluster.nodes.flatMap { try $0.time().peers.compactMap(\.boundMs) }
            #expect(median(bounds) < (Settings.isStrict ? 0.5 : 50), "\(bounds)")

            clocks[2].set(.milliseconds(300))
            let limit = Duration.seconds(Settings.isStrict ? 2 : 10)
            let peer: TimeReport.Peer = try obtain("the step is reported", within: limit) {
                let peer = try good.time().peer(bad)
                return peer?.state == "outlier" ? peer : nil
            }
            let offset = try #require(peer.offsetMs)
            let bound = try #require(peer.boundMs)
            #expect(abs(offset - 300) <= bound + 0.1, "\(peer)")
            try eventually("n3 hands t over") { try cluster.leader(of: "t") !== bad }
            try eventually("the change is logged") { bad.log.contains("clock state changed") }

            let table = try good.run("time").output
            #expect(table.contains(/n3 +OUTLIER +\+\d{3}\.\d{3} ms/), "\(table)")
            #expect(table.hasSuffix("2 of 3 clocks ok. Correct the clock of n3.\n"), "\(table)")
            let status = try good.run("cluster status").output
            #expect(status.contains("CLOCK") && status.contains("OUTLIER +"), "\(status)")
            #expect(status.hasSuffix("1 node with a wrong clock.\n"), "\(status)")
            #expect(try HTTP.get("/metrics", port: good.httpPort).text.contains("wiber_clock_"))

            clocks[2].set(.zero)
            try eventually("n3 is ok again", within: .seconds(25)) { try bad.time().state == "ok" }
            try cluster.transfer("t", to: bad)
        }

        @Test func `a topic that a single node stamped in the future ages by elapsed time`() throws
        {
            let (cluster, clocks) = try Cluster.withFakeClocks(
                nodes: 1,
                """
                topics:
                  - { name: t, retention: { max_age: 3s }, dedup: { window: 2s } }
                  - { name: s, retention: { max_age: 30d }, message_ttl: true }
                  - { name: other, retention: { max_age: 30d } }
                """
            )
            let node = cluster.nodes[0]
            for topic in ["s", "other"] { try node.store(topic) }
            clocks[0].set(day * 365)
            try node.waitForClusterTime(plus: day * 365)
            let future = try node.store("t")
            try node.store("s")
            #expect(try WallTime.isNow(future.time, plus: day * 365))
            clocks[0].set(.zero)
            try node.waitForClusterTime(plus: .zero)

            let aged = try node.store("t", headers: ["Nats-Msg-Id: one"])
            #expect(aged.time > future.time)
            #expect(try node.publish("t", headers: ["Nats-Msg-Id: one"]).duplicate == true)
            let lived = try node.store("s", headers: ["Nats-TTL: 2s"])
            #expect(try WallTime.isNow(node.store("other").time))
            try eventually("the alarm names both topics") {
                try node.time().topicsAhead.map(\.topic).sorted() == ["s", "t"]
                    && node.log.contains("topic timestamps are ahead of cluster time")
            }
            #expect(try node.run("time").output.contains("ALARM: The timestamps of topic t are"))

            try node.waitUntilExpired(aged, of: "t")
            try node.waitUntilExpired(lived, of: "s")
            #expect(try node.publish("t", headers: ["Nats-Msg-Id: one"]).seq == aged.sequence + 1)
            #expect(try node.topic("s").messages == 2)
            #expect(try node.topic("other").messages == 2)
        }

        @Test func `after a slow clock is corrected, new messages expire on time`() throws {
            let cluster = try Cluster(
                nodes: 1,
                topics: "  - { name: t, retention: { max_age: 2s } }\n"
            )
            let node = cluster.nodes[0]
            let clock = try FakeClock(node, in: cluster)
            clock.set(day * -60)
            try cluster.startAll()
            #expect(try WallTime.isNow(node.store("t").time, plus: day * -60))
            clock.set(.zero)
            try node.waitForClusterTime(plus: .zero)

            let start = ContinuousClock.now
            let message = try node.store("t")
            #expect(try WallTime.isNow(message.time))
            try node.waitUntilExpired(message, of: "t")
            #expect(ContinuousClock.now - start > .milliseconds(1_900))
        }

        @Test func `the strict policy refuses publishes while no majority agrees`() throws {
            let (cluster, clocks) = try Cluster.withFakeClocks(
                nodes: 3,
                "clock: { policy: strict }\ntopics: [{ name: t }]"
            )
            let client = try cluster.nodes[0].client()
            try client.store("t", "before")
            clocks[1].set(.seconds(10))
            clocks[2].set(.seconds(-10))
            try eventually("cluster time is disputed") {
                try cluster.nodes[0].time().quality == "disputed"
            }
            try eventually("a publish is refused") {
                try client.request("PUB t during").hasPrefix("ERR CLOCK ")
            }
            for clock in clocks { clock.set(.zero) }
            try client.store("t", "after")
        }

        @Test func `WIBER_CLOCK_OFFSET shifts the clock, and a bad value stops the node`() throws {
            let cluster = try Cluster(nodes: 1)
            let node = cluster.nodes[0]
            node.launcher = ["/usr/bin/env", "WIBER_CLOCK_OFFSET=soon"]
            try node.start()
            #expect(try node.process?.wait(within: .seconds(10)) == .code(1))
            #expect(node.log.contains("Invalid WIBER_CLOCK_OFFSET 'soon'"), "\(node.log)")

            node.launcher = ["/usr/bin/env", "WIBER_CLOCK_OFFSET=-1d"]
            try node.startAndWait()
            try node.waitForClusterTime(plus: day * -1)
            try eventually("the node warns") { node.log.contains("warning the clock is shifted") }
        }
    }
}
