/// A limit on memory that all topics of a shard share.
package protocol MemoryBudget {
    /// The bytes that all topics use together.
    var used: Int { get }
    /// The limit, in bytes.
    var limit: Int { get }
    /// Whether a message that needs more of this memory cannot be admitted now.
    var isExhausted: Bool { get }
}

extension DedupBudget: MemoryBudget {
    package var isExhausted: Bool { !hasSpace }
}

extension SubjectBudget: MemoryBudget {
    package var isExhausted: Bool { used >= limit }
}

extension DeadlineBudget: MemoryBudget {
    package var isExhausted: Bool { !hasSpace }
}
