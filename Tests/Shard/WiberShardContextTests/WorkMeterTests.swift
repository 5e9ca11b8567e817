import Testing
import WiberShardContext

@Suite("Real time in the work meter")
struct WorkMeterTests {
    private final class Clock { var time: UInt64 = 0 }

    private let clock = Clock()
    private let meter = WorkMeter(budget: 1_000)

    init() { meter.clock = { [clock] in clock.time } }

    @Test func `time without charges uses up only the budget of its own activity`() {
        meter.perform(.clients) {
            clock.time += 2_000
            #expect(meter.isExhausted && meter.unchargedTime == 2_000)
        }
        #expect(meter.perform(.deliveries) { meter.used } == 0)
        meter.renew()
        #expect(meter.perform(.clients) { meter.used } == 0)
    }

    @Test func `a pause ends the turn, but is not the work of a client`() {
        let cpu = Clock()
        meter.cpuClock = { cpu.time }
        clock.time += 50_000
        cpu.time += 50_000
        meter.resume()
        meter.perform(.clients) {
            clock.time += 300_000
            cpu.time += 400
            #expect(meter.isExhausted)
        }
        meter.renew()
        #expect(meter.unchargedTime == 400)
        #expect(meter.lastTurn?.total == 200)
    }

    @Test func `work that was charged does not count twice`() {
        meter.charge(bytes: 500)
        clock.time += 800
        #expect(meter.used == 500 && meter.unchargedTime == 0)
    }

    @Test func `the time between two events does not count`() {
        clock.time += 1_000_000
        meter.resume()
        #expect(meter.used == 0)
    }
}
