import Foundation
import TestDisk
import Testing
import WiberBase
import WiberPeerProtocol

@testable import WiberNode
@testable import WiberShardContext

@Suite("A full budget spares the bystanders, and nothing stays broken")
struct BystanderTests {
    private enum Ability: CaseIterable {
        case connect, createTopic, publish, delay, get, consume
    }

    private struct Row {
        var configure: (inout NodeHarness.Options) -> Void = { _ in }
        /// Fills the budget, and checks the effect on the user that does so.
        let fill: (TopicUser) -> Void
        /// The abilities that the users of other topics keep meanwhile.
        var keeps = Ability.allCases
        var free: (TopicUser) -> Void = { $0.call("STREAM.PURGE.full") }
    }

    @Test(arguments: Budget.allCases)
    func `fill it, use another topic and another account, free it, and use all again`(
        budget: Budget
    ) {
        let row = row(of: budget)
        var options = NodeHarness.Options()
        options.nodes = 1
        row.configure(&options)
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        harness.reloadTenants { _ in }
        let filler = TopicUser(harness, "A", "full")
        let bystanders = [TopicUser(harness, "A", "near"), TopicUser(harness, "B", "far")]
        for user in bystanders + [filler] { user.use(Ability.allCases) }
        row.fill(filler)
        for user in bystanders { user.use(row.keeps) }
        row.free(filler)
        harness.run(for: .seconds(1))
        #expect(harness.run(within: .seconds(40)) { filler.exhausted.isEmpty })
        for user in bystanders + [filler] { user.use(Ability.allCases) }
    }

    /// The switch is exhaustive, so a new budget needs a row.
    private func row(of budget: Budget) -> Row {
        switch budget {
        case .dedupMemory:
            Row(
                configure: { $0.memory.ids = 16 << 10 },
                fill: { user in user.overfillCache { "Nats-Msg-Id: fill-\($0)" } }
            )
        case .subjectMemory:
            Row(
                configure: { $0.memory.subjects = 128 << 10 },
                fill: { user in user.overfillCache { _ in "Other: 1" } }
            )
        case .ttlMemory: timesToLive
        case .consumerMemory: consumers
        case .clientMemory: clients
        case .connections: connections
        case .topics: topics
        case .diskQuota:
            Row(
                configure: { $0.diskQuota = 1 << 20 },
                fill: { $0.publish(until: budget) },
                keeps: [.connect, .get],
                free: { user in
                    user.call("STREAM.PURGE.full")
                    // The log stays for as long as a restart needs its message IDs
                    // (docs/design/deduplication.md#stored-digests).
                    user.harness.run(for: .seconds(120))
                }
            )
        case .diskReserve:
            disk(budget) { harness, isFull in
                harness.handle(0, .diskSpace(free: isFull ? 20 << 20 : 50 << 30, of: 100 << 30))
            }
        case .diskSpace:
            disk(budget) { harness, isFull in harness.machines[0].disk.setFull(isFull) }
        case .diskResponse:
            disk(budget) { harness, isHung in
                harness.machines[0].isDiskHung = isHung
                harness.handle(0, isHung ? .diskFull(.hung, path: "wal") : .diskResponds)
            }
        }
    }

    private var timesToLive: Row {
        Row(
            configure: { $0.memory.timesToLive = 64 << 10 },
            fill: { user in
                user.overfillCache { _ in "Nats-TTL: 1h" }
                user.overfillCache { _ in "Wiber-Delay: 1h" }
                let stored = user.flood(1_500) { _ in "Nats-TTL: never" }
                #expect(stored < 1_500)
                #expect(user.put("Nats-TTL: never").contains("ttl_memory"))
            }
        )
    }

    private var consumers: Row {
        var count = 0
        return Row(
            configure: { $0.memory.consumers = 64 << 10 },
            fill: { user in
                count =
                    (0..<200).first { user.addConsumer("c\($0)").contains("consumer_memory") } ?? 0
                #expect(count > 0)
            },
            free: { user in
                for number in 0..<count { user.call("CONSUMER.DELETE.full.c\(number)") }
            }
        )
    }

    private var clients: Row {
        Row(
            configure: { $0.limits.clients.memoryBytes = 1 << 20 },
            fill: { user in
                let incomplete = "PUB a 1000000\r\n" + String(repeating: "x", count: 100_000)
                for _ in 0..<12 { user.harness.say(user.connect(), incomplete) }
                #expect(user.others.contains { $0.isClosed })
            },
            free: { $0.disconnectOthers() }
        )
    }

