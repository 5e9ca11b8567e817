import WiberBase
import WiberCluster
import WiberShardContext

/// A request that is answered once a log entry is committed.
struct CommitWaiter {
    enum Answer {
        /// Consecutive publishes of one connection, all in the chunk at the fence.
        case run(ConnectionID, ticket: UInt64, first: Sequence)
        /// A duplicate of a message that is already in the log.
        case duplicate(ConnectionID, ticket: UInt64, of: Sequence)
        /// A publish whose condition failed against entries that may be uncommitted.
        case conflict(ConnectionID, ticket: UInt64, BatchState.Outcome)
        /// A batch, identified by the token under which ``CommitQueue`` keeps its outcomes.
        case batch(UInt64)
        /// An admin command from this node or another.
        case command(CommandOrigin)
    }

    /// The placeholder fence for publishes in the open chunk.
    static let open = LogIndex(.max)

    /// The index that must be committed, or ``open`` until the chunk is finished.
    var fence: LogIndex
    var answer: Answer
}
