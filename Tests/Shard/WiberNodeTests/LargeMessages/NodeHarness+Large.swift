import Testing
import WiberBase
import WiberShardContext

@testable import WiberNode

/// A payload that is too long for one frame, and that failed expectations do not print.
struct LargePayload: CustomStringConvertible {
    let bytes: [UInt8]
    let checksum: UInt32

    init(_ letter: Unicode.Scalar = "x", mebibytes: Int = 5) {
        var bytes = [UInt8](repeating: UInt8(ascii: letter), count: mebibytes << 20)
        // Parts that arrive in the wrong order must change the checksum.
        for offset in stride(from: 0, to: bytes.count, by: 50_000) {
            bytes[offset] = UInt8(ascii: "A") + UInt8(offset / 50_000 % 26)
        }
        self.bytes = bytes
        checksum = CRC32C.checksum(bytes)
    }

    var description: String { "\(bytes.count) bytes" }

    /// A `PUB` of this payload; `target` is the subject, and any reply subject.
    func publish(to target: String) -> [UInt8] {
        Array("PUB \(target) \(bytes.count)\r\n".utf8) + bytes + [13, 10]
    }

    /// How often a NATS client has received this payload.
    func count(in client: TestClient) -> Int {
        client.replies.count {
            $0.utf8.count == bytes.count && CRC32C.checksum(Array($0.utf8)) == checksum
        }
    }
}

extension NodeHarness {
    /// A cluster with a `max_payload` of 8 MiB, and the stream `S` on every node.
    static func large(
        nodes: Int = 3,
        _ settings: String = #""max_msgs":-1"#,
        options change: (inout Options) -> Void = { _ in }
    ) -> NodeHarness {
        var options = Options()
        options.nodes = nodes
        options.limits.clients.payloadBytes = 8 << 20
        options.limits.scrubBytesPerSecond = 0
        change(&options)
        let harness = NodeHarness(options)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        harness.stream("S", #""subjects":["s.>"],"num_replicas":\#(nodes),\#(settings)"#)
        #expect(harness.run { harness.isSettled("S") })
        return harness
    }

    /// The leader of the stream `S`, and the nodes after it.
    func roles() throws -> (leader: Int, follower: Int, other: Int) {
        let leader = try #require(self.leader("S"))
        return (leader, (leader + 1) % machines.count, (leader + 2) % machines.count)
    }

    /// Publishes a payload to the stream `S`, and returns the acknowledgement.
    @discardableResult
    func store(_ payload: LargePayload, at nodeIndex: Int, subject: String = "s.a") -> String {
        let client = natsClient(nodeIndex)
        send(client, payload.publish(to: "\(subject) ack.\(client.name)"))
        _ = run(within: .seconds(60)) {
            !client.replies.isEmpty && !client.messages.isEmpty || client.isClosed
        }
        disconnect(client)
        return client.replies.last ?? ""
    }

    /// The checksums of the large payloads in a node's log of a topic.
    func largePayloads(_ topic: String, _ nodeIndex: Int) -> [UInt32] {
        var found: [UInt32] = []
        for chunk in chunks(topic, nodeIndex) where chunk.isLarge {
            chunk.forEachMessage { message in
                found.append(CRC32C.checksum(message.body.payload))
                return true
            }
        }
        return found
    }

    /// Restarts all nodes with the default `max_payload`.
    func lowerMaxPayload() {
        options.limits.clients.payloadBytes = MessageSize.standard
        for nodeIndex in machines.indices { kill(nodeIndex) }
        for nodeIndex in machines.indices { start(nodeIndex) }
        #expect(machines.indices.allSatisfy(becomesReady))
        #expect(run { isSettled("S") })
    }

    /// Whether the node has paused reading from a client.
    func isPaused(_ client: TestClient) -> Bool {
        let text = "\(machines[client.node].name): reading \(client.connection) "
        return logLines.last { $0.contains(text) }?.hasSuffix("false") == true
    }
}
