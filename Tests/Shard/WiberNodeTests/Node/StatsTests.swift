import Testing
import WiberBase

@testable import WiberFrontend
@testable import WiberMonitoring
@testable import WiberNode
@testable import WiberShardContext

@Suite("Statistics, health and topic pages")
struct StatsTests {
    private func text(_ bytes: [UInt8]?) -> String { String(decoding: bytes ?? [], as: UTF8.self) }

    /// A number in a node's statistics, by a key that occurs once.
    private func stat(_ key: String, _ harness: NodeHarness, _ nodeIndex: Int) -> UInt64? {
        let parts = text(harness.machines[nodeIndex].core?.statsJSON()).split(
            separator: "\"\(key)\":"
        )
        return parts.count == 2 ? UInt64(parts[1].prefix { $0.isNumber }) : nil
    }

    private func harness(nodes: Int, _ topics: [TopicConfiguration]) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.topics = topics
        let harness = NodeHarness(options)
        #expect(harness.run { topics.allSatisfy { harness.isSettled($0.name.text) } })
        return harness
    }

    /// The topic `news` on three of four nodes, and the fourth node.
    private func harnessWithOutsider() throws -> (harness: NodeHarness, outsider: Int) {
        let harness = harness(nodes: 4, [TopicConfiguration(name: "news", replicas: 3)])
        return (harness, try #require((0..<4).first { !harness.replicas("news").contains($0) }))
    }

    @Test func `forwarded and proxied messages count only on the client's node`() throws {
        let (harness, outsider) = try harnessWithOutsider()
        let subscriber = harness.connect(to: outsider)
        harness.ask(subscriber, "SUB news 1")
        harness.ask(node: outsider, "PUB news a", "PUB news b")
        #expect(harness.run { subscriber.messages.count == 2 })
        harness.run(for: .seconds(2))
        for nodeIndex in 0..<4 {
            #expect(
                stat("published_messages", harness, nodeIndex) == (nodeIndex == outsider ? 2 : 0)
            )
            #expect(
                stat("delivered_messages", harness, nodeIndex) == (nodeIndex == outsider ? 2 : 0)
            )
            #expect(stat("connections", harness, nodeIndex) == (nodeIndex == outsider ? 1 : 0))
            #expect(stat("topics", harness, nodeIndex) == 1)
            #expect(stat("messages", harness, nodeIndex) == 2)
        }
    }

    @Test(arguments: [#""mirror":{"name":"S"}"#, #""sources":[{"name":"S"}]"#])
    func `every node lists a copy that has stopped`(origin: String) {
        let harness = NodeHarness.stream(nodes: 3)
        harness.stream("M", origin + #","num_replicas":2"#)
        func expect(isStopped: Bool) {
            harness.run(for: .seconds(2))
            for nodeIndex in 0..<3 {
                let topics = harness.ask(node: nodeIndex, "TOPICS").joined()
                #expect(topics.contains(#""copying_stopped":true"#) == isStopped)
                #expect(stat("stopped_copies", harness, nodeIndex) == (isStopped ? 1 : 0))
            }
        }
        expect(isStopped: false)
        #expect(harness.streams("DELETE.S").contains("success"))
        expect(isStopped: true)
        harness.stream("S", #""subjects":["s.>"]"#)
        expect(isStopped: false)
    }

    @Test func `every node sees a topic become under-replicated, then leaderless`() throws {
        let (harness, outsider) = try harnessWithOutsider()
        let leader = try #require(harness.leader("news"))
        let followers = harness.replicas("news").filter { $0 != leader }
        harness.run(for: .seconds(3))
        for nodeIndex in 0..<4 { #expect(stat("under_replicated_topics", harness, nodeIndex) == 0) }

        harness.kill(followers[0])
        for _ in 1...3 { #expect(harness.publish(node: leader, "news", "a") != nil) }
        harness.run(for: .seconds(3))
        for nodeIndex in [leader, followers[1], outsider] {
            #expect(stat("under_replicated_topics", harness, nodeIndex) == 1)
            #expect(stat("leaderless_topics", harness, nodeIndex) == 0)
            #expect(stat("n\(followers[0] + 1)", harness, nodeIndex) == 3)
            #expect(stat("n\(followers[1] + 1)", harness, nodeIndex) == 0)
        }

        harness.kill(leader)
        harness.run(for: .seconds(3))
        for nodeIndex in [followers[1], outsider] {
            #expect(stat("under_replicated_topics", harness, nodeIndex) == 0)
            #expect(stat("leaderless_topics", harness, nodeIndex) == 1)
        }
    }

    @Test func `a single node's topics are healthy`() {
        let harness = harness(nodes: 1, [TopicConfiguration(name: "news", replicas: 1)])
        #expect(stat("under_replicated_topics", harness, 0) == 0)
        #expect(stat("leaderless_topics", harness, 0) == 0)
        #expect(stat("n1", harness, 0) == 0)
    }

    @Test func `only a node with a replica knows the commit index`() throws {
        let (harness, outsider) = try harnessWithOutsider()
        let replica = (outsider + 1) % 4
        let index = try #require(harness.applied("news", replica))
        let topic = { (nodeIndex: Int) in text(harness.machines[nodeIndex].core?.topicJSON("news"))
        }
        #expect(topic(replica).contains("\"commit_index\":\(index),"))
        #expect(topic(outsider).contains("\"commit_index\":null,"))
        #expect(harness.machines[0].core?.nodeAddresses().map(\.name) == ["n1", "n2", "n3", "n4"])
    }

    @Test func `a client is marked as slow only while it is not reading`() throws {
        let harness = NodeHarness(nodes: 1)
        harness.ask(harness.connect(to: 0), "PING")
        harness.run(for: .seconds(1))
        let core = try #require(harness.machines[0].core)
        let connection = try #require(core.frontend.sessions.connections.first)
        let query = try MonitoringQuery([])
        for isWritable in [false, true] {
            harness.handle(0, .writable(connection, isWritable))
            #expect(text(core.reports.connzJSON(query)).contains("\"slow\"") == !isWritable)
            #expect(stat("slow_consumers", harness, 0) == (isWritable ? 0 : 1))
        }
    }

    @Test func `topics are searched by substring, sorted and paged`() throws {
        let names = ["orders-us", "jobs", "orders-eu", "old-orders"]
        let harness = harness(nodes: 1, names.map { TopicConfiguration(name: $0, replicas: 1) })
        let core = try #require(harness.machines[0].core)
        func page(_ search: String, _ offset: Int, _ limit: Int) -> String {
            let (json, total) = NodeScans(core).topicsPage(
                in: .global,
                search: search,
                offset: offset,
                limit: limit
            ).complete()
            let rows = text(json).split(separator: "{\"name\":\"").dropFirst()
            return "\(total): " + rows.map { $0.prefix { $0 != "\"" } }.joined(separator: " ")
        }
        #expect(page("", 0, 2) == "4: jobs old-orders")
        #expect(page("orders", 1, .max) == "3: orders-eu orders-us")
        #expect(page("orders", .max, .max) == "3: ")
        #expect(page("jobs", -1, -1) == "1: ")
        #expect(page("jobs2", 0, 10) == "0: ")
    }

    @Test func `subjects lead to topics, and topics to a literal subject`() throws {
        let subjects: [ByteString: [ByteString]] = [
            "news": ["news.>", "news"], "eu": ["shop.*.eu", "shop.eu"], "all": ["x.>"],
        ]
        let topics = subjects.keys.sorted().map { name in
            var topic = TopicConfiguration(name: name, replicas: 1)
            topic.subjects = subjects[name] ?? []
            return topic
        }
        let core = try #require(harness(nodes: 1, topics).machines[0].core)
        #expect(core.topicName(capturing: "shop.1.eu", in: .global) == "eu")
        #expect(core.topicName(capturing: "shop.*.eu", in: .global) == nil)
        #expect(core.topicName(capturing: "eu", in: .global) == nil)
        #expect(core.defaultSubject(ofTopic: "news") == "news")
        #expect(core.defaultSubject(ofTopic: "eu") == "shop.eu")
        #expect(core.defaultSubject(ofTopic: "all") == nil)
        #expect(core.defaultSubject(ofTopic: "missing") == nil)
    }
}
