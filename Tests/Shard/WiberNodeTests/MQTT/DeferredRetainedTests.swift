import Testing
import WiberBase
import WiberLog
import WiberShardContext

@Suite("MQTT: retained messages with QoS 0")
struct DeferredRetainedTests {
    private static let topic = "$MQTT_rmsgs"

    private func retained(
        _ harness: NodeHarness,
        on name: String = "power",
        at nodeIndex: Int
    ) -> [String] {
        let visitor = harness.device("visitor", at: nodeIndex).subscribe(name)
        harness.run(for: .milliseconds(200))
        return visitor.payloads
    }

    /// Connects a device, and stores a first value.
    private func plug(_ harness: NodeHarness, at nodeIndex: Int = 0) -> Device {
        let plug = harness.device("plug", at: nodeIndex)
        plug.publish("power", "old", retain: true)
        harness.run(for: .seconds(1))
        return plug
    }

    @Test func `readings are delivered at once, and share their entries`() throws {
        let harness = NodeHarness.mqtt(nodes: 1)
        let watcher = harness.device("watcher").subscribe("power", 0)
        let device = plug(harness)
        let before = try #require(harness.applied(Self.topic, 0))
        for number in 1...30 {
            device.publish("power", "\(number)", qos: 0, retain: true)
            #expect(watcher.payloads.last == "\(number)")
        }
        let after = try #require(harness.applied(Self.topic, 0))
        #expect((1...6).contains(after.rawValue - before.rawValue))
    }

    @Test(arguments: [false, true])
    func `a reading is on disk after two seconds, and after a clean stop`(isStopped: Bool) {
        let harness = NodeHarness.mqtt(nodes: 1)
        plug(harness).publish("power", "new", qos: 0, retain: true)
        if isStopped {
            harness.handle(0, .shutdown)
            #expect(harness.run { harness.machines[0].core == nil })
        } else {
            harness.run(for: .milliseconds(1_900))
            harness.cutPower(0)
        }
        harness.start(0)
        #expect(harness.becomesReady(0))
        #expect(retained(harness, at: 0) == ["new"])
    }

    @Test func `a new subscriber on any node gets the newest reading`() {
        let harness = NodeHarness.mqtt()
        let device = plug(harness)
        for nodeIndex in 0..<3 {
            device.publish("power", "\(nodeIndex)", qos: 0, retain: true)
            #expect(retained(harness, at: nodeIndex) == ["\(nodeIndex)"])
        }
    }

    @Test func `a reading survives a transfer, and does not replace a later value`() throws {
        let harness = NodeHarness.mqtt()
        let (device, other) = (plug(harness), harness.device("other", at: 1))
        let next = (try #require(harness.leader(Self.topic)) + 1) % 3
        device.publish("power", "moved", qos: 0, retain: true)
        _ = harness.administer(at: next, .transfer(topic: Self.topic, node: "n\(next + 1)"))
        #expect(harness.run { harness.leads(Self.topic, next) })
        #expect(retained(harness, at: 2) == ["moved"])

        device.publish("power", "earlier", qos: 0, retain: true)
        other.publish("power", "acknowledged", retain: true)
        harness.run(for: .seconds(3))
        #expect(retained(harness, at: 2) == ["acknowledged"])
    }

    /// Connects a device to a follower and another to the leader, and cuts the follower off.
    private func partition(_ harness: NodeHarness) throws -> (Device, other: Device, leader: Int) {
        plug(harness).disconnect()
        let leader = try #require(harness.leader(Self.topic))
        let follower = (leader + 1) % 3
        let (device, other) = (plug(harness, at: follower), harness.device("other", at: leader))
        harness.isolate(follower)
        return (device, other, leader)
    }

    @Test(arguments: ["acknowledged", ""], [false, true])
    func `a late reading does not undo a later write`(value: String, isTransferred: Bool) throws {
        let harness = NodeHarness.mqtt()
        let (device, other, leader) = try partition(harness)
        device.publish("power", "late", qos: 0, retain: true)
        other.publish("power", value, retain: true)
        // The message that stands for a deletion expires meanwhile.
        harness.run(for: .seconds(3))
        if isTransferred {
            let next = (leader + 2) % 3
            _ = harness.administer(at: next, .transfer(topic: Self.topic, node: "n\(next + 1)"))
            #expect(harness.run { harness.leads(Self.topic, next) })
        }
        device.publish("energy", "behind it", qos: 0, retain: true)
        harness.heal()
        harness.run(for: .seconds(5))
        #expect(retained(harness, on: "energy", at: leader) == ["behind it"])
        #expect(retained(harness, at: leader) == (value.isEmpty ? [] : [value]))
    }

    @Test func `a reading in the socket of a stopped node does not undo a later write`() throws {
        let harness = NodeHarness.mqtt()
        let (device, other, leader) = try partition(harness)
        harness.heal()
        harness.freeze((leader + 1) % 3) {
            device.publish("power", "late", qos: 0, retain: true)
            device.publish("energy", "behind it", qos: 0, retain: true)
            other.publish("power", "acknowledged", retain: true)
            harness.run(for: .seconds(1))
        }
        harness.run(for: .seconds(3))
        #expect(retained(harness, at: leader) == ["acknowledged"])
        #expect(retained(harness, on: "energy", at: leader) == ["behind it"])
        device.publish("power", "fresh", qos: 0, retain: true)
        harness.run(for: .seconds(3))
        #expect(retained(harness, at: leader) == ["fresh"])
    }

    @Test func `each waiting reading is judged by its own subject and time`() throws {
        let harness = NodeHarness.mqtt()
        let (device, other, leader) = try partition(harness)
        for name in ["first", "energy", "power", "voltage", "mode"] {
            device.publish(name, "1", "2", qos: 0, retain: true)
        }
        device.publish("mode", "", qos: 0, retain: true)
        for name in ["power", "voltage", "mode"] {
            other.publish(name, "acknowledged", retain: true)
        }
        harness.run(for: .seconds(1))
        device.publish("voltage", "3", qos: 0, retain: true)
        harness.heal()
        harness.run(for: .seconds(5))
        let values = ["energy", "power", "voltage", "mode"].map {
            retained(harness, on: $0, at: leader)
        }
        #expect(values == [["2"], ["acknowledged"], ["3"], ["acknowledged"]])
    }

    @Test func `a reading replaces the earlier value of its own publisher`() throws {
        let harness = NodeHarness.mqtt()
        let (device, _, leader) = try partition(harness)
        device.beginPublishing("power", "acknowledged", retain: true)
        harness.run(for: .milliseconds(100))
        device.beginPublishing("power", "reading", qos: 0, retain: true)
        harness.run(for: .milliseconds(100))
        harness.heal()
        harness.run(for: .seconds(3))
        #expect(retained(harness, at: leader) == ["reading"])
    }

    @Test func `large readings do not wait in memory`() throws {
        let harness = NodeHarness.mqtt(nodes: 1) { $0.log = .init() }
        let device = plug(harness)
        let before = try #require(harness.applied(Self.topic, 0))
        device.publish("power", String(repeating: "x", count: 64 << 10), qos: 0, retain: true)
        #expect(try #require(harness.applied(Self.topic, 0)) > before)
    }
}
