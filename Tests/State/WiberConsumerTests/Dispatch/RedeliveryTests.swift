import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Acknowledgements and redelivery")
struct RedeliveryTests {
    let rig = Rig()

    @Test func `an ack for an unknown delivery changes nothing, and is not confirmed`() throws {
        rig.publish("a", "a")
        rig.create { $0.ackPolicy = .all }
        rig.pull(1)
        try rig.flush()
        rig.pull(1)
        try rig.failOver()
        #expect(!rig.ack(2))
        var stale = rig.host.deliveries[0].delivery
        stale.time = stale.time.previous
        let isConfirmed = rig.dispatcher.acknowledge(.ack, of: stale, rig.host)
        #expect(!isConfirmed)
        #expect(rig.info.ackPending == 1)
        #expect(rig.pull(1) == ["s2/c2/d1/p0"])
        #expect(rig.ack(2))
        #expect(rig.floor == "c2/s2")
    }

    @Test func `work in progress restarts the ack wait`() throws {
        rig.publish("a")
        rig.create()
        rig.pull(2) { _ in }
        try rig.flush()
        rig.wait(milliseconds: 20_000)
        rig.ack(1, .inProgress)
        #expect(rig.dispatcher.urgency == .now)
        #expect(rig.wait(milliseconds: 29_000).isEmpty)
        #expect(rig.wait(milliseconds: 1_000) == ["s1/c2/d2/p0"])
    }

    @Test func `endless redeliveries are logged only when their count doubles`() throws {
        rig.publish("a")
        rig.create { $0.push.subject = "out" }
        rig.run()
        try rig.flush()
        var logged: [UInt64] = []
        for count in 2...20 as ClosedRange<UInt64> {
            rig.wait(milliseconds: 30_000)
            if rig.dispatcher.urgency > .whenever, try rig.flush() > 0 { logged.append(count) }
        }
        #expect(logged == [2, 4, 8, 16])
    }

    @Test func `a long nak delay outlives the leader`() throws {
        rig.publish("a")
        rig.create()
        rig.pull(1)
        rig.ack(1, .nak(delay: 100 * FakeHost.second))
        try rig.flush()
        rig.wait(milliseconds: 10_000)
        try rig.failOver()
        rig.pull(1) { _ in }
        #expect(rig.wait(milliseconds: 89_999).isEmpty)
        #expect(rig.wait(milliseconds: 100) == ["s1/c2/d2/p0"])
    }

    @Test func `an exhausted message stays exhausted after a failover, until a late ack`() throws {
        rig.publish("a")
        rig.create { $0.deliveriesMax = 2 }
        rig.pull(5) { _ in }
        #expect(rig.wait(milliseconds: 100_000) == ["s1/c2/d2/p0"])
        #expect(rig.host.events == [.exhausted(Sequence(1), deliveries: 2)])
        try rig.flush()
        try rig.failOver()
        #expect(rig.pull(1).isEmpty)
        #expect((rig.info.redelivered, rig.floor) == (1, "c0/s0"))
        #expect(rig.ack(1))
        #expect((rig.info.redelivered, rig.floor) == (0, "c2/s1"))
    }

    @Test func `a share of the acks is sampled`() {
        for _ in 0..<10 { rig.publish("a") }
        rig.create { $0.sampleFrequency = "30%" }
        rig.pull(10)
        for sequence in 1...10 as ClosedRange<UInt64> { rig.ack(sequence) }
        #expect(rig.host.events.count == 3)
    }
}
