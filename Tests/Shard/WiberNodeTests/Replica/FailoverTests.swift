import Testing
import WiberBase

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("Failover")
struct FailoverTests {
    /// A cluster whose topic has one message, with its leader and one follower.
    private func harnessWithLeader(
        seed: UInt64 = 1
    ) throws -> (harness: NodeHarness, leader: Int, other: Int) {
        let harness = NodeHarness(nodes: 3, seed: seed)
        _ = harness.publish(node: 0, "news", "first")
        #expect(harness.run { harness.isSettled("news") })
        let leader = try #require(harness.leader("news"))
        return (harness, leader, (leader + 1) % 3)
    }

    @Test(arguments: 1...8)
    func `publishing resumes after the leader is killed, and nothing is lost`(seed: UInt64) throws {
        let (harness, leader, other) = try harnessWithLeader(seed: seed)
        let client = harness.connect(to: other)
        let clientHistory = ClientHistory()
        for round in 0..<40 {
            clientHistory.publish(harness, client, "news", count: 5)
            harness.run(for: .milliseconds(20))
            if round == 10 { harness.kill(leader) }
        }
        #expect(harness.answers(client).count == 200)
        #expect(client.replies.suffix(50).allSatisfy { Reply($0).sequence != nil })
        harness.start(leader)
        #expect(harness.run { harness.isSettled("news") })
        clientHistory.check(harness, "news")
    }

