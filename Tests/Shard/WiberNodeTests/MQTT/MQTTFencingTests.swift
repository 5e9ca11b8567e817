import Testing
import WiberBase
import WiberShardContext

/// The simulator's scenario `mqtt` looks for the same faults at random.
@Suite("MQTT: the writes of a node that has lost a session")
struct MQTTFencingTests {
    private let harness = NodeHarness.mqtt()

    private func lead(_ topics: String..., at nodeIndex: Int) {
        for topic in topics {
            #expect(harness.run { harness.leader(topic) != nil })
            _ = harness.administer(
                at: nodeIndex,
                .transfer(topic: topic, node: "n\(nodeIndex + 1)")
            )
            #expect(harness.run { harness.leads(topic, nodeIndex) })
        }
    }

    private func retained(_ topic: String) -> [String] {
        let visitor = harness.device("visitor", at: 2).subscribe(topic)
        harness.run(for: .milliseconds(200))
        return visitor.payloads
    }

    @Test func `a request that was held up does not undo a later subscription`() {
        let panel = Device("panel", harness).connect(to: 0)
        lead("$MQTT_msgs", at: 1)
        lead("$MQTT_sessions", "$MQTT_rmsgs", at: 2)
        panel.publish("warm/up", "x")
        harness.cut(0, 1)
        panel.beginSubscribing("commands/#")
        harness.run(for: .seconds(1))
        panel.drop()
        panel.connect(to: 2).subscribe("commands/#").subscribe("alarms/#")
        harness.heal()
        harness.run(for: .seconds(10))
        harness.device("sender", at: 2).publish("alarms/fire", "1")
        #expect(harness.run { panel.payloads == ["1"] })
    }

    @Test(arguments: [false, true])
    func `a publish that was held up does not replace a later retained message`(leaderChanges: Bool)
    {
        let valve = Device("valve", harness).connect(to: 0)
        lead("$MQTT_msgs", "$MQTT_sessions", "$MQTT_rmsgs", at: 1)
        valve.publish("valve", "new", retain: true)
        harness.isolate(0)
        valve.beginPublishing("valve", "open", retain: true)
        harness.run(for: .milliseconds(100))
        valve.drop()
        valve.connect(to: 1).publish("valve", "closed", retain: true)
        if leaderChanges {
            _ = harness.administer(at: 2, .transfer(topic: "$MQTT_rmsgs", node: "n3"))
            #expect(harness.run { harness.leads("$MQTT_rmsgs", 2) })
        }
        harness.heal()
        harness.run(for: .seconds(10))
        #expect(retained("valve") == ["closed"])
    }

    @Test func `a node that was cut off publishes no will for a client that is back`() {
        let watcher = harness.device("watcher", at: 2).subscribe("status", 0)
        lead("$MQTT_msgs", "$MQTT_sessions", "$MQTT_rmsgs", at: 1)
        let pump = Device("pump", harness)
        pump.will = ("status", 0)
        pump.connect(to: 0)
        harness.isolate(0)
        pump.drop()
        pump.connect(to: 1).publish("status", "online")
        harness.heal()
        harness.run(for: .seconds(10))
        #expect(watcher.payloads == ["pump", "online"])
    }

    @Test func `after a recovery, an absent session gets all new messages`() throws {
        let reader = Device("reader", harness).connect(to: 0).subscribe("old")
        lead("$MQTT_msgs", at: 1)
        lead("$MQTT_sessions", at: 0)
        harness.run(for: .seconds(1))
        // The survivor has the newest record, but lacks the messages and the second filter.
        harness.cut(2, 1)
        reader.subscribe("new")
        harness.device("sender").publish("old", "1", "2", "3")
        reader.disconnect()
        harness.run(for: .seconds(1))
        for nodeIndex in 0...1 { harness.kill(nodeIndex) }
        try harness.recover(2)
        harness.start(2)
        #expect(harness.becomesReady(2))
        harness.run(for: .seconds(3))
        let sender = harness.device("sender", at: 2)
        sender.publish("old", "4")
        sender.publish("new", "5")
        reader.connect(to: 2)
        #expect(harness.run { reader.payloads == ["1", "2", "3", "4", "5"] })
    }
}
