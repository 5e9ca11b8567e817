package import WiberBase
package import WiberLog

/// The location of a committed message in this node's log.
package enum SequenceLocation {
    /// The message is in this chunk, which is in memory.
    case chunk(Chunk)
    /// The message is in a segment, and this plan reads it.
    case plan(ReadPlan)
    /// The sequence lies before the start of the log. The first available message is `next`.
    case gap(next: Sequence)
    /// The sequence has not been committed and applied yet.
    case end
}
