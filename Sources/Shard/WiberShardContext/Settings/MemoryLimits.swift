import WiberTopic

/// Limits on the memory for the indexes of all topics on a node.
///
/// At a limit, the node refuses publishes and never evicts entries.
public struct MemoryLimits: Equatable, Sendable {
    /// Bytes for message IDs within their deduplication windows (`dedup_memory`).
    public var ids = DedupBudget.limitDefault
    /// Bytes for the subject index (`subject_memory`).
    public var subjects = SubjectBudget.limitDefault
    /// Bytes for the expiry times of messages with a TTL (`ttl_memory`).
    public var timesToLive = DeadlineBudget.limitDefault
    /// Bytes for the consumers of the topics that the node leads (`consumer_memory`).
    public var consumers = 256 << 20

    /// Creates the defaults: 1 GiB for the subject index, and 256 MiB for each of the others.
    public init() {}
}
