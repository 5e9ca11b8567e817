package import WiberBase
package import WiberLog

/// The location of a committed message in this node's log.
package enum SequenceLocation {
    /// The message is in this chunk, which is in memory.
    case chunk(Chunk)
    /// The message is in a segment or in the archive, and this plan reads it.
    case plan(ReadPlan)
    /// The log no longer has the sequence, nor any message before `next`.
    case gap(next: Sequence)
    /// The message, or its relocation after a snapshot, has not been applied yet.
    case end
}