    @Test(arguments: 1...4)
    func `followers commit and then take over when the leader's disk hangs`(seed: UInt64) throws {
        let (harness, leader, other) = try harnessWithLeader(seed: seed)
        harness.machines[leader].isDiskHung = true
        for round in 0..<10 {
            let client = harness.connect(to: leader)
            harness.ask(client, "PUB news text")
            let replies = harness.answers(client, within: .seconds(2))
            #expect(replies.allSatisfy { $0.hasPrefix("OK ") } && replies.count == 1, "\(round)")
        }
        func leads(_ nodeIndex: Int) -> Bool {
            guard let core = harness.machines[nodeIndex].core else { return false }
            return core.slotOfName[Array("news".utf8)].map { core.groups[$0].isLeader } ?? false
        }
        #expect(harness.run { leads(other) || leads((leader + 2) % 3) })
        harness.machines[leader].isDiskHung = false
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.messages("news", leader).count == 11)
    }

    @Test(arguments: 1...4)
    func `a minority never acknowledges, and returns errors`(seed: UInt64) throws {
        let (harness, leader, other) = try harnessWithLeader(seed: seed)
        harness.isolate(leader)
        let minority = harness.connect(to: leader)
        harness.ask(minority, "PUB news lonely", "HISTORY news")
        harness.run(for: .seconds(8))
        #expect(minority.replies.allSatisfy { $0.hasPrefix("ERR ") })
        #expect(harness.publish(node: other, "news", "majority") == 2)
        harness.ask(minority, "PUB news later")
        harness.run(for: .seconds(8))
        #expect(minority.replies.last?.hasPrefix("ERR NO_LEADER") == true)
        harness.heal()
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.messages("news", leader).map(\.text) == ["first", "majority"])
    }

    @Test func `two of three down: no publish is acknowledged until one is back`() throws {
        let (harness, leader, other) = try harnessWithLeader()
        let last = 3 - leader - other
        harness.kill(leader)
        harness.cutPower(other)
        harness.run(for: .milliseconds(100))
        let client = harness.connect(to: last)
        harness.ask(client, "PUB news alone", "HISTORY news")
        let replies = harness.answers(client)
        #expect(replies.count == 2 && replies.allSatisfy { $0.hasPrefix("ERR NO_LEADER") })
        #expect(replies.allSatisfy { $0.contains(" are down. ") }, "\(replies)")
        #expect(replies.map { $0.contains("not stored") } == [true, false])
        harness.start(other)
        #expect(harness.run { harness.publish(node: last, "news", "again") != nil })
        #expect(!harness.messages("news", last).contains { $0.text == "alone" })
    }

    @Test(arguments: [false, true])
    func `everything acknowledged survives all nodes dying at once`(hasPower: Bool) throws {
        let (harness, _, _) = try harnessWithLeader()
        let clientHistory = ClientHistory()
        let clients = (0..<3).map { harness.connect(to: $0) }
        for _ in 0..<30 {
            for client in clients { clientHistory.publish(harness, client, "news", count: 3) }
            harness.run(for: .milliseconds(3))
        }
        for nodeIndex in 0..<3 {
            if hasPower { harness.kill(nodeIndex) } else { harness.cutPower(nodeIndex) }
        }
        harness.run(for: .seconds(1))
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        for machine in harness.machines { #expect(machine.failure == nil) }
        #expect(harness.run { harness.isSettled("news") })
        clientHistory.check(harness, "news")
        #expect(clientHistory.acknowledged > 50)
    }

    @Test(arguments: 0..<20 as Range<UInt64>)
    func `a reply lost in a connection reset blocks no later publish`(step: UInt64) throws {
        let (harness, leader, other) = try harnessWithLeader()
        let client = harness.connect(to: other)
        harness.ask(client, "PUB news lost")
        harness.run(for: Instant.Span(nanoseconds: step * 300_000))
        harness.resetLinks(from: leader, to: other)
        harness.run(for: .milliseconds(500))
        #expect(client.waiting == 0)
        #expect(harness.publish(node: other, "news", "next") != nil)
    }

    @Test func `a follower keeps its leader after a connection reset`() throws {
        let (harness, leader, other) = try harnessWithLeader()
        harness.resetLinks(from: other, to: leader)
        let isTried = harness.run(within: .seconds(5)) {
            harness.machines[other].core?.inspector.view(of: "news")?.leader == nil
        }
        #expect(!isTried)
    }

    @Test func `a node without a replica finds the new leader after a failover`() throws {
        let harness = NodeHarness(nodes: 5)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        #expect(harness.run { harness.isSettled("news") })
        let outsiders = (0..<5).filter { !harness.replicas("news").contains($0) }
        #expect(outsiders.count == 2)
        for nodeIndex in outsiders { #expect(harness.publish(node: nodeIndex, "news", "x") != nil) }
        harness.kill(try #require(harness.leader("news")))
        #expect(harness.run { harness.leader("news") != nil })
        for nodeIndex in outsiders { #expect(harness.publish(node: nodeIndex, "news", "y") != nil) }
    }

    @Test func `a proxied subscription resumes after all replicas have failed`()
        throws
    {
        let harness = NodeHarness(nodes: 5)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        #expect(harness.run { harness.isSettled("news") })
        let replicas = harness.replicas("news")
        let outsiders = (0..<5).filter { !replicas.contains($0) }
        let reader = harness.connect(to: outsiders[0])
        harness.ask(reader, "SUB news 1")
        #expect(harness.run { reader.messages.count == 1 })
        for nodeIndex in replicas + [outsiders[1]] { harness.kill(nodeIndex) }
        harness.start(replicas[0])
        harness.run(for: .seconds(5))  // Without a quorum, it cannot confirm the topic list.
        for nodeIndex in 0..<5 { harness.start(nodeIndex) }
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.publish(node: outsiders[1], "news", "second") == 2)
        #expect(harness.run { reader.messages.count == 2 })
    }

    @Test func `an orderly stop hands leadership over without an unknown outcome`() throws {
        let (harness, leader, other) = try harnessWithLeader()
        let client = harness.connect(to: other)
        for round in 0..<60 {
            harness.ask(client, "PUB news \(round)")
            harness.run(for: .milliseconds(10))
            if round == 20 { harness.handle(leader, .shutdown) }
        }
        #expect(harness.answers(client).allSatisfy { Reply($0).sequence != nil })
        #expect(harness.machines[leader].core == nil)
        harness.start(leader)
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.messages("news", leader).count == 61)
    }

    @Test func `a returning node catches up from memory and disk`() throws {
        let (harness, leader, other) = try harnessWithLeader()
        harness.kill(other)
        let client = harness.connect(to: leader)
        for round in 0..<10 {
            harness.ask(
                client,
                (0..<50).map { "PUB news \(round)-\($0)-\(String(repeating: "y", count: 80))" }
            )
            #expect(harness.answers(client).count == 50 * (round + 1))
        }
        harness.start(other)
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.messages("news", other) == harness.messages("news", leader))
        #expect(harness.digests("news", other) == harness.digests("news", leader))
    }

    @Test func `a wiped node under its old id is refused, naming replace-node`() throws {
        let (harness, leader, other) = try harnessWithLeader()
        harness.wipe(other)
        harness.start(other)
        #expect(harness.run { harness.machines[other].failure != nil })
        #expect(harness.machines[other].failure?.contains("replace-node n\(other + 1)") == true)
        #expect(harness.publish(node: leader, "news", "still") == 2)
    }

    @Test func `data of another cluster is refused with advice`() {
        let harness = NodeHarness()
        let stranger = NodeHarness(nodes: 3, seed: 99)
        #expect(harness.publish(node: 0, "news", "x") == 1)
        #expect(stranger.publish(node: 0, "news", "x") == 1)
        harness.kill(2)
        stranger.kill(2)
        harness.machines[2].disk = stranger.machines[2].disk
        harness.start(2)
        #expect(harness.run { harness.machines[2].failure != nil })
        #expect(harness.machines[2].failure?.contains("its own data directory") == true)
        #expect(harness.publish(node: 0, "news", "y") == 2)
    }

    @Test func `request tokens are unique, even across restarts`() throws {
        let (harness, leader, other) = try harnessWithLeader()
        var numbers: Set<UInt64> = []
        for nodeIndex in [leader, other, other, leader] {
            harness.kill(nodeIndex)
            harness.start(nodeIndex)
            let core = try #require(harness.machines[nodeIndex].core)
            for _ in 0..<100 { #expect(numbers.insert(core.shard.token()).inserted) }
        }
    }
}
