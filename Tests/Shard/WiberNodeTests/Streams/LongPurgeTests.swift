import Testing
import WiberBase
import WiberShardContext

@testable import WiberBroker
@testable import WiberNode
@testable import WiberReplica
@testable import WiberTopic

@Suite("Purges that take longer than other commands may")
struct LongPurgeTests {
    private let purge = AdminCommand.purgeSubject(topic: "S", subject: "s.a", before: nil, keep: 0)

    /// A stream without an index, whose only message on `s.a` is the first, and is on disk.
    private func harness(nodes: Int) -> NodeHarness {
        let harness = NodeHarness.stream(nodes: nodes, replicas: nodes)
        harness.store(letters: "a")
        harness.fill("s.b")
        #expect(harness.run { (0..<nodes).allSatisfy { harness.isCold("S", $0) } })
        return harness
    }

    @Test(arguments: [0, 1])
    func `a command waits for its purge, also on a follower`(distance: Int) throws {
        let harness = harness(nodes: 3)
        let node = (try #require(harness.leader("S")) + distance) % 3
        harness.slowReads = .seconds(8)
        harness.after(.seconds(1)) { $0.slowReads = nil }
        #expect(harness.administer(at: node, within: .seconds(20), purge) == .done)
        #expect(harness.sequences(node, of: "S").first == 2)
    }

    @Test func `a JetStream purge waits for as long as the index grows`() {
        let harness = harness(nodes: 1)
        harness.slowReads = .seconds(4)
        harness.after(.seconds(11)) { $0.slowReads = nil }
        let (client, json) = (harness.natsClient(0), #"{"filter":"s.a"}"#)
        let head = "PUB $JS.API.STREAM.PURGE.S ack.\(client.name) \(json.utf8.count)"
        harness.send(client, Array("\(head)\r\n\(json)\r\n".utf8))
        #expect(harness.run { client.replies.contains { $0.number(of: "purged") == 1 } })
    }

    @Test func `a stalled purge says so, and deletes nothing afterwards`() {
        let harness = harness(nodes: 1)
        harness.slowReads = .seconds(40)
        let outcome = harness.administer(at: 0, within: .seconds(39), purge)
        #expect(outcome == .failed(.unknown, PurgeWatch.stalledText))
        harness.slowReads = nil
        harness.run(for: .seconds(15))
        #expect(harness.sequences(0, of: "S").first == 1)
    }

    @Test func `a purge that a new retention hold cuts short does not succeed`() throws {
        let harness = harness(nodes: 1)
        let core = try #require(harness.machines[0].core)
        let slot = try #require(core.slotOfName[Array("S".utf8)])
        harness.slowReads = .seconds(4)
        harness.after(.seconds(1)) {
            $0.slowReads = nil
            core.groups[slot].configuration.keepFrom = 1
            core.groups[slot].topic.configure(core.groups[slot].configuration)
        }
        let outcome = harness.administer(at: 0, within: .seconds(20), purge)
        #expect(outcome == .failed(.unknown, Purger.heldText))
        #expect(harness.sequences(0, of: "S").first == 1)
    }

    @Test func `a follower stops waiting when the leader fails`() throws {
        let harness = harness(nodes: 3)
        let leader = try #require(harness.leader("S"))
        harness.slowReads = .seconds(20)
        harness.after(.seconds(7)) { $0.kill(leader) }
        let outcome = harness.administer(at: (leader + 1) % 3, within: .seconds(12), purge)
        #expect(outcome?.isLate == true)
    }
}
