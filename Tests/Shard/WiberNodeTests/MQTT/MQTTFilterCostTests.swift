import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@testable import WiberMQTTService
@testable import WiberNode

@Suite("MQTT: the cost of a session with many filters")
struct MQTTFilterCostTests {
    private static let filterCount = 2_000
    /// QoS 0, without retained messages.
    private static let liveOnly: UInt8 = 0x20

    private let harness = NodeHarness.mqtt(nodes: 1) { $0.limits.turnWork = 64 << 10 }

    private func subscribeToMany(_ device: Device) {
        device.subscribe(all: (0..<Self.filterCount).map { "a/\($0)" }, Self.liveOnly)
        #expect(device.granted.allSatisfy { $0 <= 1 })
    }

    @Test(arguments: ["$share/g/", ""])
    func `a subscription with a consumer costs the same beside many filters`(prefix: String) {
        let (bare, crowded) = (harness.device("bare"), harness.device("crowded"))
        subscribeToMany(crowded)
        func cost(_ device: Device, _ topic: String) -> Int {
            let count = device.granted.count
            device.beginSubscribing(prefix + topic)
            return harness.work { device.granted.count > count }.total
        }
        let (alone, beside) = (cost(bare, "x"), cost(crowded, "y"))
        #expect(beside < 2 * alone)
    }

    @Test func `a lookup of retained messages does not visit the lookups that wait`() {
        harness.device("sender").publish("last", "kept", retain: true)
        func costPerFilter(_ count: Int) -> Int {
            let device = harness.device("d\(count)")
            device.beginSubscribing(all: (1..<count).map { "a/\($0)" } + ["last"], 0)
            return harness.work { device.payloads == ["kept"] }.total / count
        }
        let (few, many) = (costPerFilter(50), costPerFilter(1_000))
        #expect(many < 3 * few / 2)
    }

    @Test func `a cancelled lookup leaves the others in order`() {
        let device = harness.device("device")
        for topic in ["a", "b", "c"] { device.publish(topic, topic, retain: true) }
        device.subscribe(all: ["a", "a", "b", "c", "b", "b", "a"])
        harness.run(for: .seconds(1))
        #expect(device.payloads == ["c", "b", "a"])
    }

    @Test(arguments: [false, true])
    func `the filters are freed over many turns after a disconnect`(isDropped: Bool) throws {
        let device = harness.device("crowded")
        let core = try #require(harness.machines[0].core)
        let routed = core.metric("wiber_nats_subscriptions")
        subscribeToMany(device)
        device.subscribe("$share/g/x")
        weak let lease = core.mqtt?.space(of: .global).leases.held.first
        var (left, mostFreed) = (try #require(lease?.record.subscriptions.count), 0)
        if isDropped { device.drop() } else { device.beginDisconnecting() }
        let isFreed = harness.run {
            let count = lease?.record.subscriptions.count ?? 0
            (left, mostFreed) = (count, max(mostFreed, left - count))
            return lease == nil
        }
        #expect(isFreed && mostFreed < Self.filterCount / 2)
        harness.run(for: .seconds(1))
        #expect(core.metric("wiber_nats_subscriptions") == routed)
        #expect(harness.mqttBacklog().consumers == 0)
    }
}
