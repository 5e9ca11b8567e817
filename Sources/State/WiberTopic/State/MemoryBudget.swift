/// A limit on memory that all topics of a shard share.
package protocol MemoryBudget {
    /// The bytes that all topics use together.
    var used: Int { get }
    /// The part of ``used`` that is a cache.
    var cachedBytes: Int { get }
    /// The limit, in bytes.
    var limit: Int { get }
    /// Whether a message that needs more of this memory cannot be admitted now.
    var isExhausted: Bool { get }
}

extension DedupBudget: MemoryBudget {
    package var cachedBytes: Int { used }
    package var isExhausted: Bool { !hasSpace }
}

extension SubjectBudget: MemoryBudget {
    package var cachedBytes: Int { used }
    package var isExhausted: Bool { unwrittenBytes > unwrittenShare }
}

extension DeadlineBudget: MemoryBudget {
    package var isExhausted: Bool { !hasSpace }
}
