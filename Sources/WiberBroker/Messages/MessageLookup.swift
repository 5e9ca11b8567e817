import WiberBase
import WiberShard

/// A request for a single message.
struct MessageLookup {
    /// The token of the admin command.
    let command: UInt64
    let group: GroupID
    let query: MessageQuery
    let deadline: Instant
    /// The read index, or `nil` until the leader has confirmed it and this node has applied it.
    var index: LogIndex?
    /// The sequence that is being read from disk or the archive, or `nil` if there is no read.
    ///
    /// A query by time uses the maximum sequence.
    var reading: Sequence?
    /// For a query by time, the first sequence that has not been scanned.
    var next: Sequence?
}
