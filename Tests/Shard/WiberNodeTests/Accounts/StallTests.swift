import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@testable import WiberNode

@Suite("One tenant cannot stall the others")
struct StallTests {
    /// Makes each operation of a node seem to take this long, although it is charged almost nothing.
    private func slowDown(_ harness: NodeHarness, by span: Instant.Span, during body: () -> Void) {
        var time: UInt64 = 0
        harness.machines[0].core?.limitWork {
            time += span.nanoseconds
            return time
        }
        body()
        harness.machines[0].core?.shard.work.clock = nil
    }

    private func received(_ harness: NodeHarness) -> UInt64? {
        harness.machines[0].core?.metric("wiber_nats_messages_received_total")
    }

    @Test func `operations that take long yield, although nothing has charged them`() {
        let harness = NodeHarness.tenants(nodes: 1)
        let client = harness.tenant("A")
        let input = (0..<100).map { "PUB s.\($0) 0\r\n\r\n" }.joined()
        slowDown(harness, by: .milliseconds(1)) {
            harness.receive(0, client.connection, Array(input.utf8))
        }
        #expect((1...16).contains(received(harness) ?? 0))
        #expect(harness.run { received(harness) == 100 })
    }

    @Test func `an account pauses after a slow operation, and the others go on`() {
        let harness = NodeHarness.tenants(nodes: 1)
        let (slow, second) = (harness.tenant("A"), harness.tenant("A", subscribing: "a"))
        let other = harness.tenant("B", subscribing: "b")
        slowDown(harness, by: .milliseconds(200)) {
            harness.receive(0, slow.connection, Array("PING\r\n".utf8))
        }
        harness.send(second, Array("PUB a 0\r\n\r\n".utf8))
        harness.send(other, Array("PUB b 0\r\n\r\n".utf8))
        harness.run(for: .milliseconds(100))
        #expect(other.messages.count == 1 && second.messages.isEmpty)
        #expect(harness.run { second.messages.count == 1 })
    }

    @Test func `a flood of pings takes several turns`() {
        var options = NodeHarness.Options()
        (options.nodes, options.limits.turnWork) = (1, 32 << 10)
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        let client = harness.connect(to: 0)
        harness.say(client, #"CONNECT {"verbose":false}"#)
        harness.machines[0].largestTurnOutput = 0
        harness.receive(
            0,
            client.connection,
            Array(String(repeating: "PING\r\n", count: 5_000).utf8)
        )
        #expect(harness.run { client.replies.count { $0 == "PONG" } == 5_000 })
        #expect(harness.machines[0].largestTurnOutput < 10_000)
    }

    @Test func `a report leaves out subscriptions before it grows large, and says so`() {
        let harness = NodeHarness.tenants(nodes: 1)
        let client = harness.tenant("A")
        let subject = String(repeating: "\u{1}", count: 4_000)
        harness.say(
            client,
            (1...200).map { "SUB \($0).\(subject) s\($0)" }.joined(separator: "\r\n")
        )
        let report = harness.tenantRequest(
            client,
            "$SYS.REQ.ACCOUNT.PING.CONNZ",
            #"{"subscriptions":true}"#
        )
        #expect(report.contains(#""subscriptions_truncated":true"#) && report.utf8.count < 2 << 20)
    }

    @Test func `the properties of a message are converted once for all MQTT subscriptions`() {
        let harness = NodeHarness.mqtt(nodes: 1)
        let (device, client) = (harness.device("d"), harness.connect(to: 0))
        device.packetSizeMax = 200
        device.disconnect()
        device.connect(to: 0)
        for number in 0..<64 {
            let levels = (0..<6).map { number >> $0 & 1 == 0 ? "a" : "+" }
            device.subscribe(levels.joined(separator: "/"), 0)
        }
        harness.say(client, #"CONNECT {"verbose":false,"headers":true}"#)
        let block = "NATS/1.0\r\n" + String(repeating: "k: v\r\n", count: 4_000) + "\r\n"
        let size = block.utf8.count
        harness.receive(
            0,
            client.connection,
            Array("HPUB a.a.a.a.a.a \(size) \(size)\r\n\(block)\r\n".utf8)
        )
        let work = harness.machines[0].core?.shard.work
        #expect((16 * size..<4 * 64 * size).contains(work?.perform(.clients) { work?.used } ?? 0))
    }
}
