import Testing
import WiberBase
import WiberNode
import WiberShardContext

@Suite("The report of slow turns")
struct TurnMonitorTests {
    @Test func `a slow turn is logged with its client, and shows in the metrics for a minute`()
        throws
    {
        let harness = NodeHarness(nodes: 1)
        let client = harness.connect(to: 0)
        harness.run(for: .seconds(1))
        let core = try #require(harness.machines[0].core)
        func longest() -> Double? {
            core.metrics().first { $0.name == "wiber_longest_turn_seconds" }?.value
        }
        for milliseconds: UInt64 in [90, 240, 140] {
            var timing = TurnTiming()
            timing.add(.input(client.connection), took: .milliseconds(milliseconds))
            timing.add(.end, took: .milliseconds(10))
            core.record(timing)
        }
        harness.run(for: .milliseconds(200))
        let lines = harness.logLines.filter { $0.contains("slow turn") }
        #expect(lines.count == 1)
        #expect(lines.first?.contains("ms=250 cause=input from client \(client.name)") == true)
        #expect(core.metrics().first { $0.name == "wiber_slow_turns_total" }?.value == 2)
        for expected in [0.25, 0] {
            harness.run(for: .seconds(61))
            core.record(TurnTiming())
            #expect(longest() == expected)
        }
    }
}
