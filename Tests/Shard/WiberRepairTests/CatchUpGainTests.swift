import Testing
import WiberBase

@testable import WiberRepair

@Suite("A follower's gain on the publishers")
struct CatchUpGainTests {
    private var gain = CatchUpGain(surplusMax: 500)

    /// Simulates publishers that want 1,200 bytes per second, and returns what they got in each.
    private mutating func run(seconds: Int, progress: Int, formerRate: Int? = nil) -> [Int] {
        (0..<seconds).map { _ in
            let growth = min(1_200, gain.limit?.rate ?? .max)
            gain.record(progress: progress, growth: growth)
            _ = gain.review(after: .seconds(1), isCaughtUp: false, formerRate: formerRate)
            return growth
        }
    }

    @Test mutating func `a follower is paced only while it is twice as fast as the topic`() {
        gain.record(progress: 10_000, growth: 0)
        gain.record(progress: 0, growth: 250)
        #expect(!gain.needsFullSpeed)
        gain.record(progress: 1_000, growth: 1_000)
        gain.record(progress: 999, growth: 0)
        #expect(gain.needsFullSpeed)
        gain.record(progress: 1, growth: 0)
        #expect(!gain.needsFullSpeed)
    }

    @Test mutating func `a follower that gains does not slow publishers`() {
        #expect(run(seconds: 30, progress: 1_600).allSatisfy { $0 == 1_200 })
    }

    @Test mutating func `publishers get two thirds of a slow follower's rate until it catches up`()
    {
        #expect(run(seconds: 3, progress: 901) == [1_200, 1_200, 1_200])
        #expect(run(seconds: 60, progress: 901).last == 600)
        #expect(gain.review(after: .seconds(1), isCaughtUp: true, formerRate: nil) == .caughtUp)
        #expect(gain.limit == nil)
    }

    @Test mutating func `a follower with a tenth of the publishers' rate gains on them`() {
        #expect(run(seconds: 200, progress: 121).suffix(150).allSatisfy { $0 == 80 })
    }

    @Test mutating func `a hopeless follower costs ten seconds at a quarter, every two minutes`() {
        let rates = run(seconds: 150, progress: 60)
        #expect(rates.indices.filter { rates[$0] < 1_200 } == Array(3..<13) + Array(135..<145))
        #expect(rates.min() == 300)
    }

    @Test mutating func `stalls do not extend the patience with a hopeless follower`() {
        var rates: [Int] = []
        for _ in 0..<20 { rates += run(seconds: 4, progress: 60) + run(seconds: 1, progress: 0) }
        #expect(rates.count { $0 < 1_200 } <= 10 && rates.min() == 300)
    }

    @Test mutating func `a second slow follower is compared with the rate before the first limit`()
    {
        #expect(run(seconds: 6, progress: 100, formerRate: 4_000).last == 1_000)
    }
}
