import TestDisk
import Testing
import WiberBase
import WiberTopic

@testable import WiberLog
@testable import WiberNode
@testable import WiberRepair
@testable import WiberShardContext

@Suite("Erasure from every replica's disk")
struct EraseTests {
    private static let secret = "the-secret-that-nobody-may-find"

    private func harness(
        seed: UInt64 = 1,
        _ change: (inout TopicConfiguration) -> Void = { _ in }
    ) -> NodeHarness {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        change(&topic)
        var options = NodeHarness.Options()
        options.seed = seed
        options.topics = [topic]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    private func filesContainingSecret(_ harness: NodeHarness, _ text: String = secret) -> [String]
    {
        let bytes = Array(text.utf8)
        return harness.machines.flatMap { machine in
            machine.disk.paths.filter { path in
                let file = machine.disk.bytes(path)
                return file.count >= bytes.count
                    && (0...file.count - bytes.count).contains {
                        file[$0] == bytes[0] && file[$0..<$0 + bytes.count].elementsEqual(bytes)
                    }
            }.map { "\(machine.name): \($0)" }
        }
    }

    private func isDone(_ harness: NodeHarness) -> Bool {
        harness.machines.allSatisfy { machine in
            machine.core.map { $0.inspector.erasures == 0 && !$0.repair.eraser.isErasing } ?? true
        }
    }

    private func erase(
        _ harness: NodeHarness,
        _ sequence: UInt64,
        at nodeIndex: Int = 0
    ) -> AdminOutcome? {
        harness.administer(at: nodeIndex, .erase(topic: "news", Sequence(sequence)))
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a message that was just published is erased everywhere, and its neighbours stay`(
        seed: UInt64
    ) throws {
        let harness = harness(seed: seed)
        #expect(harness.publish(node: 0, "news", "before") == 1)
        #expect(harness.publish(node: 1, "news", Self.secret) == 2)
        #expect(harness.publish(node: 2, "news", "after") == 3)
        #expect(filesContainingSecret(harness).count >= 3)
        #expect(erase(harness, 2, at: 1) == .done)
        #expect(harness.run(within: .seconds(30)) { isDone(harness) && harness.isSettled("news") })
        #expect(filesContainingSecret(harness) == [])
        for nodeIndex in 0..<3 {
            let history = harness.ask(node: nodeIndex, "HISTORY news 1 10").first ?? ""
            #expect(history.contains("\"count\":2") && history.contains("after"))
            #expect(harness.counter("erasures", nodeIndex) > 0)
        }
        for nodeIndex in 0..<3 { harness.cutPower(nodeIndex) }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        #expect(harness.run { harness.isSettled("news") && isDone(harness) })
        #expect(filesContainingSecret(harness) == [])
        #expect(harness.publish(node: 0, "news", "more") == 4)
    }

    @Test func `deny_delete allows the erasure of a deleted message only`() {
        let harness = harness { $0.stream.deniesDelete = true }
        #expect(harness.publish(node: 0, "news", Self.secret) == 1)
        #expect(harness.publish(node: 0, "news", "after") == 2)
        #expect(erase(harness, 1)?.refusal?.contains("deny_delete") == true)
        #expect(erase(harness, 3)?.refusal?.contains("never existed") == true)
        #expect(harness.administer(at: 0, .keep(topic: "news", newest: 1)) == .done)
        #expect(erase(harness, 1) == .done)
        #expect(harness.run(within: .seconds(30)) { isDone(harness) && harness.isSettled("news") })
        #expect(filesContainingSecret(harness) == [])
    }

    @Test func `a message in a nearly full segment is erased`() throws {
        let harness = harness()
        #expect(harness.publish(node: 0, "news", Self.secret) == 1)
        harness.fill("news")
        #expect((0..<3).allSatisfy { harness.isCold("news", $0) })
        #expect(erase(harness, 1) == .done)
        #expect(harness.run(within: .seconds(30)) { isDone(harness) })
        #expect(filesContainingSecret(harness) == [])
        for nodeIndex in 0..<3 {
            let status = harness.machines[nodeIndex].core?.topicJSON("news") ?? []
            #expect(String(decoding: status, as: UTF8.self).contains("\"first_sequence\":2,"))
        }
    }

    @Test func `a message that was removed before can still be erased`() throws {
        let harness = harness()
        #expect(harness.publish(node: 0, "news", "first") == 1)
        #expect(harness.publish(node: 0, "news", Self.secret) == 2)
        #expect(harness.administer(at: 0, .remove(topic: "news", Sequence(2))) == .done)
        #expect(harness.publish(node: 0, "news", "last") == 3)
        #expect(!filesContainingSecret(harness).isEmpty)
        #expect(erase(harness, 2) == .done)
        #expect(harness.run(within: .seconds(30)) { isDone(harness) })
        #expect(filesContainingSecret(harness) == [])
        let status = String(
            decoding: harness.machines[0].core?.topicJSON("news") ?? [],
            as: UTF8.self
        )
        #expect(status.contains("\"messages\":2,"))
        guard let text = erase(harness, 9)?.refusal else {
            Issue.record("message 9 was erased")
            return
        }
        #expect(text == "Message 9 never existed in topic news.")
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `a pending erasure completes after crashes`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        harness.fill("news", rounds: 20)
        let sequence = try #require(harness.publish(node: 0, "news", Self.secret))
        harness.fill("news", rounds: 10)
        #expect(erase(harness, sequence) == .done)
        for round in 0..<3 {
            harness.run(for: .milliseconds(30 * seed))
            for nodeIndex in 0..<3 {
                if (seed + UInt64(round)).isMultiple(of: 2) {
                    harness.kill(nodeIndex)
                } else {
                    harness.cutPower(nodeIndex)
                }
            }
            for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        }
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") && isDone(harness) })
        #expect(filesContainingSecret(harness) == [])
    }

    @Test func `a node that was down erases the message when it returns`() throws {
        let harness = harness()
        let sequence = try #require(harness.publish(node: 0, "news", Self.secret))
        harness.kill(2)
        #expect(harness.run { harness.leader("news") != nil })
        #expect(erase(harness, sequence) == .done)
        harness.fill("news", rounds: 10)
        #expect(harness.run(within: .seconds(30)) { isDone(harness) })
        #expect(
            filesContainingSecret(harness).allSatisfy { $0.hasPrefix("n3") }
                && !filesContainingSecret(harness).isEmpty
        )
        harness.start(2)
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.run(within: .seconds(30)) { isDone(harness) })
        #expect(filesContainingSecret(harness) == [])
    }

    @Test func `a message with an ID is erased at once, and its ID stays in effect`() throws {
        let harness = harness { $0.dedupWindow = 3_600_000_000_000 }
        #expect(harness.ask(node: 0, "PUBID news one \(Self.secret)") == ["OK 1"])
        #expect(harness.publish(node: 0, "news", "other") == 2)
        #expect(erase(harness, 1) == .done)
        #expect(harness.run(within: .seconds(30)) { isDone(harness) })
        #expect(filesContainingSecret(harness) == [])
        for nodeIndex in 0..<3 { harness.cutPower(nodeIndex) }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.ask(node: 1, "PUBID news one again") == ["OK 1 duplicate"])
    }

    @Test func `an erasure waits for a running backup`() throws {
        let harness = harness()
        #expect(harness.publish(node: 0, "news", "first") == 1)
        #expect(harness.publish(node: 0, "news", Self.secret) == 2)
        let leader = try #require(harness.leader("news"))
        let backup = try #require(harness.beginBackup("news", at: leader))
        #expect(erase(harness, 2, at: leader) == .done)
        harness.run(for: .seconds(3))
        #expect(harness.machines[leader].core?.inspector.erasures == 1)
        #expect(harness.administer(at: leader, .endBackup(backup.session)) == .done)
        #expect(harness.run(within: .seconds(30)) { isDone(harness) })
        #expect(filesContainingSecret(harness) == [])
    }
}
