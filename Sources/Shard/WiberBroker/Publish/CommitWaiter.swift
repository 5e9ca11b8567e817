import WiberBase
import WiberCluster
import WiberPeerProtocol
import WiberShardContext

/// A request that is answered once a log entry is committed.
struct CommitWaiter {
    enum Answer {
        /// Publishes of one connection that were stored with these sequences.
        case run(ConnectionID, ticket: UInt64, Range<Sequence>)
        /// Publishes with any outcomes, and their recipient.
        indirect case outcomes([ForwardRun], PublishBatch.Target)
        /// An admin command from this node or another.
        case command(CommandOrigin)
    }

    /// The placeholder fence for publishes in the open chunk.
    static let open = LogIndex(.max)

    /// The index that must be committed, or ``open`` until the chunk is finished.
    var fence: LogIndex
    var answer: Answer
    /// The round that must confirm this node's leadership, unless an entry after the fence does.
    var round: UInt64 = 0
}

extension RingBuffer<CommitWaiter> {
    /// Makes the waiters of the open chunk wait for the entry that the chunk has become.
    mutating func closeFences(at index: LogIndex) {
        var position = count - 1
        while position >= 0, self[position].fence == CommitWaiter.open {
            self[position].fence = index
            position -= 1
        }
    }
}
