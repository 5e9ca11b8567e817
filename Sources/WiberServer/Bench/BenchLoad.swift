import Synchronization

/// The workload of a benchmark.
public struct BenchLoad: Sendable {
    /// The servers, which are tried in order.
    public var servers: [ServerAddress]
    /// The subject to publish or subscribe to.
    public var subject: String
    /// The total number of messages for all clients.
    public var messages: Int
    /// The payload size of each message, in bytes.
    public var size: Int
    /// The number of connections.
    public var clients: Int

    /// Creates a workload.
    public init(
        servers: [ServerAddress],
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
public struct BenchResult: Sendable {
    /// The role, such as `publishers`.
    public var role: String
    /// The number of clients.
    public var clients: Int
    /// The total number of messages sent or received.
    public var messages: Int
    /// The payload size of each message, in bytes.
    public var size: Int
    /// The time from the first message to the last.
    public var seconds: Double
    /// The reply latencies; `nil` if this role receives no replies.
    public var latencies: LatencyHistogram?
    /// The number of acknowledgements that reported a duplicate.
    public var duplicates = 0

    /// Messages per second.
    public var rate: Double { seconds > 0 ? Double(messages) / seconds : 0 }
}

/// A callback that periodically receives the number of messages so far.
public typealias BenchProgress = (Int) -> Void
