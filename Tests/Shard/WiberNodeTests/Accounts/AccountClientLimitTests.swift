import Foundation
import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@testable import WiberNode

@Suite("Limits on the clients of an account")
struct AccountClientLimitTests {
    private static let tooMany = "-ERR 'maximum account active connections exceeded'"

    @Test func `connections count in the whole cluster, and only in their account`() {
        let harness = NodeHarness.tenants { $0["A"]?.limits.connections = 2 }
        let (first, second) = (harness.tenant("A", at: 0), harness.tenant("A", at: 1))
        let third = harness.tenant("A", at: 2)
        #expect(third.replies == [Self.tooMany] && third.isClosed)
        #expect(harness.ask(node: 2, "AUTH A pw").first?.hasPrefix("ERR LIMIT maximum") == true)
        #expect(!first.isClosed && !second.isClosed && !harness.tenant("B", at: 2).isClosed)
        #expect(harness.refusals(by: "connections", in: "A", at: 2) == 2)
        harness.disconnect(first)
        harness.run(for: .milliseconds(50))
        #expect(!harness.tenant("A", at: 2).isClosed && harness.tenant("A", at: 0).isClosed)
    }

    @Test func `the clients of a silent node can move, and a restarted node learns the counts`() {
        let limit: (inout [String: Account]) -> Void = { $0["A"]?.limits.connections = 1 }
        let harness = NodeHarness.tenants(limit)
        _ = harness.tenant("A", at: 0)
        harness.cutPower(0)
        harness.run(for: .seconds(10))
        let moved = harness.tenant("A", at: 1)
        harness.start(0)
        #expect(harness.becomesReady(0))
        harness.reloadTenants(limit)
        harness.run(for: .seconds(2))
        #expect(harness.tenant("A", at: 0).isClosed && !moved.isClosed)
    }

    @Test func `a lower limit closes exactly the excess, and spares the HTTP API`() {
        let harness = NodeHarness.tenants()
        let clients = [0, 1, 1, 2, 2].map { harness.tenant("A", at: $0) }
        harness.reloadTenants { $0["A"]?.limits.connections = 2 }
        #expect(clients.map(\.isClosed) == [false, false, true, true, true])
        #expect(clients[2].replies.last == Self.tooMany)
        let own = harness.connect(to: 0)
        harness.run(for: .milliseconds(10))
        let user = User(name: "A", proof: .password(Secret("pw")), account: .tenant("A"))
        harness.handle(0, .identified(own.connection, .inProcess(user)))
        #expect(harness.say(own, "PING") == "PONG" && !clients[1].isClosed)
    }

    @Test func `subscriptions are limited for each connection, in both protocols`() {
        let harness = NodeHarness.tenants(nodes: 1) { $0["A"]?.limits.subscriptions = 2 }
        let (full, small) = (harness.tenant("A", subscribing: "a"), harness.tenant("A"))
        #expect(harness.say(full, "SUB b 7") == "-ERR 'maximum subscriptions exceeded'")
        let replies = harness.ask(node: 0, "AUTH A pw", "SUB a", "SUB b", "SUB c")
        #expect(replies.map { $0.hasPrefix("ERR LIMIT") } == [false, false, false, true])
        #expect(!full.isClosed && harness.refusals(by: "subscriptions", in: "A") == 2)
        harness.reloadTenants { $0["A"]?.limits.subscriptions = 1 }
        #expect(full.isClosed && !small.isClosed)
    }

    @Test func `a client learns its max_payload after the first PONG, and after a reload`() {
        let harness = NodeHarness.tenants(nodes: 1) { $0["A"]?.limits.payloadBytes = 10 }
        let client = harness.connect(to: 0)
        harness.say(client, #"CONNECT {"protocol":1,"verbose":false,"user":"A","pass":"pw"}"#)
        #expect(client.notices.count == 1 && harness.say(client, "PING") == "PONG")
        #expect(client.notices.last?.number(of: "max_payload") == 10)
        let replies = harness.ask(node: 0, "AUTH A pw", "PUB t 0123456789", "PUB t 0123456789x")
        #expect(replies[1] == "OK 1" && replies[2].hasPrefix("ERR TOO_LONG"), "\(replies)")
        harness.reloadTenants { $0["A"]?.limits.payloadBytes = 2 }
        #expect(client.notices.last?.number(of: "max_payload") == 2)
        let violation = harness.say(client, "PUB a 2\r\nxx\r\nPUB a 3\r\nxxx")
        #expect(violation == "-ERR 'Maximum Payload Violation'" && client.isClosed)
        #expect(harness.refusals(by: "payload", in: "A") == 2)
    }

    @Test(arguments: [true, false])
    func `a rate limit delays publishes in order, and nothing else`(countsBytes: Bool) {
        let harness = NodeHarness.tenants(nodes: 1) {
            if countsBytes {
                $0["A"]?.limits.bytesPerSecond = 300
            } else {
                $0["A"]?.limits.messagesPerSecond = 100
            }
        }
        let reader = harness.tenant("A", subscribing: "one", "two")
        let senders = [harness.tenant("A"), harness.tenant("A")]
        for (sender, subject) in zip(senders, ["one", "two"]) {
            let lines = (100..<300).map { "PUB \(subject) 3\r\n\($0)\r\n" }
            harness.send(sender, Array((lines.joined() + "PING\r\n").utf8))
        }
        harness.run(for: .seconds(2))
        #expect((200...215).contains(reader.messages.count))
        #expect((90...120).contains(reader.receivedSubjects.count { $0 == "two" }))
        #expect(harness.say(reader, "PING").contains("PONG"))
        #expect(harness.say(harness.tenant("B", subscribing: "one"), "PUB one 1\r\nx") == "x")
        #expect(harness.run { senders.allSatisfy { $0.replies.contains("PONG") } })
        harness.run(for: .milliseconds(10))
        let payloads = zip(reader.receivedSubjects, reader.replies.compactMap { Int($0) })
        #expect(payloads.filter { $0.0 == "one" }.map(\.1) == Array(100..<300))
        #expect(reader.messages.count == 400 && !senders.contains { $0.isClosed })
        #expect(harness.machines[0].core?.metric("wiber_account_throttled_total") ?? 0 > 0)
    }

    @Test func `the rate limit holds text publishes until a reload lifts it`() {
        let harness = NodeHarness.tenants(nodes: 1) { $0["A"]?.limits.messagesPerSecond = 10 }
        let client = harness.connect(to: 0)
        harness.ask(client, ["AUTH A pw"] + Array(repeating: "PUB t x", count: 100))
        harness.run(for: .seconds(2))
        #expect((18...24).contains(client.replies.count))
        harness.reloadTenants { _ in }
        #expect(client.replies.last == "OK 100")
    }
}
