import Foundation
import Testing

extension EndToEnd {
    @Suite("Messages up to 64 MiB")
    struct LargeMessageTests {
        private let header = "Checked: yes"

        /// A payload with which a message that has ``header`` takes this many MiB.
        private func payload(mebibytes: Int) -> String {
            let length = (mebibytes << 20) - "NATS/1.0\r\n\(header)\r\n\r\n".utf8.count
            var bytes = [UInt8](repeating: UInt8(ascii: "x"), count: length)
            for offset in stride(from: 0, to: length, by: 50_000) {
                bytes[offset] = UInt8(ascii: "A") + UInt8(offset / 50_000 % 26)
            }
            return String(decoding: bytes, as: UTF8.self)
        }

        /// Reads the stream with a new consumer, through a node that does not lead it.
        private func expect(_ payloads: [String], in cluster: Cluster, consumer: String) throws {
            let others = cluster.others(than: try cluster.streamLeader())
            let running = others.first { $0.isRunning }
            let client = try JetStreamClient(try #require(running))
            try client.createConsumer(name: consumer)
            let messages = try client.pull(payloads.count, waiting: .seconds(60), from: consumer)
            let areEqual = messages.map { Data($0.payload.utf8) } == payloads.map { Data($0.utf8) }
            #expect(areEqual, "\(consumer): \(messages.map(\.payload.utf8.count))")
            #expect(messages.allSatisfy { $0.headers == ["Checked": "yes"] })
        }

        @Test func `large messages survive a failover, and a restart with a lower limit`() throws {
            let cluster = try Cluster.started(nodes: 3, more: "max_payload: 64MiB\n")
            try cluster.createReplicatedStream()
            let leader = try cluster.streamLeader()
            let connection = try NATSConnection(port: cluster.others(than: leader)[0].port)
            let payloads = [payload(mebibytes: 8), payload(mebibytes: 64), "small"]
            for (index, payload) in payloads.enumerated() {
                let id = try connection.ask("s.a", payload, headers: [header])
                let reply = try connection.next(id, within: .seconds(60)).payload
                #expect(reply.contains(#""seq":\#(index + 1)"#), "\(reply)")
            }
            try expect(payloads, in: cluster, consumer: "first")

            try leader.kill()
            try expect(payloads, in: cluster, consumer: "failover")

            for node in cluster.others(than: leader) { try node.kill() }
            try cluster.configure("")
            try cluster.startAll()
            #expect(try NATSSocket(leader).info.contains(#""max_payload":1048576,"#))
            try expect(payloads, in: cluster, consumer: "restart")
        }
    }
}
