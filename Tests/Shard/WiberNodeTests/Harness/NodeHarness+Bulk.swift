import Testing
import WiberBase

@testable import WiberNode
@testable import WiberShardContext

/// Helpers for tests with many messages or consumers on the stream `S` of a single node.
extension NodeHarness {
    /// A single node with the stream `S`, which has these further settings.
    static func single(
        _ settings: String = "",
        options change: (inout Options) -> Void
    )
        -> NodeHarness
    {
        var options = Options()
        options.nodes = 1
        change(&options)
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        let more = #""num_replicas":1\#(settings.isEmpty ? "" : ",")\#(settings)"#
        #expect(harness.configure("CREATE", more).contains(#""did_create":true"#))
        #expect(harness.run { harness.isSettled("S") })
        return harness
    }

    /// Publishes a message on each subject at once, and waits until all are stored.
    func store(subjects: [String], size: Int = 0) {
        let end = streams("LIST").number(of: "last_seq") ?? 0
        let payload = String(repeating: "x", count: size)
        let lines = subjects.map { "PUB \($0) \(size)\r\n\(payload)\r\n" }
        let client = natsClient(0)
        send(client, Array(lines.joined().utf8))
        #expect(
            run { streams("LIST").number(of: "last_seq") == end + UInt64(subjects.count) }
        )
        disconnect(client)
    }

    /// Sends the requests for all these consumers at once, and returns the responses as they came.
    @discardableResult
    func addConsumers(_ consumers: [(name: String, settings: String)]) -> [String] {
        let worker = Worker(self, on: 0)
        let requests = consumers.map { name, settings in
            let config = #"{"durable_name":"\#(name)","ack_policy":"explicit",\#(settings)}"#
            let body = #"{"stream_name":"S","config":\#(config)}"#
            return worker.request("$JS.API.CONSUMER.CREATE.S.\(name)", body)
        }
        worker.sendAtOnce(requests)
        return worker.responses(consumers.count)
    }

    /// The work that the node is charged from now until `condition` holds.
    func work(until condition: () -> Bool) -> (total: Int, longestTurn: Int) {
        var (total, longest, seen) = (0, 0, turns)
        let holds = run {
            if turns != seen, let work = machines[0].core?.shard.work.lastTurn?.total {
                (total, longest) = (total + work, max(longest, work))
            }
            seen = turns
            return condition()
        }
        #expect(holds)
        return (total, longest)
    }

    /// The work that the node is charged in the next `span`.
    func work(for span: Instant.Span) -> (total: Int, longestTurn: Int) {
        let end = now + span
        return work { now >= end }
    }
}

extension Worker {
    /// Gives the node all requests in one read, which the simulated network would split.
    func sendAtOnce(_ requests: [String]) {
        harness.run(for: .milliseconds(10))
        harness.receive(0, client.connection, Array(requests.joined().utf8))
    }

    /// Waits for `count` JSON responses in all, and returns them.
    func responses(_ count: Int) -> [String] {
        var found: [String] = []
        for _ in 0..<400 where found.count < count {
            harness.run(for: .milliseconds(50))
            found = client.replies.filter { $0.hasPrefix("{") }
        }
        #expect(found.count == count)
        return found
    }
}
