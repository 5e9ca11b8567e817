import WiberBackup
import WiberBase
import WiberConsumer
import WiberTopic

/// A backup of a topic, which a client reads block by block.
struct BackupSession {
    let group: GroupID
    /// The token of the command that waits for the next block, if there is one.
    var pendingToken: UInt64?
    /// The time at which the client last requested a block or received the first one.
    var lastUse: Instant
    /// Whether the read index is applied, and the replica is still loading its consumers.
    var awaitsConsumers = false
    /// Whether the block that is being built or was last sent has a large message.
    var hasLargeBlock = false
    /// Whether the next message is large, and other backups hold too many such blocks.
    var awaitsMemory = false
    /// The progress of the backup, or `nil` until the first block is sent.
    var cursor: Cursor?

    /// The position of a backup, and the block that is being built.
    struct Cursor {
        /// The messages that existed when the backup started.
        let contents: TopicContents
        /// The next sequence to add.
        var next: Sequence
        var writer = BlockWriter()
        var messages = MessageBlockBuilder()
        /// The sequence of the last message added.
        var last = Sequence.zero
        var totals = BackupTotals()
        /// Whether a disk read is in progress.
        var isReading = false
        /// The pieces of the consumers' checkpoint that are not sent yet.
        private var checkpoint: ArraySlice<[UInt8]>
        private let consumerCount: Int

        init(_ contents: TopicContents, _ consumers: ConsumerState) {
            checkpoint = consumers.portableCheckpoint[...]
            consumerCount = consumers.count
            self.contents = contents
            next = contents.firstSequence
        }

        /// Adds a chunk's messages from ``next`` on, until the block is full.
        mutating func add(_ chunk: Chunk) {
            guard chunk.header.nextSequence > next else { return }
            var isFull = false
            chunk.forEachMessage(from: next) { message in
                guard contents.has(message.sequence) else { return true }
                guard messages.append(message) else {
                    isFull = true
                    return false
                }
                last = message.sequence
                next = message.sequence.next
                totals.messages += 1
                totals.bytes += UInt64(message.length)
                return true
            }
            if !isFull { next = max(next, chunk.header.nextSequence) }
        }

        /// Returns a block with the messages that were added since the previous one.
        mutating func messageBlock() -> [UInt8] { writer.block(.messages, messages.finish()) }

        /// Returns the next block of consumers, or `nil` if all have been returned.
        mutating func consumerBlock() -> [UInt8]? {
            guard let records = checkpoint.popFirst() else { return nil }
            let block = ConsumerBlock(
                last: last,
                nextSequence: contents.nextSequence,
                records: records
            )
            return writer.block(.consumers, block.payload)
        }

        /// Returns the final block of the backup.
        mutating func endBlock() -> [UInt8] {
            let end = EndBlock(
                last: last,
                nextSequence: contents.nextSequence,
                totals: totals,
                consumers: UInt32(consumerCount)
            )
            return writer.block(.end, end.payload)
        }
    }
}
