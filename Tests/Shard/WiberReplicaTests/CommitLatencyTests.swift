import Testing
import WiberBase

@testable import WiberReplica
@testable import WiberShardContext

@Suite("Commit latency")
struct CommitLatencyTests {
    @Test func `entries are timed until their commit, but not across a role change`() {
        var latencies = CommitLatency()
        latencies.appended(LogIndex(1), inGroupAt: GroupSlot(offset: 2), at: .zero)
        latencies.appended(LogIndex(2), inGroupAt: GroupSlot(offset: 2), at: .zero)
        latencies.committed(
            through: LogIndex(9),
            inGroupAt: GroupSlot(offset: 1),
            at: .zero + .seconds(1)
        )
        latencies.committed(
            through: LogIndex(1),
            inGroupAt: GroupSlot(offset: 2),
            at: .zero + .milliseconds(3)
        )
        latencies.forgetAppends(inGroupAt: GroupSlot(offset: 2))
        latencies.committed(
            through: LogIndex(2),
            inGroupAt: GroupSlot(offset: 2),
            at: .zero + .seconds(1)
        )
        #expect(latencies.histogram.counts.reduce(0, +) == 1)
        #expect(latencies.histogram.sumMicroseconds == 3_000)
    }
}
