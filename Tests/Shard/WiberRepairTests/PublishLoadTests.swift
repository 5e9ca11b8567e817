import Testing
import WiberBase

@testable import WiberRepair

@Suite("Publish load")
struct PublishLoadTests {
    @Test func `sequential small publishes count as load`() {
        var load = PublishLoad()
        let now = Instant.zero + .seconds(5)
        load.sample(0, at: now)
        load.waited(.milliseconds(8))
        load.sample(400, at: now + .milliseconds(100))
        #expect(load.isIdle)
        for _ in 0..<20 { load.waited(.milliseconds(4)) }
        load.sample(4_400, at: now + .milliseconds(200))
        #expect(!load.isIdle)
    }

    @Test func `publishers are idle a second after their last burst`() {
        var load = PublishLoad()
        #expect(load.isIdle)
        var now = Instant.zero + .seconds(5)
        load.sample(1 << 30, at: now)
        for step in 1...20 as ClosedRange<UInt64> {
            now = now + .milliseconds(20)
            load.sample(1 << 30 + step << 20, at: now)
        }
        #expect(!load.isIdle)
        load.sample(1 << 30 + 20 << 20, at: now + .milliseconds(900))
        #expect(!load.isIdle)
        load.sample(1 << 30 + 20 << 20, at: now + .seconds(1))
        #expect(load.isIdle)
    }
}
