import Foundation
import Testing

extension EndToEnd {
    @Suite("Logical clocks")
    struct LogicalClockTests {
        private func clocks(
            _ acknowledgement: PublishAcknowledgement
        ) throws -> (hlc: UInt64, lamport: UInt64) {
            let hlc = acknowledgement.hlc.flatMap { UInt64($0) }
            let lamport = acknowledgement.lamport.flatMap { UInt64($0) }
            guard let hlc, let lamport else {
                throw UnexpectedReply(request: "HPUB", reply: "\(acknowledgement)")
            }
            return (hlc, lamport)
        }

        @Test func `a publish is ordered after the clocks that it names, across topics`() throws {
            let cluster = try Cluster.started(nodes: 3, topics: "  - name: a\n  - name: b\n")
            try cluster.waitUntilSynchronized()
            try cluster.transfer("a", to: cluster.nodes[0])
            try cluster.transfer("b", to: cluster.nodes[1])
            let follower = cluster.nodes[2]
            for topic in ["a", "b"] { try follower.store(topic) }
            let plain = try follower.publish("a", headers: ["Region: EU"])
            #expect(plain.seq == 2 && plain.hlc == nil && plain.lamport == nil, "\(plain)")

            let cause = try clocks(follower.publish("a", headers: ["Wiber-Lamport: 1"]))
            let stored = try follower.message(3, of: "a")
            #expect(try WallTime.nanoseconds(stored.time) == cause.hlc)
            #expect(stored.lamport == cause.lamport)

            // Both values are ahead of every node, so only the headers can explain the result.
            let hlc = WallTime.now + 400_000_000
            let lamport = cause.lamport + 1_000_000
            let headers = ["Wiber-After: \(hlc)", "Wiber-Lamport: \(lamport)"]
            let effect = try clocks(follower.publish("b", headers: headers))
            #expect(effect.hlc > hlc && effect.lamport > lamport)
            let next = try clocks(follower.publish("a", headers: ["Wiber-After: \(effect.hlc)"]))
            #expect(next.hlc > effect.hlc && next.lamport > effect.lamport)

            for header in [
                "Wiber-After: \(WallTime.now + 60_000_000_000)", "Wiber-After: soon",
                "Wiber-Lamport: \(UInt64.max)", "Wiber-Lamport: -1", "Wiber-Event-Time: yesterday",
            ] {
                #expect(
                    try follower.publish("b", headers: [header]).error?.code == 400,
                    "\(header)"
                )
            }
            #expect(try follower.store("b").sequence == 3)

            let text = try follower.run("topic get a 3").output
            #expect(text.contains("\nlamport   \(cause.lamport)\n"), "\(text)")
            for command in ["history a --json", "sub a --from 3 --count 1 --json"] {
                let json = try follower.run(command).output
                #expect(json.contains("\"lamport\":\(cause.lamport),"), "\(json)")
            }
        }
    }
}
