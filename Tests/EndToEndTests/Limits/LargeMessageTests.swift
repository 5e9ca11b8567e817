import Foundation
import Testing

extension EndToEnd {
    @Suite("Messages up to 64 MiB")
    struct LargeMessageTests {
        /// A payload with which a message that has an ID of one digit takes this many MiB.
        private func payload(mebibytes: Int) -> String {
            let length = (mebibytes << 20) - "NATS/1.0\r\nNats-Msg-Id: 0\r\n\r\n".utf8.count
            var bytes = [UInt8](repeating: UInt8(ascii: "x"), count: length)
            for offset in stride(from: 0, to: length, by: 50_000) {
                bytes[offset] = UInt8(ascii: "A") + UInt8(offset / 50_000 % 26)
            }
            return String(decoding: bytes, as: UTF8.self)
        }

        /// Publishes as a client does, because a busy machine can cause an election meanwhile.
        private func publish(
            _ payload: String,
            id: Int,
            on connection: NATSConnection
        ) throws -> String {
            var reply = "no reply"
            for _ in 1...3 where !reply.contains(#""seq":\#(id + 1)"#) {
                let inbox = try connection.ask("s.a", payload, headers: ["Nats-Msg-Id: \(id)"])
                do {
                    reply = try connection.next(inbox, within: .seconds(20)).payload
                } catch Socket.Failure.timedOut {}
            }
            return reply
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
            #expect(messages.map(\.headers) == payloads.indices.map { ["Nats-Msg-Id": "\($0)"] })
        }

        @Test func `large messages survive a failover, and a restart with a lower limit`() throws {
            let cluster = try Cluster.started(nodes: 3, more: "max_payload: 64MiB\n")
            try cluster.createReplicatedStream()
            let follower = cluster.others(than: try cluster.streamLeader())[0]
            let connection = try NATSConnection(port: follower.port)
            let payloads = [payload(mebibytes: 8), payload(mebibytes: 64), "small"]
            for (index, payload) in payloads.enumerated() {
                let reply = try publish(payload, id: index, on: connection)
                #expect(reply.contains(#""seq":\#(index + 1)"#), "\(reply)")
            }
            try expect(payloads, in: cluster, consumer: "first")

            let leader = try cluster.streamLeader()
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
