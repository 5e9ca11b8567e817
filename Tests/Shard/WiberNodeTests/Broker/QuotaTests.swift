import TestDisk
import Testing
import WiberBase
import WiberSettings

@testable import WiberNode
@testable import WiberShardContext

@Suite("Quotas of topics and of nodes")
struct QuotaTests {
    private static let text = String(repeating: "x", count: 900)

    @Test
    func `every node refuses publishes over quota until space is freed`()
        throws
    {
        let harness = NodeHarness.news { $0.quota.messages = 3 }
        for nodeIndex in 0..<3 { #expect(harness.publish(node: nodeIndex, "news", "a") != nil) }
        for nodeIndex in 0..<3 {
            let reply = harness.ask(node: nodeIndex, "PUB news more").first ?? ""
            #expect(
                reply.hasPrefix(
                    "ERR QUOTA maximum messages exceeded: the quota of topic news allows"
                        + " at most 3 messages"
                ),
                "\(reply)"
            )
        }
        #expect(harness.firstSequence("news", 0) == 1)
        #expect(harness.administer(at: 1, .purge(topic: "news", before: Sequence(2))) == .done)
        #expect(harness.publish(node: 0, "news", "b") == 4)
        #expect(harness.ask(node: 1, "PUB news more").first?.hasPrefix("ERR QUOTA") == true)
        var changes = TopicChanges()
        changes["quota.messages"] = .unset
        changes["quota.bytes"] = .number(20)
        #expect(harness.administer(at: 2, .updateTopic(name: "news", changes)) == .done)
        let reply = harness.ask(node: 1, "PUB news and this is too much").first ?? ""
        let expected =
            "ERR QUOTA maximum bytes exceeded: the quota of topic news allows at most 20 bytes"
        #expect(reply.hasPrefix(expected), "\(reply)")
        #expect(harness.publish(node: 1, "news", "c") == 5)
    }

    @Test(arguments: 1...5 as ClosedRange<UInt64>)
    func `concurrent publishes fill the quota exactly`(seed: UInt64) {
        let harness = NodeHarness.news(seed: seed) { $0.quota.messages = 50 }
        let clients = (0..<3).map { harness.connect(to: $0) }
        for client in clients { harness.ask(client, (0..<40).map { "PUB news \($0)" }) }
        let replies = clients.flatMap { harness.answers($0) }
        #expect(replies.count == 120)
        #expect(replies.count { $0.hasPrefix("OK ") } == 50)
        #expect(replies.count { $0.hasPrefix("ERR QUOTA ") } == 70)
        for nodeIndex in 0..<3 {
            #expect(harness.run { harness.messages("news", nodeIndex).count == 50 })
        }
        let refused = (0..<3).compactMap { metric(harness, $0, "wiber_refused_quota_total") }
        #expect(refused.reduce(0, +) == 70)
    }

    // MARK: Disk quotas

    private func harness(nodes: Int, quota: UInt64) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.diskQuota = quota
        options.topics = [TopicConfiguration(name: "news", replicas: nodes)]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    private func metric(_ harness: NodeHarness, _ nodeIndex: Int, _ name: String) -> UInt64? {
        let metric = harness.machines[nodeIndex].core?.metrics().first { $0.name == name }
        return metric.map { UInt64($0.value) }
    }

    /// The actual size of a node's log files.
    private func fileBytes(_ harness: NodeHarness, _ nodeIndex: Int) -> UInt64 {
        let disk = harness.machines[nodeIndex].disk
        let paths = disk.paths.filter { $0.hasPrefix("wal/") || $0.hasSuffix(".seg") }
        return paths.reduce(0) { $0 + UInt64(disk.bytes($1).count) }
    }

    /// Publishes until a publish is refused, and returns the error.
    private func fillUp(_ harness: NodeHarness, at nodeIndex: Int) -> String {
        let client = harness.connect(to: nodeIndex)
        var reply = ""
        _ = harness.run(within: .seconds(120)) {
            if client.waiting <= 0 {
                reply = client.replies.last ?? ""
                if reply.isEmpty || reply.hasPrefix("OK ") {
                    harness.ask(client, "PUB news \(Self.text)")
                }
            }
            return reply.hasPrefix("ERR ")
        }
        harness.disconnect(client)
        return reply
    }

