/// The progress of one topic's backup or restore.
package struct BackupProgress: Sendable {
    /// The topic's name in the backup.
    package var topic: String
    /// The number of messages processed so far, and the total.
    package var messages: (done: UInt64, all: UInt64) = (0, 0)
    /// The body bytes processed so far, and the total.
    package var bytes: (done: UInt64, all: UInt64) = (0, 0)

    /// Creates the progress of a topic before its first block.
    package init(topic: String) { self.topic = topic }

    /// The share of bytes processed, from 0 to 100.
    package var percentage: Int {
        guard bytes.all > 0 else { return 100 }
        return Int(Double(bytes.done) / Double(bytes.all) * 100)
    }
}

/// A callback that receives the progress after each block.
package typealias BackupObserver = (BackupProgress) -> Void
