import Synchronization
package import WiberNodeClient

/// The workload of a benchmark.
package struct BenchLoad: Sendable {
    /// The servers, which are tried in order.
    package var servers: Servers
    /// The subject to publish or subscribe to.
    package var subject: String
    /// The total number of messages for all clients.
    package var messages: Int
    /// The payload size of each message, in bytes.
    package var size: Int
    /// The number of connections.
    package var clients: Int

    /// Creates a workload.
    package init(
        servers: Servers,
        subject: String,
        messages: Int,
        size: Int,
        clients: Int
    ) {
        self.servers = servers
        self.subject = subject
        self.messages = messages
        self.size = size
        self.clients = clients
    }

    /// About 64 KiB of encoded publishes, and their number.
    func block(reply: String? = nil) -> (bytes: [UInt8], count: Int) {
        let one =
            Array("PUB \(subject) \(size)\r\n".utf8) + [UInt8](repeating: 120, count: size)
            + [13, 10]
        let count = max(1, (64 << 10) / one.count)
        return (Array(repeatElement(one, count: count).joined()), count)
    }

    func share(_ worker: Int) -> Int { WorkerPool.share(of: messages, worker, among: clients) }
}

/// The combined result of all clients with one role.
package struct BenchResult: Sendable {
    /// The role, such as `publishers`.
    package var role: String
    /// The number of clients.
    package var clients: Int
    /// The total number of messages sent or received.
    package var messages: Int
    /// The payload size of each message, in bytes.
    package var size: Int
    /// The time from the first message to the last.
    package var seconds: Double
    /// The reply latencies; `nil` if this role receives no replies.
    package var latencies: LatencyHistogram?
    /// The number of acknowledgements that reported a duplicate.
    package var duplicates = 0
    /// The plural of what ``messages`` counts, such as `streams`; `nil` for messages.
    package var noun: String?

    /// Messages per second.
    package var rate: Double { seconds > 0 ? Double(messages) / seconds : 0 }
}

/// A callback that periodically receives the number of messages so far.
package typealias BenchProgress = (Int) -> Void
