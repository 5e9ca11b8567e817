import WiberBackup
import WiberBase
import WiberCluster
import WiberTopic

/// A block of a backup that is being appended to a topic's log.
struct ImportTask {
    let origin: CommandOrigin
    /// The sequence of the backup's last message before this block, or zero if there is none.
    let after: Sequence
    /// The messages that are not in the log yet.
    var messages = Validated.empty
    /// The topic's next sequence, if the block follows the last message.
    var nextSequence: Validated<Sequence>?
    /// The records of consumers that are not in the log yet.
    var consumers: Validated<ConsumerBlock>?
    /// The totals if this is the final block.
    var end: EndBlock?
    /// The ranges that may still have messages to delete.
    var removals: ArraySlice<Range<Sequence>> = []
    /// The chunks that were read from disk for those ranges.
    var sources: ArraySlice<Chunk> = []
    /// The objects to take over that are not in the log yet, and whether they are held.
    var objects: (block: Validated<ObjectBlock>, isHeld: Bool)?
    /// The token of the read in progress, if there is one.
    var read: UInt64?
}

extension ImportError {
    /// Returns the error message for the client.
    func text(_ topic: ByteString) -> String {
        switch self {
        case .notRestoring:
            "Topic \(topic) is not being restored. `wiber restore` needs a topic name that"
                + " does not exist yet."
        case .outOfOrder(let sequence):
            "Message \(sequence) is out of order for topic \(topic). Delete the topic and"
                + " restore it again."
        case .badBody(let sequence):
            "Message \(sequence) in the backup is corrupt. Use another copy of the backup."
        case .tooMuchGone(let sequence):
            "The backup has more deleted messages before sequence \(sequence) than a node"
                + " can track."
        }
    }
}
