import Testing
import WiberBase

@testable import WiberConsumer

@Suite("A change of the ack wait or the backoff while a job runs")
struct AckWaitChangeTests {
    let rig = Rig()

    /// Delivers a job with an ack wait of 30 s, and lets it run for 10 s.
    init() {
        rig.publish("a")
        rig.create()
        rig.pull(1)
        rig.wait(milliseconds: 10_000)
    }

    private func update(ackWait seconds: UInt64, backoff: [UInt64] = []) {
        var settings = rig.dispatcher.configuration
        settings.ackWait = seconds * FakeHost.second
        settings.backoff = backoff.map { $0 * FakeHost.second }
        rig.dispatcher.update(settings, rig.host)
    }

    /// Checks that a second worker gets the job after `seconds`, or at most 0.2 s later.
    private func expectRetry(after seconds: UInt64, at source: SourceLocation = #_sourceLocation) {
        #expect(rig.pull(1) { _ in }.isEmpty, sourceLocation: source)
        #expect(rig.wait(milliseconds: 1_000 * seconds - 1).isEmpty, sourceLocation: source)
        #expect(rig.wait(milliseconds: 200).count == 1, sourceLocation: source)
    }

    @Test(arguments: [15, 600] as [UInt64])
    func `the new wait counts from the delivery`(seconds: UInt64) {
        update(ackWait: seconds)
        expectRetry(after: seconds - 10)
    }

    @Test(arguments: [15, 600] as [UInt64])
    func `the new wait counts from the last progress report`(seconds: UInt64) {
        rig.ack(1, .inProgress)
        rig.wait(milliseconds: 1_000)
        update(ackWait: seconds)
        expectRetry(after: seconds - 1)
    }

    @Test(arguments: [15, 600] as [UInt64])
    func `the new wait applies to an inherited job`(seconds: UInt64) throws {
        try rig.flush()
        try rig.failOver()
        update(ackWait: seconds)
        expectRetry(after: seconds - 10)
    }

    @Test(arguments: [15, 600] as [UInt64])
    func `the next leader keeps the moved deadline`(seconds: UInt64) throws {
        try rig.flush()
        update(ackWait: seconds)
        try rig.flush()
        try rig.failOver()
        expectRetry(after: seconds - 10)
    }

    @Test(arguments: [15, 600] as [UInt64])
    func `a job gets the step of a new backoff for its attempt`(seconds: UInt64) {
        rig.ack(1, .nak(delay: 0))
        #expect(rig.pull(1) == ["s1/c2/d2/p0"])
        update(ackWait: 5, backoff: [5, seconds, 900])
        expectRetry(after: seconds)
    }

    @Test(arguments: [15, 600] as [UInt64])
    func `the delay of a nak stays`(seconds: UInt64) {
        rig.ack(1, .nak(delay: 40 * FakeHost.second))
        update(ackWait: seconds)
        expectRetry(after: 40)
    }

    @Test func `a job that is older than the new wait is due at once`() {
        update(ackWait: 5)
        #expect(rig.pull(1) == ["s1/c2/d2/p0"])
    }

    @Test func `alternating settings do not postpone a job`() {
        for seconds in [600, 30, 600, 30] as [UInt64] { update(ackWait: seconds) }
        expectRetry(after: 20)
    }
}
