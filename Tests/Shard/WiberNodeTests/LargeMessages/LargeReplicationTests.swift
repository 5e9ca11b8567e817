import TestDisk
import Testing
import WiberBase
import WiberPeerProtocol
import WiberRaft

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("Large messages between nodes")
struct LargeReplicationTests {
    private let payload = LargePayload()

    /// A cluster in which a large frame takes several seconds, at 1.25 MiB a second.
    private func slowCluster() -> NodeHarness {
        let harness = NodeHarness.large {
            $0.limits.partWindowBytes = 1
            $0.limits.partBytes = 25 << 10
        }
        harness.linkDelay = .milliseconds(10)
        return harness
    }

    private func term(_ harness: NodeHarness, _ nodeIndex: Int) -> Term? {
        let core = harness.machines[nodeIndex].core
        return core?.slotOfName[Array("S".utf8)].flatMap { core?.groups[$0].raft?.currentTerm }
    }

    @Test func `a publish through a follower reaches nodes with a lower max_payload`() throws {
        let harness = NodeHarness.large()
        let (leader, follower, other) = try harness.roles()
        for nodeIndex in [leader, other] {
            harness.handle(nodeIndex, .limitsReloaded(ClientLimits()))
        }
        var longestWrite = 0
        harness.onPeerWrite = { longestWrite = max(longestWrite, $2.count) }
        #expect(harness.store(payload, at: follower).number(of: "seq") == 1)
        #expect(harness.run { harness.isSettled("S") })
        #expect((0..<3).allSatisfy { harness.largePayloads("S", $0) == [payload.checksum] })
        #expect(longestWrite < payload.bytes.count)
        #expect((0..<3).map { harness.counter("peer_large_frames", $0) }.sorted() == [0, 1, 2])
        #expect(harness.store(payload, at: leader) == "-ERR 'Maximum Payload Violation'")
    }

    @Test func `a slow large message delays no other topic, and causes no election`() throws {
        let harness = slowCluster()
        harness.stream("T", #""subjects":["t"],"num_replicas":3"#)
        let (leader, follower, _) = try harness.roles()
        let before = term(harness, leader)
        let client = harness.natsClient(follower)
        let reply = "ack.\(client.name)"
        harness.send(
            client,
            payload.publish(to: "s.a \(reply)") + "PUB s.b \(reply) 1\r\nx\r\n".utf8
        )
        var rounds = 0
        while client.messages.count < 2, rounds < 400 {
            let start = harness.now
            #expect(harness.publish(node: rounds % 3, "t", "small") != nil)
            #expect(harness.now.since(start) < .milliseconds(200))
            rounds += 1
        }
        #expect(rounds > 50)
        #expect(harness.run { client.messages.count == 2 })
        #expect(client.replies.compactMap { $0.number(of: "seq") } == [1, 2])
        #expect(harness.kept("S").map(\.subject) == ["s.a", "s.b"])
        #expect(term(harness, leader) == before && harness.leader("S") == leader)
        #expect(harness.counter("peer_large_frames", leader) == 2)
    }

    @Test func `a core message is overtaken by other publishers, but not by its own`() {
        let harness = slowCluster()
        let (subscriber, first, second) = (
            harness.natsClient(1), harness.natsClient(0), harness.natsClient(0)
        )
        harness.send(subscriber, Array("SUB c.* 2\r\n".utf8))
        harness.run(for: .milliseconds(100))
        let head = Array("PUB c.before 1\r\nx\r\n".utf8)
        harness.send(first, head + payload.publish(to: "c.large") + "PUB c.after 1\r\nx\r\n".utf8)
        harness.run(for: .milliseconds(100))
        #expect(harness.isPaused(first))
        harness.send(second, Array("PUB c.other 1\r\nx\r\n".utf8))
        #expect(harness.run { subscriber.messages.count == 4 })
        let subjects = subscriber.messages.map { $0.split(separator: " ")[1] }
        #expect(subjects == ["c.before", "c.other", "c.large", "c.after"])
        #expect(payload.count(in: subscriber) == 1)
        #expect(!harness.isPaused(first))
    }

    @Test(arguments: [true, false])
    func `replication continues after a link ends in the middle of a frame`(isOutgoing: Bool) throws
    {
        let harness = slowCluster()
        let (leader, follower, other) = try harness.roles()
        harness.kill(other)
        harness.send(harness.natsClient(leader), payload.publish(to: "s.a"))
        harness.run(for: .seconds(1))
        #expect(harness.machines[leader].core?.metric("wiber_peer_large_frame_bytes") != 0)
        harness.resetLinks(from: isOutgoing ? leader : follower, to: isOutgoing ? follower : leader)
        harness.linkDelay = .seconds(0)
        harness.run(for: .seconds(5))
        #expect(harness.largePayloads("S", follower) == [payload.checksum])
        #expect(harness.machines[leader].core?.metric("wiber_peer_large_frame_bytes") == 0)
    }

    @Test func `a node that was away catches up after max_payload is lowered`() throws {
        let harness = NodeHarness.large { $0.limits.catchUpBytes = 1 }
        let (leader, _, other) = try harness.roles()
        harness.kill(other)
        let payloads = [payload, LargePayload("y"), LargePayload("z", mebibytes: 3)]
        for payload in payloads { #expect(harness.store(payload, at: leader).contains("seq")) }
        harness.lowerMaxPayload()
        #expect(harness.largePayloads("S", other) == payloads.map(\.checksum))
        #expect(harness.counter("catch_up_bytes", other) > 5 << 20)
    }

    @Test func `a snapshot can start with a large message`() throws {
        let harness = NodeHarness.large(#""max_msgs":1"#) {
            $0.limits.replicaAbsence = .milliseconds(200)
        }
        let (leader, _, other) = try harness.roles()
        harness.kill(other)
        harness.run(for: .seconds(1))
        let last = LargePayload("y")
        harness.store(payload, at: leader)
        harness.store(last, at: leader)
        #expect(
            harness.run(within: .seconds(60)) {
                harness.segments("S", leader).count == 1
                    && harness.chunks("S", leader).first?.isLarge == true
            }
        )
        harness.start(other)
        #expect(harness.run { harness.isSettled("S") })
        #expect(harness.largePayloads("S", other) == [last.checksum])
        #expect(harness.logLines.contains { $0.contains("snapshot sent") })
    }

    @Test func `the scrub repairs a large message from another replica`() throws {
        let harness = NodeHarness.large {
            $0.limits.scrubBytesPerSecond = 4 << 20
            ($0.limits.scrubDelay, $0.limits.scrubInterval) = (.seconds(1), .seconds(5))
        }
        let (leader, follower, _) = try harness.roles()
        harness.store(payload, at: leader)
        harness.fill("s.fill", rounds: 10)
        harness.run(for: .seconds(1))
        let path = try #require(harness.segments("S", follower).first)
        let intact = CRC32C.checksum(harness.machines[follower].disk.bytes(path))
        harness.flip(path, bit: 8 << 21, on: follower)
        #expect(CRC32C.checksum(harness.machines[follower].disk.bytes(path)) != intact)
        harness.run(for: .seconds(10))
        #expect(CRC32C.checksum(harness.machines[follower].disk.bytes(path)) == intact)
    }
}
