import Testing
import WiberBase

@testable import WiberNode

@Suite("MQTT: messages that nobody receives")
struct DroppedPublishTests {
    private let harness = NodeHarness.mqtt()

    /// The part of the second node's report that is about dropped messages, after its next check.
    private func report() -> Substring? {
        harness.run(for: .seconds(5))
        let json = String(decoding: harness.machines[1].core?.usageJSON() ?? [], as: UTF8.self)
        return json.firstRange(of: "mqtt_dropped").map { json[$0.upperBound...] }
    }

    @Test func `a node reports a dropped message until its subject has a receiver`() {
        let writer = harness.device("writer", at: 1)
        writer.publish("sensors/7", "21")
        #expect(report()?.contains(#""subject":"sensors.7""#) == true)

        Device("reader", harness).connect(to: 0).subscribe("sensors/#").disconnect()
        writer.publish("sensors/7", "22")
        #expect(report() == nil)
    }

    @Test func `a connected subscriber, an absent session and QoS 0 cause no report`() {
        harness.device("live", at: 2).subscribe("live", 0)
        Device("absent", harness).connect(to: 0).subscribe("queued/+").disconnect()
        let writer = harness.device("writer", at: 1)
        for (topic, qos) in [("live", 1), ("queued/7", 2), ("nowhere", 0)] {
            writer.publish(topic, "1", qos: UInt8(qos))
            #expect(report() == nil, "\(topic)")
        }
    }
}
