import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Push consumers")
struct PushTests {
    let rig = Rig()

    private func create(_ change: (inout ConsumerConfiguration) -> Void = { _ in }) {
        rig.create { configuration in
            (configuration.push.subject, configuration.ackPolicy) = ("out", .none)
            change(&configuration)
        }
    }

    @Test func `delivery follows the subscriber, and inactivity counts from its departure`() {
        rig.host.reaches["out"] = Reach.none
        rig.publish("a")
        create { $0.inactiveThreshold = FakeHost.second }
        #expect(rig.wait(milliseconds: 900).isEmpty)
        #expect(rig.info.condition == .noSubscriber)
        rig.host.reaches = [:]
        #expect(rig.wait(milliseconds: 5_000) == ["s1/c1/d1/p0"])
        rig.host.reaches["out"] = Reach.none
        rig.wait(milliseconds: 900)
        #expect(rig.dispatcher.stop == .noClient)
        rig.wait(milliseconds: 200)
        #expect(rig.dispatcher.stop == .inactive)
    }

    @Test func `flow control stalls at the end of the window, and a heartbeat repeats the request`()
    {
        rig.host.messageSize = 512 << 10
        for _ in 0..<20 { rig.publish("a") }
        create { ($0.push.hasFlowControl, $0.push.heartbeat) = (true, FakeHost.second) }
        #expect(rig.wait(milliseconds: 1_000).count == 5)
        let last = ConsumerPosition(consumer: 5, stream: Sequence(5))
        #expect(rig.host.statuses == [.flowControl(3), .heartbeat(last: last, stalledOn: 3)])
        #expect(rig.info.condition == .flowControlStalled)
        rig.dispatcher.confirmFlow(2, at: .zero)
        #expect(rig.run().isEmpty)
        rig.dispatcher.confirmFlow(3, at: .zero)
        #expect(rig.run().count == 7)
    }

    @Test func `a rate limit spaces the messages after a burst`() {
        rig.host.messageSize = 1 << 20
        for _ in 0..<10 { rig.publish("a") }
        create { $0.push.rateMax = 8 << 20 }
        #expect(rig.run().count == 2)
        #expect(rig.info.condition == .throttled)
        #expect(rig.wait(milliseconds: 3_010).count == 3)
    }

    @Test func `the original replay keeps the intervals of stored messages only`() {
        rig.publish("a")
        rig.host.now = rig.host.now + .seconds(2)
        rig.publish("a")
        create { $0.replayPolicy = .original }
        #expect(rig.wait(milliseconds: 1_900).count == 1)
        rig.publish("a")
        #expect(rig.wait(milliseconds: 100).count == 2)
    }

    @Test(arguments: [Dispatcher.Origin.copy, .failover, .handover])
    func `an inherited ordered consumer announces a jump`(origin: Dispatcher.Origin) throws {
        rig.publish("a")
        create { ($0.push.heartbeat, $0.isDurable) = (5 * FakeHost.second, false) }
        rig.run()
        try rig.flush()
        try rig.failOver(origin)
        rig.run()
        let last = ConsumerPosition(consumer: 1 << 32 + 1, stream: Sequence(1))
        #expect(rig.host.statuses == [.heartbeat(last: last, stalledOn: nil)])
    }
}
