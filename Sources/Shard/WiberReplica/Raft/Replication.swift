package import WiberBase
package import WiberRaft

/// Raft's request to send a range of entries to a follower.
package struct Replication {
    /// The follower.
    package internal(set) var node: NodeID
    /// The append to send.
    ///
    /// Its entries are filled in once they have been read.
    package internal(set) var request: AppendRequest
    /// The first entry that the follower needs.
    package internal(set) var first: LogIndex
    /// The last entry that may be sent.
    var last: LogIndex
    /// The maximum size of the entries, in bytes.
    ///
    /// The first entry is sent even if it is larger.
    var byteBudget: Int
}
