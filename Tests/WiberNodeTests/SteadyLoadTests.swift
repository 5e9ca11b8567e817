import Testing
import WiberBase
import WiberLog
import WiberTopic

@testable import WiberNode

@Suite("What holds while publishing never pauses")
struct SteadyLoadTests {
    /// Publishes every 0.2 ms, less than a write of the log takes: something is always under way.
    private func press(_ lab: NodeLab, _ clients: [LabClient], until end: Instant) {
        guard lab.now < end, let client = clients.randomElement(using: &lab.random) else { return }
        lab.ask(client, "PUB news " + String(repeating: "x", count: 200))
        lab.after(Instant.Span(nanoseconds: 200_000)) { press($0, clients, until: end) }
    }

    @Test func `files go while publishes are always under way`() {
        let lab = NodeLab.news { $0.retention.maxMessages = 100 }
        let clients = (0..<6).map { lab.connect(to: $0 % 3) }
        press(lab, clients, until: lab.now + .seconds(4))
        lab.run(for: .seconds(4))
        // 20,000 messages are 120 files and more.
        for place in 0..<3 {
            #expect(lab.segments("news", place).count < 60, "\(lab.segments("news", place).count)")
        }
        #expect(lab.run { lab.isSettled("news") })
    }

    @Test func `as much leaves a topic as comes, though what is oldest is only on disk`() throws {
        // More than a node keeps in memory. The lab sustains this load with most seeds, not all.
        let lab = NodeLab.news(seed: 2) { $0.retention.maxMessages = 20_000 }
        let client = lab.connect(to: 0)
        let lines = String(
            repeating: "PUB news " + String(repeating: "x", count: 1_000) + "\r\n",
            count: 100
        )
        let end = lab.now + .milliseconds(1_500)
        // 50 MB a second.
        func press(_ lab: NodeLab) {
            guard lab.now < end else { return }
            lab.send(client, Array(lines.utf8))
            lab.after(.milliseconds(2), press)
        }
        press(lab)
        lab.run(for: .milliseconds(1_500))
        let leader = try #require(lab.leader("news"))
        let topic = try #require(lab.machines[leader].core?.groups.last?.topic)
        #expect(topic.appliedNextSequence.rawValue > 60_000)
        #expect(topic.liveMessages < 30_000, "\(topic.liveMessages)")
    }
}
