package import WiberBase
package import WiberShardContext

/// A series of frames on a peer link that must keep their order
/// (docs/design/write-ahead-log.md#large-messages).
///
/// The frames of other flows overtake a large frame.
package enum FrameFlow: Hashable {
    /// A group's Raft messages and forwarded publishes.
    case group(GroupID)
    /// The core messages of one client.
    case client(ConnectionID)
    /// The node's own messages to the inboxes with this prefix, or to any other subject if it is
    /// empty.
    case inbox([UInt8])

    /// The flow of a message that the node itself sends to `subject`.
    package init(to subject: UnsafeRawBufferPointer) {
        let start = "_INBOX.".utf8
        let owner = subject.dropFirst(start.count).prefix { $0 != UInt8(ascii: ".") }
        self = .inbox(subject.starts(with: start) ? Array(owner) : [])
    }
}