    @Test func `the reported data size equals the size of the files`() {
        let harness = harness(nodes: 3, quota: 1 << 40)
        for round in 0..<6 {
            for number in 0..<40 {
                #expect(harness.publish(node: 0, "news", "\(number) \(Self.text)") != nil)
            }
            if round == 3 {
                #expect(
                    harness.administer(at: 0, .purge(topic: "news", before: Sequence(90))) == .done
                )
            }
            harness.run(for: .seconds(5))
            for nodeIndex in 0..<3 {
                #expect(
                    metric(harness, nodeIndex, "wiber_data_bytes") == fileBytes(harness, nodeIndex)
                )
            }
        }
        #expect(harness.administer(at: 1, .deleteTopic(name: "news")) == .done)
        harness.run(for: .seconds(10))
        let (reported, actual) = (metric(harness, 0, "wiber_data_bytes"), fileBytes(harness, 0))
        #expect(reported == actual && actual > 100_000, "the files stay for a minute")
        harness.run(for: .seconds(90))
        #expect(metric(harness, 0, "wiber_data_bytes") == fileBytes(harness, 0))
        #expect(fileBytes(harness, 0) < actual)
    }

    @Test
    func `a single node stays below its quota, and resumes after a purge`() {
        let quota: UInt64 = 1 << 20
        let harness = harness(nodes: 1, quota: quota)
        #expect(harness.machines[0].core?.budget("disk_quota", "limit") == quota / 4 * 3)
        let reply = fillUp(harness, at: 0)
        let expected = "ERR DISK_FULL Node n1 has nearly reached its disk_quota of \(quota) bytes"
        #expect(reply.hasPrefix(expected), "\(reply)")
        #expect(reply.contains("`wiber doctor`") && !reply.contains("purge"))
        harness.run(for: .seconds(5))
        #expect(harness.machines[0].core?.budget("disk_quota", "exhausted") == 1)
        #expect(fileBytes(harness, 0) > quota / 2 && fileBytes(harness, 0) <= quota)
        #expect(harness.machines[0].core?.readiness() == nil, "Workers must reach a full node.")
        #expect(harness.ask(node: 0, "HISTORY news 1 1").first?.contains("xxx") == true)
        #expect(harness.administer(at: 0, .keep(topic: "news", newest: 20)) == .done)
        #expect(harness.run { harness.machines[0].core?.fullDisk == nil })
        #expect(harness.publish(node: 0, "news", "again") != nil)
        #expect(harness.machines[0].core?.readiness() == nil)
    }

    @Test func `a reload raises, lowers and removes the quota of a full node`() {
        let harness = harness(nodes: 1, quota: 1 << 20)
        #expect(fillUp(harness, at: 0).hasPrefix("ERR DISK_FULL"))
        let larger: [UInt64?] = [8_000_000, nil]
        for quota in larger {
            harness.handle(0, .diskLimitsReloaded(DiskLimits(quota: quota)))
            #expect(harness.run { harness.machines[0].core?.fullDisk == nil })
            #expect(harness.publish(node: 0, "news", "again") != nil)
            harness.handle(0, .diskLimitsReloaded(DiskLimits(quota: 100_000)))
            #expect(harness.run { harness.machines[0].core?.fullDisk != nil })
            let reply = harness.ask(node: 0, "PUB news more").first ?? ""
            #expect(reply.contains("disk_quota of 100000 bytes"), "\(reply)")
        }
        #expect(harness.firstSequence("news", 0) == 1)
    }

    @Test func `deletions inside a topic free space under the quota`() {
        let harness = harness(nodes: 1, quota: 1 << 20)
        #expect(harness.publish(node: 0, "news.kept", "text") == 1)
        #expect(fillUp(harness, at: 0).hasPrefix("ERR DISK_FULL"))
        let purge = AdminCommand.purgeSubject(topic: "news", subject: "news", before: nil, keep: 0)
        #expect(harness.administer(at: 0, purge) == .done)
        #expect(harness.run(within: .seconds(600)) { harness.machines[0].core?.fullDisk == nil })
        #expect(harness.publish(node: 0, "news", "again") != nil)
        #expect(harness.firstSequence("news", 0) == 1)
    }

    @Test func `leadership moves to a node that is below its quota`() throws {
        let harness = harness(nodes: 3, quota: 1 << 20)
        let leader = try #require(harness.leader("news"))
        var topic = TopicConfiguration(name: "own", replicas: 1)
        topic.subjects = ["own"]
        #expect(harness.administer(at: leader, .createTopic(topic)) == .done)
        let holder = try #require(
            harness.run { harness.leader("own") != nil } ? harness.leader("own") : nil
        )
        if holder != leader {
            let name = harness.machines[holder].name
            #expect(harness.administer(at: 0, .transfer(topic: "news", node: name)) == .done)
        }
        let client = harness.connect(to: holder)
        #expect(
            harness.run(within: .seconds(120)) {
                if client.waiting <= 0 { harness.ask(client, "PUB own \(Self.text)") }
                return harness.machines[holder].core?.fullDisk != nil
            }
        )
        #expect(harness.run { harness.leader("news").map { $0 != holder } ?? false })
        #expect(harness.publish(node: holder, "news", "x") != nil)
        let reply = harness.ask(node: holder, "PUB own more").first ?? ""
        #expect(
            reply.contains("disk_quota of 1048576 bytes, and no other node can take over"),
            "\(reply)"
        )
    }
}
