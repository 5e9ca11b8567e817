public import WiberBase
import WiberMeta

/// A topic's configuration and statistics at the start of its backup.
///
///     byte  size  field
///     0     16    backup         ID of this topic's backup
///     16    8     takenAt        nanoseconds since 1970
///     24    8     firstSequence
///     32    8     nextSequence
///     40    8     messages       number of retained messages
///     48    8     bytes          total size of their bodies
///     56    n     configuration  version u8 and settings, encoded as in the meta log
public struct TopicBlock: Equatable, Sendable {
    /// The backup's ID, which an interrupted restore must match to continue.
    public var backup: UniqueID
    /// When the backup was taken, by the clock of the node that served it.
    public var takenAt: Timestamp
    /// The sequence of the oldest retained message.
    public var firstSequence: Sequence
    /// The sequence after the last message.
    public var nextSequence: Sequence
    /// The number and size of the retained messages.
    public var totals: BackupTotals
    /// The topic's settings.
    public var configuration: TopicConfiguration

    /// Creates a topic block, which keeps only the portable part of `configuration`.
    public init(
        backup: UniqueID,
        takenAt: Timestamp,
        firstSequence: Sequence,
        nextSequence: Sequence,
        totals: BackupTotals,
        configuration: TopicConfiguration
    ) {
        self.backup = backup
        self.takenAt = takenAt
        self.firstSequence = firstSequence
        self.nextSequence = nextSequence
        self.totals = totals
        self.configuration = configuration.portable
    }

    /// The configuration with which to restore the topic under the name `text`.
    ///
    /// Messages without their own subject keep the subject that they had under the old name.
    public func restored(as text: some UTF8Text) -> TopicConfiguration {
        let name = ByteString(text)
        var topic = configuration
        let own = topic.defaultSubject
        topic.ownSubject = own == name ? nil : own
        // A copy under another name must not send its dead jobs to the original's queue.
        if name != topic.name { topic.stream.queue?.deadQueue = nil }
        topic.name = name
        topic.restoredFrom = backup
        topic.phase = .restoring(receiver: nil)
        return topic
    }

    /// The encoded payload, without the block's header.
    public var payload: [UInt8] {
        var bytes: [UInt8] = []
        backup.encode(into: &bytes)
        bytes.appendInteger(takenAt.rawValue)
        bytes.appendInteger(firstSequence.rawValue)
        bytes.appendInteger(nextSequence.rawValue)
        totals.encode(into: &bytes)
        return bytes + MetaCommand.encodeVersioned(configuration)
    }

    /// Decodes a `topic` block.
    ///
    /// - Throws: ``BackupError`` if the block has another kind or an invalid payload.
    public init(_ block: Block) throws(BackupError) {
        guard block.kind == .topic else { throw .misplaced(block.kind) }
        do throws(CodecError) {
            self = try block.payload.read { (reader) throws(CodecError) in
                try Self.decode(&reader)
            }
        } catch {
            throw .damaged(error)
        }
    }

    private static func decode(_ reader: inout ByteReader) throws(CodecError) -> TopicBlock {
        let topic = TopicBlock(
            backup: try UniqueID.decode(&reader),
            takenAt: try reader.identifier(),
            firstSequence: try reader.identifier(),
            nextSequence: try reader.identifier(),
            totals: try BackupTotals(&reader),
            configuration: try MetaCommand.decodeVersioned(&reader)
        )
        guard reader.remaining == 0 else {
            throw .invalid(field: "length", value: UInt64(reader.remaining))
        }
        guard topic.backup != .zero else {
            throw .invalid(field: "backup", value: topic.backup.low)
        }
        let (first, next) = (topic.firstSequence, topic.nextSequence)
        guard first >= Sequence(1), first <= next, next.rawValue < MessageBlock.sequenceEnd else {
            throw .invalid(field: "nextSequence", value: next.rawValue)
        }
        guard topic.totals.messages <= next.rawValue - first.rawValue else {
            throw .invalid(field: "messages", value: topic.totals.messages)
        }
        return topic
    }
}

/// The number and size of a set of messages.
public struct BackupTotals: Equatable, Sendable {
    /// The number of messages.
    public var messages: UInt64
    /// The total size of their bodies, in bytes.
    public var bytes: UInt64

    /// Creates totals, by default zero.
    public init(messages: UInt64 = 0, bytes: UInt64 = 0) {
        self.messages = messages
        self.bytes = bytes
    }

    /// Adds other totals to these.
    public mutating func add(_ other: BackupTotals) {
        messages &+= other.messages
        bytes &+= other.bytes
    }

    init(_ reader: inout ByteReader) throws(CodecError) {
        self.init(messages: try reader.integer(), bytes: try reader.integer())
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(messages)
        bytes.appendInteger(self.bytes)
    }
}
