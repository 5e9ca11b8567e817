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

        /// Returns the reply to a publish, or `nil` if there is none.
        private func publish(
            _ payload: String,
            id: Int,
            on connection: NATSConnection
        ) throws -> String? {
            let inbox = try connection.ask("s.a", payload, headers: ["Nats-Msg-Id: \(id)"])
            do {
                return try connection.next(inbox, within: .seconds(30)).payload
            } catch Socket.Failure.timedOut {
                return nil
            }
        }

        /// Publishes a message once, unless it has 64 MiB and an election has interrupted it.
        ///
        /// Copying that much blocks the leader's event loop for up to 300 ms of processor time. With
        /// less than a core, that exceeds the election timeout
        /// (docs/design/write-ahead-log.md#large-messages).
        private func store(
            _ payload: String,
            id: Int,
            in cluster: Cluster,
            on connection: NATSConnection
        ) throws {
            func term() throws -> Int { try cluster.streamLeader().topic("S").term }
            for _ in 1...3 {
                let before = try term()
                let reply = try publish(payload, id: id, on: connection) ?? "no reply"
                if reply.contains(#""seq":\#(id + 1)"#) { return }
                let after = try term()
                try #require(payload.utf8.count > 8 << 20 && after > before, "\(reply)")
                print("An election from term \(before) to \(after) interrupted a publish: \(reply)")
            }
            Issue.record("Every publish of 64 MiB caused an election.\n\(cluster.logTails)")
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
                try store(payload, id: index, in: cluster, on: connection)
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
