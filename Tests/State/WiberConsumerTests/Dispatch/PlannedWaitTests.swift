import Testing
import WiberBase

@testable import WiberConsumer

@Suite struct PlannedWaitTests {
    private let rig = Rig()

    private func create(_ metadata: [ByteString: ByteString] = [:]) -> ActivityMeter {
        rig.create {
            $0.metadata = metadata
            $0.metadata["wiber.key"] = "subject"
        }
        return ActivityMeter(rig.dispatcher.reading, at: rig.host.now)
    }

    private func explained(_ meter: ActivityMeter) -> ConsumerInfo {
        var info = rig.info
        meter.explain(&info, of: rig.dispatcher, topic: Inflow(), rig.host)
        return info
    }

    @Test func `a paused key is not stuck, and does not hide the lack of workers`() {
        let meter = create()
        var limits = KeyLimits()
        limits.isPaused = true
        rig.dispatcher.setLimits(limits, of: "a", at: rig.host.now)
        rig.publish("a", "a")
        rig.wait(milliseconds: 60_000)
        #expect(explained(meter).condition == .keysPaused)
        #expect(explained(meter).activity?.isStuck == false)
        rig.publish("b")
        rig.wait(milliseconds: 60_000)
        #expect(explained(meter).activity?.planned.paused == 2)
        #expect(explained(meter).activity?.isStuck == true)
    }

    @Test func `a rate explains a backlog only while it is used`() {
        let meter = create(["wiber.key.rate": "1/s", "wiber.key.in_flight": "5"])
        rig.publish("a", "a", "a")
        rig.pull(1)
        #expect(explained(meter).activity?.planned.limited == 2)
        rig.wait(milliseconds: 2_000)
        #expect(explained(meter).activity?.planned.limited == 0)
    }

    @Test func `an ordered key that follows its retry policy is not stuck`() {
        let meter = create(["wiber.retry": "1m..1h"])
        rig.publish("a", "a")
        for _ in 0..<4 {
            #expect(rig.pull(1).count == 1)
            #expect(explained(meter).activity?.isStuck == false)
            rig.ack(1, .nak(delay: 0))
            rig.wait(milliseconds: 40_000)
            #expect(explained(meter).activity?.planned.retrying == 2)
            #expect(explained(meter).activity?.isStuck == false)
            rig.wait(milliseconds: 600_000)
        }
        #expect(explained(meter).activity?.isStuck == true)
    }
}
