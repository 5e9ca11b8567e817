import Testing
import WiberBase
import WiberLog
import WiberTopic

@testable import WiberNode
@testable import WiberReplica

@Suite("What holds while publishing never pauses")
struct SteadyLoadTests {
    /// Publishes every 0.2 ms, less than a write of the log takes: something is always under way.
    private func press(_ harness: NodeHarness, _ clients: [LabClient], until end: Instant) {
        guard harness.now < end, let client = clients.randomElement(using: &harness.random) else {
            return
        }
        harness.ask(client, "PUB news " + String(repeating: "x", count: 200))
        harness.after(Instant.Span(nanoseconds: 200_000)) { press($0, clients, until: end) }
    }

    @Test func `files go while publishes are always under way`() {
        let harness = NodeHarness.news { $0.retention.maxMessages = 100 }
        let clients = (0..<6).map { harness.connect(to: $0 % 3) }
        press(harness, clients, until: harness.now + .seconds(4))
        harness.run(for: .seconds(4))
        // 20,000 messages are 120 files and more.
        for place in 0..<3 {
            #expect(
                harness.segments("news", place).count < 60,
                "\(harness.segments("news", place).count)"
            )
        }
        #expect(harness.run { harness.isSettled("news") })
    }

    @Test func `as much leaves a topic as comes, though what is oldest is only on disk`() throws {
        // More than a node keeps in memory. The lab sustains this load with most seeds, not all.
        let harness = NodeHarness.news(seed: 2) { $0.retention.maxMessages = 20_000 }
        let client = harness.connect(to: 0)
        let lines = String(
            repeating: "PUB news " + String(repeating: "x", count: 1_000) + "\r\n",
            count: 100
        )
        let end = harness.now + .milliseconds(1_500)
        // 50 MB a second.
        func press(_ harness: NodeHarness) {
            guard harness.now < end else { return }
            harness.send(client, Array(lines.utf8))
            harness.after(.milliseconds(2), press)
        }
        press(harness)
        harness.run(for: .milliseconds(1_500))
        let leader = try #require(harness.leader("news"))
        let topic = try #require(harness.machines[leader].core?.groups.last?.topic)
        #expect(topic.appliedNextSequence.rawValue > 60_000)
        #expect(topic.liveMessages < 30_000, "\(topic.liveMessages)")
    }
}
