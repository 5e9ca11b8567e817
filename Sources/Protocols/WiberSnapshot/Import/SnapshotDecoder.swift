import WiberBackup
public import WiberBase
public import WiberConsumer
public import WiberJetStream
import WiberTopic

/// Turns a snapshot of nats-server 2.10 or later into the blocks that a restore imports.
///
/// The snapshot is untrusted, and arrives in pieces of any size. The caller repeats ``advance()``,
/// which decodes at most one frame, or about one block of messages. Besides the unread input, the
/// decoder holds those, the consumers and the set of deleted messages.
public struct SnapshotDecoder {
    /// The result of a step.
    public enum Step: Equatable, Sendable {
        /// The next step may follow at once.
        case working
        /// More input must be appended, or its end must be marked.
        case needsInput
        /// The next block for the topic's leader.
        case block([UInt8])
        /// The next block of a backup of the topic's delay queue, which only Wiber's snapshots have.
        case queueBlock([UInt8])
        /// All blocks have been returned.
        case done
    }

    /// The node's limits, in bytes.
    public struct Limits: Sendable {
        /// `max_payload`.
        public var payload: Int
        /// `consumer_memory`.
        public var consumers: Int

        /// Creates limits from their values.
        public init(payload: Int, consumers: Int) {
            self.payload = payload
            self.consumers = consumers
        }
    }

    /// The work after which a step ends.
    private static let stepWork = 256 << 10

    private let requested: SnapshotState
    private var input = ByteQueue()
    private var hasAllInput = false
    private var stream = S2Stream()
    private var plain = ByteQueue()
    private var format: (any SnapshotFormat)?
    private var blocks: BlockAssembler
    private var queue = BlockSplitter()
    private var remnants: ArraySlice<ImportedMessage> = []

    /// Creates a decoder for a restore into `topic`, whose request has given `state`.
    public init(topic: TopicConfiguration, state: SnapshotState, limits: Limits, now: Timestamp) {
        requested = state
        blocks = BlockAssembler(topic: topic, limits: limits, now: now)
    }

    /// The size of the input that is not decoded yet, in bytes.
    public var inputCount: Int { input.count }

    /// Patterns for the subjects of restored messages that the topic's settings do not explain.
    public var foreignSubjects: [ByteString] { blocks.subjects.foreign }

    /// The consumers, once all have been read; the format of nats-server 2.15 starts with them.
    public var consumers: ConsumerState? {
        format?.hasAllConsumers == true ? blocks.consumers : nil
    }

    /// Whether any message has been read.
    public var hasMessages: Bool { blocks.last.sequence > .zero }

    /// Adds the next bytes of the snapshot.
    public mutating func append(_ bytes: UnsafeRawBufferPointer) { input.append { $0 += bytes } }

    /// Marks the end of the input.
    public mutating func endInput() { hasAllInput = true }

    /// Returns the work since the last call, in the units of copying one byte.
    public mutating func takeWork() -> Int {
        defer { blocks.work = 0 }
        return blocks.work
    }

    /// Takes one step, which must not be repeated after an error.
    public mutating func advance() throws(SnapshotError) -> Step {
        let stop = blocks.work + Self.stepWork
        while blocks.work < stop {
            if let block = blocks.takeFullBlock() { return .block(block) }
            blocks.work += 64
            if let remnant = remnants.popFirst() {
                try blocks.add(remnant)
                continue
            }
            if let block = try nextQueueBlock() { return .queueBlock(block) }
            if try readItem() { continue }
            if try readFrame() { continue }
            guard hasAllInput else { return .needsInput }
            guard format?.hasEnded == true, input.isEmpty, stream.isBetweenFrames, !queue.hasRest
            else {
                throw .incomplete
            }
            return blocks.nextFinalBlock().map(Step.block) ?? .done
        }
        return .working
    }

    private mutating func readFrame() throws(SnapshotError) -> Bool {
        let (before, unread) = (plain.count, input.count)
        let isRead = try input.read { (reader) throws(SnapshotError) in
            try plain.append { (plain) throws(SnapshotError) in
                try stream.read(&reader, into: &plain)
            }
        }
        blocks.work += 2 * (plain.count - before) + 4 * (unread - input.count)
        guard let (kind, bytes) = stream.takeExtra() else { return isRead }
        switch kind {
        case .queue: queue.append(bytes[...])
        case .remnants:
            guard let block = try? MessageBlock(Block.decode(bytes[...])), format?.hasEnded != true,
                block.messages.allSatisfy(\.isRemnant)
            else { throw .corrupt("its message IDs are invalid") }
            remnants = block.messages[...]
        }
        return isRead
    }

    private mutating func nextQueueBlock() throws(SnapshotError) -> [UInt8]? {
        do {
            return try queue.next().map { Array($0.1) }
        } catch {
            throw .corrupt("its delayed messages are invalid")
        }
    }

    private mutating func readItem() throws(SnapshotError) -> Bool {
        guard !plain.isEmpty else { return false }
        // The closure changes `self`, so the bytes move out of it meanwhile.
        var plain = ByteQueue()
        swap(&plain, &self.plain)
        defer { self.plain = plain }
        return try plain.read { (reader) throws(SnapshotError) in
            if format == nil {
                var ahead = reader
                let isCurrent = try ahead.take(8).elementsEqual(SnapshotEntry.magic)
                if isCurrent { reader = ahead }
                format = isCurrent ? EntryReader() : StoreReader(requested)
            } else if format?.hasEnded == true {
                _ = try reader.take(reader.remaining)
            } else {
                try format?.read(&reader, into: &blocks)
            }
        }
    }
}

/// A parser of the decompressed bytes of a snapshot.
protocol SnapshotFormat {
    /// Whether the end marker has been read.
    var hasEnded: Bool { get }
    /// Whether no further consumer follows.
    var hasAllConsumers: Bool { get }

    /// Reads one item, or a part of one that is skipped.
    ///
    /// Nothing may change if the error is ``SnapshotError/incomplete``, because the read is repeated.
    mutating func read(
        _ reader: inout ByteReader,
        into blocks: inout BlockAssembler
    ) throws(SnapshotError)
}
