import Testing
import WiberBase
import WiberJetStream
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
        #expect(loads.allSatisfy { $0.jobs == nil })
    }

    @Test func `a queue counts its outcomes, and the wait before each first attempt`() throws {
        let desk = JobDesk(["ack_wait": "5s"])
        let reader = LoadReader(try #require(desk.harness.machines[0].core))
        func load() throws -> JobLoad {
            try #require(reader.leaderLoads(from: .start).loads.compactMap(\.jobs).first)
        }
        desk.add("late", delay: "10s")
        desk.harness.run(for: .seconds(30))
        #expect(try load().levels == [1, 0])
        desk.work(1)
        #expect((19_000_000...22_000_000).contains(try load().levels[1]))

        desk.add("a", in: .retrying)
        desk.add("b", in: .dead)
        desk.add("c", in: .canceled)
        desk.add("d", in: .running)
        desk.answer(#"-NAK {"release":true}"#)
        #expect(desk.pull())
        desk.harness.run(for: .seconds(6))
        #expect(try load().counts.prefix(4) == [1, 3, 1, 4] && load().levels == [0, 0])
        #expect((19_000_000...23_000_000).contains(try load().counts[4]))
    }
}
