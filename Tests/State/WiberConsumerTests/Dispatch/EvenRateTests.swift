import Testing
import WiberBase

@testable import WiberConsumer

@Suite struct EvenRateTests {
    private let rig = Rig()

    private func create(_ setting: String, interval: UInt64) {
        rig.commitsAtOnce = false
        rig.create {
            if setting == "wiber.key.rate" {
                $0.metadata = ["wiber.key": "subject", "wiber.key.in_flight": "unlimited"]
            }
            $0.metadata[ByteString(setting)] = "1/\(interval)ms"
        }
        for _ in 0..<400 { rig.publish("a") }
    }

    /// Returns the times of the deliveries in three seconds, with one commit at a time.
    ///
    /// All times are in milliseconds. The dispatcher runs only after a commit and at its deadline.
    private func deliveryTimes(commitTime: () -> UInt64) -> [UInt64] {
        var times: [UInt64] = []
        var commit: (end: UInt64, start: Instant, time: UInt64)?
        for time: UInt64 in 0..<3_000 {
            var isDue = rig.dispatcher.deadline <= rig.host.now
            if let running = commit, running.time == time {
                let duration = rig.host.now.since(running.start)
                rig.dispatcher.grantReservations(before: running.end, after: duration)
                commit = nil
                isDue = true
            }
            if isDue { times += rig.run().map { _ in time } }
            if commit == nil, let end = rig.dispatcher.uncommittedReservations {
                commit = (end, rig.host.now, time + commitTime())
            }
            rig.host.now = rig.host.now + .milliseconds(1)
        }
        return times
    }

    @Test(arguments: ["wiber.rate", "wiber.key.rate"], [100, 10] as [UInt64])
    func `slow commits do not lower an even rate`(setting: String, interval: UInt64) {
        create(setting, interval: interval)
        rig.pull(1_000) { _ in }
        let count = deliveryTimes { 40 }.count { $0 >= 1_000 }
        #expect(count == Int(2_000 / interval))
    }

    @Test(arguments: ["wiber.rate", "wiber.key.rate"])
    func `uneven commits never shorten the interval`(setting: String) {
        create(setting, interval: 20)
        rig.pull(1_000) { _ in }
        var random = RandomSource(seed: 1)
        let times = deliveryTimes { 1 + random.below(150) }
        let gaps = zip(times, times.dropFirst()).map { $1 - $0 }
        #expect(gaps.min() == 20)
    }

    @Test(arguments: ["wiber.rate", "wiber.key.rate"])
    func `a no-wait request does not wait for further tokens`(setting: String) {
        create(setting, interval: 10)
        rig.pull(5) { _ in }
        _ = deliveryTimes { 40 }
        rig.pull(100)
        let times = deliveryTimes { 40 }
        #expect(times == [40])
        #expect(rig.info.waiting == 0)
    }
}
