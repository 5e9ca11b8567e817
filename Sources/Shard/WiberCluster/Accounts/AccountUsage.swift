import WiberBase

/// The totals of a set of topics.
package struct TopicUsage: Equatable {
    /// Bytes in topics with memory storage, and in the other topics.
    package struct Storage: Equatable {
        package var memory: UInt64 = 0
        package var disk: UInt64 = 0

        subscript(isMemory isMemory: Bool) -> UInt64 {
            get { isMemory ? memory : disk }
            set { if isMemory { memory = newValue } else { disk = newValue } }
        }

        /// Adds `copies` times `bytes`, up to the largest number that the JetStream API can show.
        mutating func add(_ bytes: UInt64, copies: Int, isMemory: Bool) {
            let most = UInt64(Int64.max)
            for _ in 0..<copies {
                self[isMemory: isMemory] = min(most, self[isMemory: isMemory] + min(most, bytes))
            }
        }
    }

    package private(set) var topics = 0
    package private(set) var consumers = 0
    /// The size of the stored messages.
    package private(set) var used = Storage()
    /// The sum of the topics' `max_bytes`.
    package internal(set) var reserved = Storage()

    package init() {}

    mutating func add(_ topic: TopicConfiguration, bytes: UInt64, consumers: Int, copies: Int) {
        topics += 1
        self.consumers += consumers
        used.add(bytes, copies: copies, isMemory: topic.stream.isMemory)
        reserved.add(topic.reservedBytes ?? 0, copies: copies, isMemory: topic.stream.isMemory)
    }
}

/// The topics of one account in the whole cluster, as far as their leaders have reported them.
package struct AccountUsage: Equatable {
    /// All topics, whose bytes count once for each replica.
    package internal(set) var total = TopicUsage()
    /// The topics with each number of replicas, whose bytes count once.
    package internal(set) var tiers: [Int: TopicUsage] = [:]
}

extension TopicConfiguration {
    /// The `max_bytes` of the JetStream API, which a topic reserves in its account.
    ///
    /// A parked or frozen topic keeps its reservation, because nothing checks it at the activation.
    var reservedBytes: UInt64? {
        if isDormant { return intended.reservedBytes }
        return stream.discardsNew ? quota.bytes : retention.maxBytes
    }
}
