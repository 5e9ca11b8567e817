import Testing
import WiberBase

@testable import WiberConsumer

@Suite("The timers that a new leader inherits")
struct TakeoverTests {
    let rig = Rig()

    /// Checks that a waiting client gets its first message after `seconds`, or at most 0.1 s later.
    private func expectDelivery(after seconds: UInt64, at source: SourceLocation = #_sourceLocation)
    {
        #expect(rig.pull(1) { _ in }.isEmpty, sourceLocation: source)
        #expect(rig.wait(milliseconds: 1_000 * seconds - 1).isEmpty, sourceLocation: source)
        #expect(rig.wait(milliseconds: 100).count == 1, sourceLocation: source)
    }

    /// Fills a window of two messages twice, and acknowledges the first two.
    private func turnWindowOver() throws {
        rig.publish("a", "a", "a", "a", "a")
        rig.create { $0.ackPendingMax = 2 }
        rig.pull(2)
        #expect(rig.ack(1) && rig.ack(2))
        rig.pull(2)
        try rig.flush(isFinal: false)
    }

    @Test func `a window that fast workers had just received does not block them`() throws {
        try turnWindowOver()
        try rig.failOver()
        expectDelivery(after: 2)
    }

    @Test func `the times of the last delivery and acknowledgement outlive the leader`() throws {
        rig.publish("a")
        rig.create()
        rig.pull(1)
        rig.wait(milliseconds: 2_500)
        #expect(rig.ack(1))
        try rig.flush()
        let before = [rig.info.lastDelivery, rig.info.lastAck].compactMap { $0?.rawValue }
        rig.wait(milliseconds: 5_000)
        try rig.failOver()
        let after = [rig.info.lastDelivery, rig.info.lastAck].compactMap { $0?.rawValue }
        #expect(after.count == 2 && after == before.map { $0 - $0 % FakeHost.second })
    }

    @Test func `the positions after a purge outlive the leader, and skip no message`() throws {
        rig.publish("a", "b", "a", "b", "a")
        rig.create { $0.filterSubject = "a" }
        rig.pull(1)
        rig.delete(1..<2)
        rig.delete(3..<4)
        rig.dispatcher.skipPurged(ofAllFilters: true, rig.host)
        try rig.flush()
        try rig.failOver()
        #expect(rig.floor == "c1/s4" && rig.info.delivered.stream == Sequence(4))
        #expect(rig.pull(9) == ["s5/c2/d1/p0"])
    }

    @Test func `the next record gives such a window its leases`() throws {
        try turnWindowOver()
        #expect(rig.dispatcher.urgency == .soon)
        try rig.flush(isFinal: false)
        #expect(rig.dispatcher.urgency == .none)
        try rig.failOver()
        expectDelivery(after: 30)
    }

    @Test func `a lease that ends during a failover leaves time for the answer`() throws {
        rig.publish("a")
        rig.create()
        rig.pull(1)
        try rig.flush()
        rig.host.now = rig.host.now + .seconds(31)
        try rig.failOver()
        expectDelivery(after: 2)
    }

    @Test func `a redelivery that was not logged keeps its lease`() throws {
        rig.publish("a")
        rig.create()
        rig.pull(3) { _ in }
        rig.wait(milliseconds: 30_000)
        try rig.flush()
        #expect(rig.wait(milliseconds: 30_000) == ["s1/c3/d3/p0"])
        #expect(rig.dispatcher.urgency == .whenever)
        try rig.failOver()
        expectDelivery(after: 30)
    }

    @Test func `a redelivery after a nak or a handover is logged`() throws {
        rig.publish("a")
        rig.create()
        rig.pull(2) { _ in }
        rig.wait(milliseconds: 30_000)
        rig.ack(1, .nak(delay: 0))
        try rig.flush()
        #expect(rig.pull(1) == ["s1/c3/d3/p0"] && rig.dispatcher.urgency == .soon)
        rig.pull(1) { _ in }
        rig.wait(milliseconds: 30_000)
        try rig.flush()
        try rig.failOver(.handover)
        expectDelivery(after: 30)
        #expect(rig.dispatcher.urgency == .soon)
    }

    @Test func `the last permitted delivery dies on time`() throws {
        rig.publish("a")
        rig.create { ($0.deliveriesMax, $0.deadLetterTopic) = (1, "D") }
        rig.pull(1)
        rig.wait(milliseconds: 20_000)
        try rig.flush()
        try rig.failOver()
        rig.wait(milliseconds: 9_999)
        #expect(rig.dispatcher.progress.deadCount == 0)
        rig.wait(milliseconds: 100)
        #expect(rig.dispatcher.progress.deadCount == 1)
    }

    @Test func `a clock that is set back without a leader adds at most one ack wait`() throws {
        rig.publish("a")
        rig.create()
        rig.pull(1)
        try rig.flush()
        rig.host.epoch -= 500 * FakeHost.second
        try rig.failOver()
        expectDelivery(after: 30)
    }

    @Test func `the nak of an earlier delivery does not end a lease`() {
        rig.publish("a")
        rig.create()
        rig.pull(2) { _ in }
        rig.wait(milliseconds: 30_000)
        _ = rig.dispatcher.acknowledge(
            .nak(delay: 0),
            of: rig.host.deliveries[0].delivery,
            rig.host
        )
        expectDelivery(after: 30)
    }

    @Test func `only as many messages are reserved as clients want`() throws {
        rig.commitsAtOnce = false
        rig.publish("a", "b", "c", "d")
        rig.create { $0.metadata["wiber.key"] = "subject" }
        #expect(rig.pull(2).isEmpty && rig.host.statuses.isEmpty)
        try rig.commit()
        #expect(rig.run() == ["s1/c1/d1/p3", "s2/c2/d1/p2"])
        try rig.failOver()
        #expect(rig.info.ackPending == 2 && rig.info.pending == 2)
    }

    @Test func `a reservation waits for the next request, and is then released`() throws {
        rig.commitsAtOnce = false
        rig.publish("a", "a")
        rig.create { $0.ackPendingMax = 1 }
        for sequence in [1, 2] as [UInt64] {
            rig.pull(1) { $0.expiry = 1_000_000 }
            rig.wait(milliseconds: 10)
            try rig.commit()
            #expect(rig.wait(milliseconds: 4_000).isEmpty)
            if sequence == 1 { #expect(rig.pull(1) == ["s1/c1/d1/p1"] && rig.ack(1)) }
        }
        rig.wait(milliseconds: 1_000)
        try rig.flush()
        try rig.failOver()
        rig.commitsAtOnce = true
        #expect(rig.pull(1) == ["s2/c2/d1/p0"])
    }

    @Test func `a released reservation does not say zero pending during the scan`() throws {
        rig.commitsAtOnce = false
        rig.publish("a", "b", "a")
        rig.create { ($0.ackPendingMax, $0.filterSubject) = (1, "a") }
        rig.pull(1) { $0.expiry = 1_000_000 }
        rig.wait(milliseconds: 10)
        try rig.commit()
        rig.wait(milliseconds: 5_000)
        try rig.flush()
        try rig.failOver(scans: false)
        rig.commitsAtOnce = true
        #expect(rig.pull(1).isEmpty)
        rig.scan()
        #expect(rig.run() == ["s1/c1/d1/p1"])
    }

    @Test func `the deliveries of one entry share a few runs`() throws {
        for _ in 0..<500 { rig.publish("a") }
        rig.create()
        for _ in 0..<50 {
            rig.pull(10)
            rig.wait(milliseconds: 1)
        }
        #expect(rig.dispatcher.progress.allRuns.count <= 2)
    }
}
