import Testing
import WiberBase

/// Publishers and subscribers reconnect as real clients do, while nodes and links fail.
@Suite("MQTT: failovers")
struct MQTTFailoverTests {
    private static let messageCount = 150

    @Test(arguments: 1...3 as ClosedRange<UInt64>, [1, 2] as [UInt8])
    func `no message is lost, and none with QoS 2 arrives twice`(seed: UInt64, qos: UInt8) {
        let harness = NodeHarness.mqtt(seed: seed)
        let admin = harness.connect(to: 0)
        harness.say(admin, "CONNECT {\"verbose\":false}\r\nSUB _INBOX.x 1")
        harness.tenantStream(admin, "S", #""subjects":["s.*"],"num_replicas":3"#)
        let readers = (0..<3).map {
            Device("r\($0)", harness).connect(to: $0).subscribe("s/+", qos)
        }
        let writers = (0..<3).map { Device("w\($0)", harness).connect(to: $0) }
        var counts = [0, 0, 0]
        func step() {
            for device in readers + writers
            where device.isClosed || device.node.map({ harness.machines[$0].core == nil }) == true {
                device.drop()
                device.beginConnecting(to: Int.random(in: 0..<3, using: &harness.random))
            }
            for (index, writer) in writers.enumerated()
            where writer.isConnected && writer.unfinished.count < 5
                && counts[index] < Self.messageCount
            {
                writer.beginPublishing("s/\(index)", "\(counts[index])", qos: qos)
                counts[index] += 1
            }
            harness.run(for: harness.microseconds(1_000...12_000))
        }

        var faultCount = 0
        while counts.contains(where: { $0 < Self.messageCount }), faultCount < 200 {
            let start = counts.reduce(0, +)
            for _ in 0..<2_000 where counts.reduce(0, +) < min(start + 25, 3 * Self.messageCount) {
                step()
            }
            let repair = injectFault(harness, readers + writers)
            for _ in 0..<Int.random(in: 1...200, using: &harness.random)
            where counts.reduce(0, +) < start + 50 { step() }
            repair()
            faultCount += 1
        }
        let total = 3 * Self.messageCount
        for _ in 0..<5_000
        where writers.contains(where: { !$0.unfinished.isEmpty })
            || readers.contains(where: {
                Set($0.messages.map { $0.topic + " " + $0.payload }).count < total
            })
        { step() }
        harness.run(for: .seconds(3))

        #expect(
            faultCount >= 5
                && writers.allSatisfy {
                    $0.unfinished.isEmpty && $0.publishCodes.allSatisfy { $0 == 0 }
                }
        )
        checkMessages(harness, readers, qos: qos)
    }

    /// Checks the messages of each reader and of the topic that captures them.
    private func checkMessages(_ harness: NodeHarness, _ readers: [Device], qos: UInt8) {
        #expect(harness.run { harness.leader("S") != nil })
        let stored = zip(harness.kept("S"), harness.messages("S", harness.leader("S") ?? 0)).map {
            (topic: $0.subject.replacing(".", with: "/"), payload: $1.text)
        }
        for received in readers.map({ $0.messages.map { (topic: $0.topic, payload: $0.payload) } })
            + [stored]
        {
            for index in 0..<3 {
                let numbers = received.filter { $0.topic == "s/\(index)" }.compactMap {
                    Int($0.payload)
                }
                var seen: Set<Int> = []
                #expect(
                    (qos == 2 ? numbers : numbers.filter { seen.insert($0).inserted })
                        == Array(0..<Self.messageCount)
                )
            }
        }
    }

    /// Returns the action that ends the fault.
    private func injectFault(_ harness: NodeHarness, _ devices: [Device]) -> () -> Void {
        let node = Int.random(in: 0..<3, using: &harness.random)
        switch Int.random(in: 0..<6, using: &harness.random) {
        case 0, 1: harness.kill(node)
        case 2: harness.cutPower(node)
        case 3: harness.isolate(node)
        case 4: harness.resetLinks(between: node, (node + 1) % 3)
        case _: for device in devices where Bool.random(using: &harness.random) { device.drop() }
        }
        return {
            harness.heal()
            harness.machines[node].isSilent = false
            harness.start(node)
        }
    }
}
