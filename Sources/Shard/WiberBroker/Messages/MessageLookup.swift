import WiberBase
import WiberShardContext
import WiberTopic

/// A request for a single message.
struct MessageLookup {
    /// The receiver of a lookup's outcome.
    enum Requester {
        /// The admin command with this token.
        case command(UInt64)
        /// A component of this node.
        case component((MessageLookupResult) -> Void)
    }

    let requester: Requester
    let group: GroupID
    let account: AccountName
    let query: MessageQuery
    var deadline: IndexDeadline
    /// Whether the requester also needs the following messages.
    var readsAhead: Bool = false
    /// The read index, or `nil` until the leader has confirmed it and this node has applied it.
    var index: LogIndex?
    /// The sequence that is being read from disk or the archive, or `nil` if there is no read.
    ///
    /// A query by time uses the maximum sequence.
    var reading: Sequence?
    /// For a query by time, the first sequence that has not been scanned.
    var next: Sequence?
    /// For a query by subject, the search that is under way.
    var search: MessageSearch?
    /// The result of a search of several steps, which is repeated only if the message is deleted.
    var found: Sequence?

    var isCommand: Bool { if case .command = requester { true } else { false } }
}
