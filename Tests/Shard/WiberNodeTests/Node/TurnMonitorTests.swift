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

    @Test(arguments: [2, 120, 290] as [UInt64])
    func `a client is named only if the turn has used the CPU`(milliseconds: UInt64) throws {
        let harness = NodeHarness(nodes: 1)
        let client = harness.connect(to: 0)
        harness.run(for: .seconds(1))
        let core = try #require(harness.machines[0].core)
        core.detectPauses { milliseconds * 1_000_000 }
        var timing = TurnTiming()
        timing.add(.input(client.connection), took: .milliseconds(300))
        core.record(timing)
        harness.run(for: .milliseconds(200))
        let line = harness.logLines.first { $0.contains("slow turn") } ?? ""
        let cause = milliseconds == 2 ? "a pause by the machine" : "input from client"
        #expect(line.contains("cause=\(cause)"))
        #expect(line.contains("cpu_ms=\(milliseconds)"))
    }

    @Test func `the loop's load is that of the last minute, by CPU time or by its turns`() throws {
        let harness = NodeHarness(nodes: 1)
        let core = try #require(harness.machines[0].core)
        var (now, cpu) = (Instant.zero, UInt64(0))
        func percent(afterSeconds count: Int, cpu used: UInt64, turns: UInt64) -> UInt64? {
            for _ in 0..<count {
                var timing = TurnTiming()
                timing.add(.end, took: .milliseconds(turns))
                core.record(timing)
                (now, cpu) = (now + .seconds(1), cpu + used)
                core.recordLoop(cpuTime: .milliseconds(cpu), at: now)
            }
            return String(decoding: core.usageJSON(), as: UTF8.self).number(of: "loop_busy_percent")
        }
        #expect(percent(afterSeconds: 31, cpu: 800, turns: 50) == 40)
        #expect(percent(afterSeconds: 60, cpu: 800, turns: 50) == 80)
        #expect(percent(afterSeconds: 60, cpu: 10, turns: 90) == 9)
        #expect(core.metric("wiber_event_loop_busy_seconds_total") == 77)
    }
}
