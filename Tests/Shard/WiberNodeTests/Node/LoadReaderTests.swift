import Testing
import WiberBase
import WiberNode

@Suite("Readings for the charts")
struct LoadReaderTests {
    @Test func `bounded slices cover a topic and each of its consumers once`() throws {
        let harness = NodeHarness.single { _ in }
        harness.store(subjects: ["s.a", "s.b", "s.c"])
        harness.addConsumers((0..<600).map { ("C\($0)", #""deliver_policy":"all""#) })
        let reader = LoadReader(try #require(harness.machines[0].core))
        let first = reader.leaderLoads(from: .start)
        let second = reader.leaderLoads(from: try #require(first.next))
        #expect(first.loads.count <= 512 && second.next == nil)
        let loads = first.loads + second.loads
        #expect(loads.count == 601 && Set(loads.map { $0.consumer?.name }).count == 601)
        #expect(loads[0].counts == [3, 0] && loads.allSatisfy { $0.levels?.0 == 3 })
    }
}
