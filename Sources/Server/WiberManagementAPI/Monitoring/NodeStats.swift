/// The document at `/api/stats`: the traffic of one node's clients, and the topics of the cluster.
package struct NodeStats: Document {
    /// The distribution of a latency.
    package struct Histogram: Document {
        /// The upper bounds of all buckets but the last, in seconds.
        package let bounds: [Double]
        package let counts: [UInt64]
        package let sum: Double
    }

    /// The latencies that a node measures.
    package struct Latency: Document {
        package let publish, commit, fsync: Histogram
    }

    package let node: String
    package let uptimeSeconds, publishedMessages, deliveredMessages: UInt64
    package let receivedBytes, sentBytes, connections, slowConsumers: UInt64
    package let topics, messages, bytes: UInt64
    package let underReplicatedTopics, leaderlessTopics, stoppedCopies, archivesBehind: UInt64
    /// The log entries that the replicas on each node lack.
    package let lagEntries: [String: UInt64]
    package let latency: Latency
}

/// The reply of a health probe.
package struct ProbeResult: Document {
    /// `ok` or `unavailable`.
    package let status: String
    /// The reason for a failure, if the user oversees the cluster.
    package let error: String?

    package init(status: String, error: String? = nil) {
        self.status = status
        self.error = error
    }
}

/// The latest lines of a node's log.
package struct LogPage: Document {
    package let lines: [String]
    /// The value of `after` for the next request.
    package let next: UInt64

    package init(lines: [String], next: UInt64) {
        self.lines = lines
        self.next = next
    }
}
