import WiberBackup
import WiberBase
import WiberConsumer
import WiberTopic

/// The message IDs that a topic remembers, which it owns even if their messages are deleted.
struct IDWindow {
    /// The first sequence that may have such an ID; the maximum if there is none.
    let first: Sequence
    private let since: Timestamp
    private let rule: DedupRule
    private let digester: Digester

    /// Creates the window of a topic, or an empty one unless it `isWanted`.
    init(_ topic: TopicState, isWanted: Bool, _ digester: @escaping Digester) {
        let (last, length) = (topic.lastTime.rawValue, topic.configuration.dedupWindow)
        first = (isWanted ? topic.ids.oldestSequence : nil) ?? Sequence(.max)
        since = Timestamp(last - min(last, length))
        rule = DedupRule(topic.configuration)
        self.digester = digester
    }

    /// Returns the digest of a message's ID, if that is in the window.
    func digest(of message: Message) -> Digest128? {
        guard message.sequence >= first, message.time >= since else { return nil }
        return rule.digest(of: message.body, digester)
    }
}

/// A backup of a topic, which a client reads block by block.
struct BackupSession {
    let group: GroupID
    let account: AccountName
    /// Whether the management API has started the backup, which needs a role.
    var isManaged = false
    /// The job queue that the topic is a part of, if this is a managed backup.
    var queue: ByteString?
    /// The messages that are wanted; `nil` for a whole backup.
    var part: Backups.Part?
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
        /// The bytes of chunks after which a part ends.
        private static let partReadMax = 32 << 20

        /// The messages that existed when the backup started.
        let contents: TopicContents
        /// The first sequence that is read.
        let start: Sequence
        /// Whether this is a part for a standby, which ends early and has no consumers.
        let isPart: Bool
        private let partSize: Int
        /// Whether the block had no space for the rest of the last chunk.
        private(set) var isInsideChunk = false
        /// The next sequence to add.
        private(set) var next: Sequence
        private var writer = BlockWriter()
        var messages = MessageBlockBuilder()
        /// Whether a disk read is in progress.
        var isReading = false
        /// The sequence of the last message added.
        private var last = Sequence.zero
        /// The totals of the added messages that are not deleted.
        private var totals = BackupTotals()
        private var bytes = (head: 0, sent: 0, read: 0)
        private let window: IDWindow
        /// The removed messages that keep their bodies.
        private let finished: FinishedJobs.Window
        /// The pieces of the consumers' checkpoint that are not sent yet.
        private var checkpoint: ArraySlice<[UInt8]>
        private var retries: DeferredRetries
        /// The consumers when the backup started.
        private let consumers: ConsumerState

        init(
            _ contents: TopicContents,
            _ consumers: ConsumerState,
            _ window: IDWindow,
            part: Backups.Part?,
            finished: FinishedJobs.Window
        ) {
            self.consumers = consumers.portable
            checkpoint = self.consumers.checkpointWithoutRetries[...]
            retries = DeferredRetries(of: consumers)
            (self.contents, self.window, isPart) = (contents, window, part != nil)
            start = part?.start ?? min(contents.firstSequence, window.first)
            next = start
            partSize = part?.size ?? .max
            self.finished = finished
        }

        /// Whether any message is left to read.
        var hasMore: Bool { next < contents.nextSequence && !(isPart && isPartFull) }

        /// A chunk may be an atomic batch, so a part ends inside one only if its format requires that.
        private var isPartFull: Bool {
            guard bytes.head + bytes.sent <= BackupPart.startMax else { return true }
            return !isInsideChunk
                && (bytes.sent + messages.byteCount >= partSize || bytes.read >= Self.partReadMax)
        }

        /// Whether every message before ``next`` has been added.
        var isComplete: Bool { totals.messages == contents.liveCount(in: start..<max(start, next)) }

        /// Moves to the next message that is not deleted, or may have an ID in the window.
        mutating func skipDeleted() {
            if next < min(window.first, finished.first) { _ = skipUnreadable() }
        }

        /// Moves past deleted messages that the log no longer has, and returns whether it could.
        mutating func skipUnreadable() -> Bool {
            guard !contents.has(next) else { return false }
            let kept = contents.firstKept(from: next)
            next = [window.first, finished.first].filter { $0 > next }.reduce(kept, min)
            return true
        }

        /// Adds a chunk's messages from ``next`` on, until the block is full.
        mutating func add(_ chunk: Chunk) {
            isInsideChunk = false
            guard chunk.header.nextSequence > next, next < contents.nextSequence else { return }
            bytes.read += chunk.bytes.count
            var isFull = false
            chunk.forEachMessage(from: next) { message in
                guard message.sequence < contents.nextSequence else { return false }
                isFull = !add(message)
                if !isFull { next = message.sequence.next }
                return !isFull
            }
            isInsideChunk = isFull
            if !isFull { next = min(max(next, chunk.header.nextSequence), contents.nextSequence) }
        }

        /// Adds a message or its remnant, and returns `false` if the block has no space.
        private mutating func add(_ message: Message) -> Bool {
            let isLive = contents.has(message.sequence)
            let isAdded: Bool
            if isLive || finished.contains(message) {
                isAdded = messages.append(message)
            } else if let digest = window.digest(of: message) {
                isAdded = digest.withRemnant {
                    messages.append(message.sequence, message.time, lamport: message.lamport, $0)
                }
            } else {
                return true
            }
            guard isAdded else { return false }
            last = message.sequence
            if isLive { totals.add(BackupTotals(messages: 1, bytes: UInt64(message.length))) }
            return true
        }

        /// Returns the first block of the backup.
        mutating func topicBlock(_ topic: TopicBlock) -> [UInt8] {
            let block = writer.block(.topic, topic.payload)
            bytes.head = block.count
            return block
        }

        /// Returns a block with the messages that were added since the previous one.
        mutating func messageBlock() -> [UInt8] {
            let block = writer.block(.messages, messages.finish())
            bytes.sent += block.count
            return block
        }

        /// Returns the next block of consumers, or `nil` if all have been returned.
        mutating func consumerBlock() -> [UInt8]? {
            guard let records = checkpoint.popFirst() ?? retries.nextPiece(of: consumers) else {
                return nil
            }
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
                nextSequence: isPart ? max(next, last.next) : contents.nextSequence,
                totals: totals,
                consumers: UInt32(consumers.count)
            )
            return writer.block(.end, end.payload)
        }
    }
}
