import Testing
import WiberAuth
import WiberBase
import WiberLog
import WiberShardContext

@Suite("MQTT: subscriptions and deliveries")
struct MQTTDeliveryTests {
    @Test func `no more messages are in flight than the receive maximum`() {
        let harness = NodeHarness.mqtt()
        let reader = Device("reader", harness)
        (reader.receiveMax, reader.ignored) = (2, [3])
        reader.connect(to: 1).subscribe("a")
        harness.device("writer").publish("a", "1", "2", "3", "4")
        // The consumer repeats its deliveries after the ack wait, which must not reach the client.
        harness.run(for: .seconds(70))
        #expect(reader.payloads == ["1", "2"])
        reader.acknowledge(reader.messages[1])
        harness.run(for: .milliseconds(100))
        #expect(reader.payloads == ["1", "2", "3"])
    }

    @Test func `a consumer that is behind follows SUBSCRIBE and UNSUBSCRIBE`() {
        let harness = NodeHarness.mqtt()
        Device("keeps all", harness).connect(to: 0).subscribe("#").disconnect()
        let reader = Device("reader", harness)
        (reader.receiveMax, reader.ignored) = (1, [3])
        reader.connect(to: 1).subscribe("a").subscribe("c")
        let writer = harness.device("writer")
        writer.publish("a", "1")
        for _ in 0..<300 { writer.beginPublishing("c", "dropped") }
        writer.publish("b", "early")
        reader.subscribe("b").unsubscribe("c")
        writer.publish("b", "late")
        reader.ignored = []
        reader.acknowledge(reader.messages[0])
        harness.run(for: .seconds(1))
        // The messages that the node had already fetched may still arrive (MQTT 5 §3.10.4).
        #expect(
            reader.payloads.filter { $0 != "dropped" } == ["1", "late"]
                && reader.messages.count < 300
        )
    }

    @Test func `messages with QoS 0 keep their topics, and their order behind a retained one`() {
        let harness = NodeHarness.mqtt()
        let (reader, writer) = (harness.device("reader"), harness.device("writer"))
        reader.subscribe("a/+", 0)
        let topics = ["a/1", "a/1", "a/2", "a/1", "a/2", "a/2"]
        for (number, topic) in topics.enumerated() {
            writer.beginPublishing(topic, "\(number)", qos: 0, retain: number == 3)
        }
        #expect(harness.run { reader.payloads == ["0", "1", "2", "3", "4", "5"] })
        #expect(reader.messages.map(\.topic) == topics)
    }

    @Test func `a run with QoS 0 reaches each subscriber and the topic completely`() {
        let harness = NodeHarness.mqtt(nodes: 1) { $0.log = .init() }
        let client = harness.connect(to: 0)
        harness.say(client, "CONNECT {\"verbose\":false}\r\nSUB _INBOX.\(client.name) 1")
        _ = harness.call(client, "STREAM.CREATE.a", #"{"name":"a","subjects":["a"]}"#)
        let readers = ["one", "two"].map { harness.device($0).subscribe("a/#", 0) }
        let payloads = (0..<600).map { String(repeating: "x", count: $0 % 200) + "\($0)" }
        harness.device("writer").publishTogether("a", payloads)
        #expect(harness.run { readers.allSatisfy { $0.payloads == payloads } })
        #expect(harness.run { harness.messages("a", 0).count == payloads.count })
    }

    @Test(arguments: [0, 1] as [UInt8])
    func `a publish does not overtake a SUBSCRIBE that the node has read before it`(qos: UInt8) {
        let harness = NodeHarness.mqtt()
        let (reader, writer) = (harness.device("reader"), harness.device("writer"))
        reader.beginSubscribing("a")
        harness.run(for: .milliseconds(1))
        writer.publish("a", "1", qos: qos)
        #expect(reader.payloads == ["1"])
    }

    @Test func `overlapping filters bring a stored message once, with the highest QoS`() {
        let harness = NodeHarness.mqtt(nodes: 1)
        let reader = harness.device("reader").subscribe("a/#", 1).subscribe("a/+", 2).subscribe(
            "+/b"
        ).subscribe("#")
        reader.publish("a/b", "1", qos: 2)
        reader.publish("$x/b", "hidden")
        #expect(reader.payloads == ["1"] && reader.messages.map(\.qos) == [2])
    }

    @Test(arguments: [4, 5] as [UInt8], [0, 20])
    func `overlapping filters bring any other message once too`(level: UInt8, otherFilters: Int) {
        let harness = NodeHarness.mqtt()
        let (reader, writer) = (Device("reader", harness), harness.device("writer", at: 1))
        reader.level = level
        reader.connect(to: 0).subscribe("a/b", 0).subscribe("a/#", 0).subscribe("+/b", 0)
        for number in 0..<otherFilters { reader.subscribe("other/\(number)", 0) }
        writer.publish("a/b", "1", "1", qos: 0)
        writer.publish("a/b", "2")
        reader.subscribe("a/+", 1).unsubscribe("a/b")
        writer.publish("a/b", "3", qos: 0)
        writer.publish("a/b", "4")
        reader.unsubscribe("a/+")
        writer.publish("a/b", "5")
        #expect(reader.payloads == ["1", "1", "2", "3", "4", "5"])
        #expect(reader.messages.map(\.qos) == [0, 0, 0, 0, 1, 0])
    }

    @Test func `a filter with No Local or a shared one takes no copy from another filter`() {
        let harness = NodeHarness.mqtt(nodes: 1)
        let reader = harness.device("reader").subscribe("a/#", 1 | 4).subscribe("a/b", 0)
        reader.publish("a/b", "own")
        reader.subscribe("$share/g/a/b", 0).publish("a/b", "shared", qos: 0)
        #expect(reader.payloads == ["own", "shared", "shared"])
    }

    @Test func `a message that a NATS client forwards with its headers is no duplicate`() throws {
        let harness = NodeHarness.mqtt(nodes: 1)
        let (reader, client) = (harness.device("reader").subscribe("a"), harness.connect(to: 0))
        harness.say(client, "CONNECT {\"verbose\":false,\"headers\":true}\r\nSUB a 1")
        harness.run(for: .milliseconds(100))
        reader.publish("a", "1")
        let tag = try #require(client.replies.first { $0.hasPrefix("Mqtt-Stored: ") })
        let block = "NATS/1.0\r\n\(tag)\r\n\r\n"
        let publish = "HPUB a \(block.utf8.count) \(block.utf8.count + 1)\r\n\(block)2"
        harness.say(client, "PUB a 1\r\n3\r\n\(publish)\r\n\(publish)")
        #expect(harness.run { reader.payloads == ["1", "3", "2", "2"] })
    }

    @Test func `a message is dropped once it has expired, and No Local skips the own ones`() {
        let harness = NodeHarness.mqtt(nodes: 1)
        let reader = Device("reader", harness).connect(to: 0).subscribe("a", 1 | 4)
        for qos: UInt8 in 0...1 { reader.publish("a", "own", qos: qos) }
        reader.disconnect()
        let writer = harness.device("writer")
        writer.publish("a", "short", expiry: 2)
        writer.publish("a", "long", expiry: 20)
        harness.run(for: .seconds(3))
        reader.connect(to: 0)
        #expect(harness.mqttBacklog().messages == 0 && reader.payloads == ["long"])
    }

    @Test func `an idle device does not wake up a node without peers`() {
        let harness = NodeHarness.mqtt(nodes: 1) { $0.hasPeerPorts = false }
        let device = harness.device("device").subscribe("a", 0)
        harness.run(for: .seconds(10))
        let before = harness.turns
        harness.run(for: .seconds(10))
        #expect(harness.turns - before <= 20 && device.isConnected)
    }

    @Test func `a message of the largest size follows small ones`() {
        let harness = NodeHarness.mqtt { $0.log = .init() }
        let reader = harness.device("reader", at: 1).subscribe("a")
        let large = String(repeating: "x", count: 1 << 20)
        harness.device("writer", at: 2).publish("a", "1", large, "2")
        #expect(harness.run { reader.messages.count == 3 })
        #expect(reader.payloads.map(\.utf8.count) == [1, 1 << 20, 1])
    }

    @Test func `retained messages are replaced, deleted and read in pages`() {
        let harness = NodeHarness.mqtt()
        let writer = harness.device("writer")
        for number in 0..<600 { writer.beginPublishing("r/\(number)", "old", qos: 0, retain: true) }
        writer.publish("r", "parent", retain: true)
        writer.publish("r/1", "new", qos: 2, retain: true)
        writer.publish("r/2", "", retain: true)
        writer.publish("r/3", "short", retain: true, expiry: 1)
        harness.run(for: .seconds(2))

        let reader = harness.device("reader", at: 1).subscribe("r/#", 2)
        harness.run(for: .seconds(1))
        #expect(reader.messages.count == 599 && reader.messages.allSatisfy(\.isRetained))
        #expect(
            reader.messages.filter { $0.payload != "old" }.map { "\($0.payload) \($0.qos)" } == [
                "parent 1", "new 2",
            ]
        )
        // Retain handling 1 and 2 send nothing here, and a live message loses its flag.
        reader.subscribe("r/#", 2 | 16).subscribe("r/1", 32)
        writer.publish("r/5", "live", retain: true)
        #expect(reader.messages.count == 600 && reader.messages.last?.isRetained == false)
    }

    @Test func `a retained message that was not acknowledged comes again after a reconnect`() {
        let harness = NodeHarness.mqtt()
        harness.device("writer").publish("r", "kept", retain: true)
        let reader = Device("reader", harness)
        reader.ignored = [3]
        reader.connect(to: 0).subscribe("r")
        #expect(harness.run { reader.messages.count == 1 })
        for nodeIndex in 1...2 {
            reader.drop()
            reader.ignored = []
            reader.connect(to: nodeIndex)
            harness.run(for: .seconds(1))
        }
        #expect(reader.messages.map(\.isDuplicate) == [false, true])
    }

    @Test func `repeated subscriptions of a blocked client bring the retained messages once`() {
        let harness = NodeHarness.mqtt(nodes: 1)
        let writer = harness.device("writer")
        for topic in ["a/1", "a/2", "b"] { writer.publish(topic, topic, retain: true) }
        let reader = Device("reader", harness, sessionExpiry: 0)
        (reader.receiveMax, reader.ignored) = (1, [3])
        reader.connect(to: 0).subscribe("a/+")
        for _ in 0..<200 { reader.subscribe("b") }
        reader.ignored = []
        reader.acknowledge(reader.messages[0])
        harness.run(for: .seconds(1))
        #expect(reader.payloads == ["a/1", "a/2", "b"])
    }

    @Test func `the members of a shared subscription divide its messages`() {
        let harness = NodeHarness.mqtt()
        let members = (0..<3).map { Device("m\($0)", harness, sessionExpiry: $0 == 0 ? 0 : 100) }
        for (nodeIndex, member) in members.enumerated() {
            member.connect(to: nodeIndex).subscribe("$share/g/jobs/+", 2)
        }
        let other = harness.device("other").subscribe("$share/h/jobs/+")
        members[0].ignored = [3]
        let writer = harness.device("writer", at: 1)
        for number in 0..<30 { writer.beginPublishing("jobs/a", "\(number)") }
        writer.publish("jobs/a", "core", qos: 0)
        #expect(
            members.allSatisfy { $0.granted == [1] && $0.messages.count >= 5 }
                && other.messages.count == 31
        )
        #expect(members.flatMap(\.payloads).count == 31)

        // The messages of a member that leaves go to the others at once.
        members[0].drop()
        harness.run(for: .seconds(1))
        #expect(members[1...].flatMap(\.messages).filter { $0.qos == 1 }.count == 30)

        members[1].unsubscribe("$share/g/jobs/+")
        members[2].disconnect()
        writer.publish("jobs/b", "offline")
        members[2].connect(to: 0)
        #expect(harness.run { members[2].payloads.last == "offline" })
        members[2].unsubscribe("$share/g/jobs/+")
        #expect(harness.mqttBacklog() == (1, 0))
    }

    @Test func `a NATS client that watches all subjects sees no request or delivery of MQTT`() {
        let harness = NodeHarness.mqtt()
        let spies = (0..<3).map { harness.connect(to: $0) }
        for spy in spies {
            harness.say(spy, "CONNECT {\"verbose\":false}\r\nSUB > 1\r\nSUB _W_.> 2")
        }
        let reader = harness.device("reader", at: 1).subscribe("a")
        harness.device("writer", at: 2).publish("a", "1")
        #expect(reader.payloads == ["1"])
        for spy in spies {
            #expect(spy.deliveries.filter { !$0.hasPrefix("MSG $JS.EVENT.") } == ["MSG a 1 1"])
        }
    }

    @Test func `a limit on consumers refuses the subscription, and leaves the session usable`() {
        let harness = NodeHarness.mqtt(nodes: 1)
        harness.reloadTenants { $0["A"]?.jetStream?.all.consumers = 1 }
        let (first, second) = (Device("first", harness), Device("second", harness))
        (first.user, second.user) = ("A", "A")
        first.connect(to: 0).subscribe("a")
        second.connect(to: 0).subscribe("a").subscribe("$share/g/a").subscribe("b", 0).disconnect()
        #expect(first.granted == [1] && second.granted == [0x97, 0x97, 0])
        second.connect(to: 0)
        for topic in ["a", "b"] { first.publish(topic, topic) }
        #expect(second.isConnected && second.payloads == ["b"])
    }

    @Test func `a topic that refuses a message makes its PUBACK negative`() {
        let harness = NodeHarness.mqtt(nodes: 1)
        let admin = harness.connect(to: 0)
        harness.say(admin, "CONNECT {\"verbose\":false}\r\nSUB _INBOX.x 1")
        harness.tenantStream(admin, "S", #""subjects":["s.*"],"max_msgs":1,"discard":"new""#)
        let writer = harness.device("writer")
        writer.publish("s/a", "1", "2")
        writer.publish("$MQTT/msgs/a", "forged", qos: 2)
        #expect(writer.publishCodes == [0, 0x97, 0x87] && writer.isConnected)
    }
}
