import WiberTopic

/// Limits on the memory of a node, apart from that for clients and for the archive
/// (docs/design/resources.md#memory-budgets).
public struct MemoryLimits: Equatable, Sendable {
    /// The size of ``buffers`` on a large machine.
    private static let standardBuffers = 128 << 20
    /// The memory of an idle process, in bytes.
    private static let idleBytes = 64 << 20

    /// The bytes that the node may use; `nil` if that is unknown.
    public var total: Int?
    /// Bytes for message IDs within their deduplication windows (`dedup_memory`).
    public var ids = DedupBudget.limitDefault
    /// Bytes for the part of the subject indexes that is in memory (`subject_memory`).
    public var subjects = SubjectBudget.limitDefault
    /// Bytes for the expiry times of messages with a TTL (`ttl_memory`).
    public var timesToLive = DeadlineBudget.limitDefault
    /// Bytes for the consumers of the topics that the node leads (`consumer_memory`).
    public var consumers = 256 << 20
    /// Bytes for the log's write buffer and for the caches of messages, which have no settings.
    public var buffers = MemoryLimits.standardBuffers

    /// Creates the defaults of a large machine.
    public init() {}

    /// The size on this node of a buffer that has `standard` bytes on a large machine.
    package func buffer(_ standard: Int) -> Int { standard * buffers / Self.standardBuffers }

    /// An estimate of the resident bytes when all budgets are full.
    package func needed(clients: Int, archive: Int) -> Int {
        // The indexes for filters take half of consumer_memory again.
        let parts = [
            ids, subjects, timesToLive, consumers, consumers / 2, buffers, clients, archive,
        ]
        // The cap keeps absurd settings from overflowing.
        let sum = parts.reduce(0) { $0 + min($1, 1 << 48) }
        return Self.idleBytes + sum + sum / 8
    }
}
