public import WiberPeerProtocol

/// One part of a topic's size on disk, whose raw value is its name in metrics and `/api/usage`.
public enum DiskPart: String, CaseIterable, Sendable {
    /// The messages that the topic retains.
    case messages
    /// The message IDs in the deduplication window.
    case ids
    /// The state of the consumers.
    case consumers
    /// The subject index, and the list of deleted messages.
    case index
    /// The space that the topic frees by itself.
    case reclaimable

    /// Returns the size of this part, in bytes.
    public func bytes(in use: DiskUse) -> UInt64 {
        switch self {
        case .messages: use.messages
        case .ids: use.ids
        case .consumers: use.consumers
        case .index: use.index
        case .reclaimable: use.reclaimable
        }
    }
}
