import WiberBackup
import WiberBase
import WiberCluster
import WiberTopic

/// A block of a backup on its way into a topic's log, and who waits for that.
struct ImportTask {
    let origin: CommandOrigin
    /// The message before the block's first one; zero if that is the backup's first.
    let after: Sequence
    /// What is not in the log yet.
    var messages: ArraySlice<ImportedMessage>
    /// Where sequences go on, if this is the end.
    let end: EndBlock?
}

extension ImportError {
    /// For people.
    func text(_ topic: String) -> String {
        switch self {
        case .notRestoring:
            "Topic \(topic) is not being restored. `wiber restore` needs a topic name that"
                + " does not exist yet."
        case .outOfOrder(let sequence):
            "Message \(sequence) is out of order for topic \(topic). Delete the topic and"
                + " restore it again."
        case .badBody(let sequence):
            "Message \(sequence) in the backup is corrupt. Use another copy of the backup."
        case .dedupMemoryFull:
            "The deduplication table (dedup_memory) is full. Run the command again after"
                + " other message IDs have expired, or restore to a node with fewer topics."
        case .tooMuchGone(let sequence):
            "The backup has more deleted messages before sequence \(sequence) than a node"
                + " can track."
        }
    }
}
