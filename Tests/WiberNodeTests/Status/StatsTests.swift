import Testing
import WiberBase

@testable import WiberNode

@Suite("Statistics, health and topic pages")
struct StatsTests {
    private func text(_ bytes: [UInt8]?) -> String { String(decoding: bytes ?? [], as: UTF8.self) }

    /// A number in a node's statistics, by a key that occurs once.
    private func stat(_ key: String, _ lab: NodeLab, _ place: Int) -> UInt64? {
        let parts = text(lab.machines[place].core?.statsJSON()).split(separator: "\"\(key)\":")
        return parts.count == 2 ? UInt64(parts[1].prefix { $0.isNumber }) : nil
    }

    private func lab(nodes: Int, _ topics: [TopicConfiguration]) -> NodeLab {
        var options = NodeLab.Options()
        options.nodes = nodes
        options.topics = topics
        let lab = NodeLab(options)
        #expect(lab.run { topics.allSatisfy { lab.isSettled($0.name) } })
        return lab
    }

    /// The topic `news` on three of four nodes, and the fourth node.
    private func labWithOutsider() throws -> (lab: NodeLab, outsider: Int) {
        let lab = lab(nodes: 4, [TopicConfiguration(name: "news", replicas: 3)])
        return (lab, try #require((0..<4).first { !lab.replicas("news").contains($0) }))
    }

    @Test func `forwarded and proxied messages count only on the client's node`() throws {
        let (lab, outsider) = try labWithOutsider()
        let subscriber = lab.connect(to: outsider)
        lab.ask(subscriber, "SUB news 1")
        lab.ask(node: outsider, "PUB news a", "PUB news b")
        #expect(lab.run { subscriber.messages.count == 2 })
        lab.run(for: .seconds(2))
        for place in 0..<4 {
            #expect(stat("published_messages", lab, place) == (place == outsider ? 2 : 0))
            #expect(stat("delivered_messages", lab, place) == (place == outsider ? 2 : 0))
            #expect(stat("connections", lab, place) == (place == outsider ? 1 : 0))
            #expect(stat("topics", lab, place) == 1)
            #expect(stat("messages", lab, place) == 2)
        }
    }

    @Test func `every node sees a topic become under-replicated, then leaderless`() throws {
        let (lab, outsider) = try labWithOutsider()
        let leader = try #require(lab.leader("news"))
        let followers = lab.replicas("news").filter { $0 != leader }
        lab.run(for: .seconds(3))
        for place in 0..<4 { #expect(stat("under_replicated_topics", lab, place) == 0) }

        lab.kill(followers[0])
        for _ in 1...3 { #expect(lab.publish(node: leader, "news", "a") != nil) }
        lab.run(for: .seconds(3))
        for place in [leader, followers[1], outsider] {
            #expect(stat("under_replicated_topics", lab, place) == 1)
            #expect(stat("leaderless_topics", lab, place) == 0)
            #expect(stat("n\(followers[0] + 1)", lab, place) == 3)
            #expect(stat("n\(followers[1] + 1)", lab, place) == 0)
        }

        lab.kill(leader)
        lab.run(for: .seconds(3))
        for place in [followers[1], outsider] {
            #expect(stat("under_replicated_topics", lab, place) == 0)
            #expect(stat("leaderless_topics", lab, place) == 1)
        }
    }

    @Test func `a single node's topics are healthy`() {
        let lab = lab(nodes: 1, [TopicConfiguration(name: "news", replicas: 1)])
        #expect(stat("under_replicated_topics", lab, 0) == 0)
        #expect(stat("leaderless_topics", lab, 0) == 0)
        #expect(stat("n1", lab, 0) == 0)
    }

    @Test func `only a node with a replica knows the commit index`() throws {
        let (lab, outsider) = try labWithOutsider()
        let replica = (outsider + 1) % 4
        let index = try #require(lab.applied("news", replica))
        let topic = { (place: Int) in text(lab.machines[place].core?.topicJSON("news")) }
        #expect(topic(replica).contains("\"commit_index\":\(index),"))
        #expect(topic(outsider).contains("\"commit_index\":null,"))
        #expect(lab.machines[0].core?.nodeAddresses().map(\.name) == ["n1", "n2", "n3", "n4"])
    }

    @Test func `a client is marked as slow only while it is not reading`() throws {
        let lab = NodeLab(nodes: 1)
        lab.ask(lab.connect(to: 0), "PING")
        lab.run(for: .seconds(1))
        let core = try #require(lab.machines[0].core)
        let connection = try #require(core.sessions.keys.first)
        let query = try MonitoringQuery([])
        for isWritable in [false, true] {
            lab.handle(0, .writable(connection, isWritable))
            #expect(text(core.connzJSON(query)).contains("\"slow\"") == !isWritable)
            #expect(stat("slow_consumers", lab, 0) == (isWritable ? 0 : 1))
        }
    }

    @Test func `topics are searched by substring, sorted and paged`() throws {
        let names = ["orders-us", "jobs", "orders-eu", "old-orders"]
        let lab = lab(nodes: 1, names.map { TopicConfiguration(name: $0, replicas: 1) })
        let core = try #require(lab.machines[0].core)
        func page(_ search: String, _ offset: Int, _ limit: Int) -> String {
            let (json, total) = core.topicsPage(search: search, offset: offset, limit: limit)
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
        let subjects = [
            "news": ["news.>", "news"], "eu": ["shop.*.eu", "shop.eu"], "all": ["x.>"],
        ]
        let topics = subjects.keys.sorted().map { name in
            var topic = TopicConfiguration(name: name, replicas: 1)
            topic.subjects = subjects[name] ?? []
            return topic
        }
        let core = try #require(lab(nodes: 1, topics).machines[0].core)
        #expect(core.topicName(capturing: "shop.1.eu") == "eu")
        #expect(core.topicName(capturing: "shop.*.eu") == nil)
        #expect(core.topicName(capturing: "eu") == nil)
        #expect(core.defaultSubject(ofTopic: "news") == "news")
        #expect(core.defaultSubject(ofTopic: "eu") == "shop.eu")
        #expect(core.defaultSubject(ofTopic: "all") == nil)
        #expect(core.defaultSubject(ofTopic: "missing") == nil)
    }
}