    private var connections: Row {
        Row(
            configure: { $0.limits.clients.connections = 8 },
            fill: { user in #expect((0..<8).contains { _ in user.connect().isClosed }) },
            keeps: Ability.allCases.filter { $0 != .connect },
            free: { $0.disconnectOthers() }
        )
    }

    private var topics: Row {
        Row(
            configure: { $0.limits.clients.topics = 10 },
            fill: { user in
                for number in 0..<10 { user.addTopic("t\(number)") }
                #expect(user.exhausted == [.topics])
                #expect(user.addTopic("more").contains("err_code"))
            },
            keeps: Ability.allCases.filter { $0 != .createTopic },
            free: { $0.call("STREAM.DELETE.t0") }
        )
    }

    /// All topics share the disk, so only work that writes nothing is certain to continue.
    private func disk(_ budget: Budget, _ setBlocked: @escaping (NodeHarness, Bool) -> Void) -> Row
    {
        Row(
            fill: { user in
                setBlocked(user.harness, true)
                user.publish(until: budget)
            },
            keeps: [.connect, .get],
            free: { setBlocked($0.harness, false) }
        )
    }

    /// A client with a bucket of its own.
    private final class TopicUser {
        let harness: NodeHarness
        /// The user's further connections.
        private(set) var others: [TestClient] = []
        private let account, topic: String
        private let client: TestClient
        private var keyCount = 0

        init(_ harness: NodeHarness, _ account: String, _ topic: String) {
            self.harness = harness
            self.account = account
            self.topic = topic
            client = harness.tenant(account)
            let settings = #""max_msgs_per_subject":1,"allow_msg_ttl":true"#
            harness.tenantStream(client, topic, #""subjects":["\#(topic).>"],"# + settings)
        }

        var exhausted: [Budget] { harness.machines[0].core?.shard.budgets.exhausted.budgets ?? [] }

        func use(_ abilities: [Ability]) {
            for ability in abilities {
                let (response, expected) = attempt(ability)
                #expect(response.contains(expected), "\(topic) cannot \(ability)")
                #expect(!response.contains("err_code"), "\(topic) cannot \(ability)")
            }
        }

        private func attempt(_ ability: Ability) -> (response: String, expected: String) {
            switch ability {
            case .connect:
                defer { disconnectOthers() }
                return (harness.say(connect(), "PING"), "PONG")
            case .createTopic: return (addTopic("new") + call("STREAM.DELETE.new"), "did_create")
            case .publish:
                let condition = "Nats-Expected-Last-Subject-Sequence: 0"
                let first = put("Nats-TTL: never")
                return (
                    first + put("Nats-Msg-Id: \(keyCount)\r\nNats-TTL: 1h\r\n" + condition),
                    #""seq""#
                )
            case .delay:
                return (request("\(topic).later", "x", header: "Wiber-Delay: 1h"), #""stream""#)
            case .get:
                let query = #"{"last_by_subj":"\#(topic).\#(keyCount)"}"#
                return (call("STREAM.MSG.GET.\(topic)", query), #""data""#)
            case .consume:
                let delivery = addConsumer("c") + call("CONSUMER.MSG.NEXT.\(topic).c", "1")
                return (delivery + call("CONSUMER.DELETE.\(topic).c"), "$JS.ACK.")
            }
        }

        // MARK: Requests

        private func request(_ subject: String, _ body: String, header: String? = nil) -> String {
            let start = client.replies.count
            let count = client.deliveries.count
            harness.tenantRequest(client, subject, body, header: header)
            _ = harness.run(within: .seconds(2)) { client.deliveries.count > count }
            return client.replies[start...].joined(separator: "\n")
        }

        @discardableResult
        func call(_ path: String, _ json: String = "") -> String {
            request("$JS.API." + path, json)
        }

        func put(_ header: String) -> String {
            keyCount += 1
            return request("\(topic).\(keyCount)", "x", header: header)
        }

        @discardableResult
        func addTopic(_ name: String) -> String {
            call("STREAM.CREATE.\(name)", #"{"name":"\#(name)"}"#)
        }

        func addConsumer(_ name: String) -> String {
            let config =
                #"{"durable_name":"\#(name)","ack_policy":"explicit","filter_subject":"\#(topic).*"}"#
            return call(
                "CONSUMER.CREATE.\(topic).\(name)",
                #"{"stream_name":"\#(topic)","config":\#(config)}"#
            )
        }

        func connect() -> TestClient {
            let other = harness.tenant(account)
            others.append(other)
            return other
        }

        func disconnectOthers() {
            for other in others { harness.disconnect(other) }
            others = []
        }

        // MARK: Filling

        /// Publishes to new subjects, and returns the number of messages that were stored.
        func flood(_ count: Int, header: (Int) -> String) -> Int {
            let start = client.replies.count
            for _ in 0..<count / 50 {
                let lines = (keyCount + 1...keyCount + 50).map { (key: Int) -> String in
                    let block = "NATS/1.0\r\n\(header(key))\r\n\r\n"
                    return
                        "HPUB \(topic).\(key) _INBOX.x \(block.utf8.count) \(block.utf8.count)\r\n\(block)"
                }
                keyCount += 50
                harness.say(client, lines.joined(separator: "\r\n"))
            }
            harness.run(for: .seconds(1))
            return client.replies[start...].count {
                $0.contains(#""stream""#) && !$0.contains("err_code")
            }
        }

        /// Stores more than a cache can hold, which is neither refused nor reported.
        func overfillCache(header: (Int) -> String) {
            let stored = flood(2_500, header: header)
            #expect(stored == 2_500)
            #expect(exhausted.isEmpty)
        }

        func publish(until budget: Budget) {
            let padding = "Padding: " + String(repeating: "x", count: 900)
            for _ in 0..<40 where !exhausted.contains(budget) { _ = flood(50) { _ in padding } }
            #expect(exhausted.contains(budget))
            #expect(put(padding).contains("err_code"))
        }
    }
}
