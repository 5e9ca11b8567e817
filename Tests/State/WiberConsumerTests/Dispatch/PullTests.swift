import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Pull requests")
struct PullTests {
    let rig = Rig()

    @Test func `waiting requests take turns`() {
        rig.create()
        rig.pull(3, to: "A") { _ in }
        rig.pull(3, to: "B") { _ in }
        rig.publish("a", "a", "a")
        rig.run()
        rig.pull(1, to: "C") { _ in }
        rig.publish("a", "a", "a", "a")
        rig.run()
        #expect(rig.host.deliveries.map(\.inbox).joined() == "ABABACB")
    }

    @Test func `a request without a subscriber takes no message, and a congested one waits`() {
        rig.create()
        for inbox in ["gone", "full", "open"] { rig.pull(1, to: inbox) { _ in } }
        rig.host.reaches = ["gone": .none, "full": .congested]
        rig.publish("a", "a")
        rig.run()
        #expect(rig.host.deliveries.map(\.inbox) == ["open"])
        #expect(rig.info.condition == .congested)
        rig.host.reaches = [:]
        #expect(rig.run() == ["s2/c2/d1/p0"])
        #expect(rig.host.statuses.isEmpty)
    }

    @Test func `a request ends by its bytes`() {
        rig.publish("a", "a", "a", "a")
        rig.create()
        #expect(rig.pull(5) { $0.bytesMax = 250 }.count == 2)
        #expect(rig.pull(1) { $0.bytesMax = 250 }.count == 1)
        #expect(
            rig.host.statuses == [
                .messageTooLarge(.init(messages: 3, bytes: 50)),
                .batchCompleted(.init(messages: 0, bytes: 150)),
            ]
        )
    }

    @Test func `an idle request gets heartbeats until it expires`() {
        rig.create()
        rig.pull(2) { ($0.expiry, $0.heartbeat) = (FakeHost.second, FakeHost.second * 4 / 10) }
        rig.wait(milliseconds: 5_000)
        let heartbeat = ConsumerStatus.heartbeat(last: ConsumerPosition(), stalledOn: nil)
        #expect(
            rig.host.statuses == [heartbeat, heartbeat, .timeout(.init(messages: 2, bytes: 0))]
        )
        #expect(rig.dispatcher.deadline == .distantFuture)
    }

    @Test func `a no-wait request waits for the publishes that came before it`() {
        rig.create()
        var request = PullRequest()
        (request.batch, request.isNoWait) = (2, true)
        rig.dispatcher.pull(request, inbox: [1], horizon: Sequence(2), rig.host)
        rig.run()
        #expect(rig.host.statuses.isEmpty)
        rig.publish("a")
        #expect(rig.run() == ["s1/c1/d1/p0"])
        #expect(rig.host.statuses == [.noMessages])
    }

    @Test func `a no-wait request that max_ack_pending stalls ends in place of a heartbeat`() {
        rig.publish("a", "a")
        rig.create { $0.ackPendingMax = 1 }
        let delivered = rig.pull(2) {
            ($0.isNoWait, $0.expiry, $0.heartbeat) = (true, 5_000_000_000, 1_000_000_000)
        }
        #expect(delivered.count == 1 && rig.host.statuses.isEmpty)
        rig.wait(milliseconds: 1_000)
        #expect(rig.host.statuses == [.noMessages])
    }

    @Test func `a no-wait request waits for a disk read`() {
        rig.publish("a")
        rig.create()
        rig.host.isOnDisk = true
        #expect(rig.pull(1).isEmpty)
        #expect(rig.dispatcher.stop == .reading)
        rig.host.isOnDisk = false
        #expect(rig.run() == ["s1/c1/d1/p0"])
    }

    @Test func `zero pending is not said before the scan has ended`() throws {
        rig.publish("a", "a", "b", "a")
        rig.create { $0.filterSubject = "a" }
        try rig.flush()
        try rig.failOver(scans: false)
        rig.scan(to: 3)
        #expect(rig.pull(5) == ["s1/c1/d1/p1"])
        #expect(rig.info.condition == .scanning)
        rig.scan()
        #expect(rig.run() == ["s2/c2/d1/p1", "s4/c3/d1/p0"])
    }

    @Test func `the last message of each subject is chosen again after a failover`() throws {
        rig.publish("a", "b", "a", "c", "b")
        rig.create(latestBefore: 6) {
            ($0.deliverPolicy, $0.filterSubjects) = (.lastPerSubject, ["a", "b"])
        }
        #expect(rig.info.delivered.stream == Sequence(2))
        rig.publish("b")
        #expect(rig.pull(1) == ["s3/c1/d1/p2"])
        try rig.flush()
        try rig.failOver()
        #expect(rig.pull(5) == ["s5/c2/d1/p1", "s6/c3/d1/p0"])
    }

    @Test func `a paused consumer delivers at the end of the pause, and is not inactive`() {
        rig.publish("a")
        let until = Timestamp(rig.host.time.rawValue + 10 * FakeHost.second)
        rig.create { ($0.pauseUntil, $0.inactiveThreshold) = (until, FakeHost.second) }
        #expect(rig.wait(milliseconds: 9_000).isEmpty)
        #expect(rig.info.condition == .paused(until: until))
        #expect(rig.pull(1) { _ in }.isEmpty)
        #expect(rig.wait(milliseconds: 1_000) == ["s1/c1/d1/p0"])
        #expect(rig.host.events == [.paused(until: nil)])
    }

    @Test func `a consumer is active while a request waits or an ack is not overdue`() {
        rig.create { ($0.inactiveThreshold, $0.ackWait) = (FakeHost.second, 5 * FakeHost.second) }
        rig.pull(1) { _ in }
        rig.wait(milliseconds: 10_000)
        rig.publish("a")
        rig.wait(milliseconds: 5_900)
        #expect(rig.dispatcher.stop != .inactive)
        rig.wait(milliseconds: 200)
        #expect(rig.dispatcher.stop == .inactive)
    }

    @Test func `an abandoned request does not keep a consumer alive`() {
        rig.create { $0.inactiveThreshold = FakeHost.second }
        rig.pull(1) { _ in }
        rig.host.reaches["inbox"] = Reach.none
        rig.wait(milliseconds: 2_100)
        #expect(rig.dispatcher.stop == .inactive)
    }

    @Test func `without memory a consumer has one message and one request at a time`() {
        rig.publish("a", "a")
        rig.create()
        rig.host.hasMemory = false
        #expect(rig.pull(2) { _ in } == ["s1/c1/d1/p1"])
        #expect(rig.info.condition == .memoryFull)
        rig.pull(1)
        #expect(rig.host.statuses == [.tooManyWaiting])
        rig.ack(1)
        #expect(rig.run() == ["s2/c2/d1/p0"])
    }
}
