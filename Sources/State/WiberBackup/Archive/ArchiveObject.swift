public import WiberBase
public import WiberTopic

/// One file of a topic's archive, made of chained blocks in the format of a backup.
///
/// An `archive` block identifies the object. Any number of `messages` blocks and an `end` block
/// follow. The first block has this payload:
///
///     byte  size  field
///     0     8     group
///     8     8     first    first sequence that the object covers
///     16    8     last     last sequence that the object covers
///     24    8     term     of the leader that wrote it
///     32    8     attempt  of that leader
///     40    4+n   topic    the topic's name
///
/// A sequence in `first...last` without a message was deleted before the object was written.
public struct ArchiveObject: Equatable, Sendable {
    /// The maximum size of an object, in bytes, whose last message may be the largest.
    public static let lengthMax = (32 << 20) + MessageSize.highest

    /// The object's range and rank.
    public let name: ArchiveName
    /// The messages, in order.
    public let messages: [ImportedMessage]

    /// Decodes and verifies an entire object.
    ///
    /// - Throws: ``BackupError`` unless `bytes` is an intact object with this name and group.
    public init(_ bytes: [UInt8], _ name: ArchiveName, _ group: GroupID) throws(BackupError) {
        var rest = bytes[...]
        var previous: UInt32 = 0
        var number: UInt32 = 0
        var found: [ImportedMessage] = []
        var totals = BackupTotals()
        var end: EndBlock?
        while !rest.isEmpty {
            guard end == nil else { throw .tooMuch }
            guard let length = try Block.length(rest), length <= rest.count else {
                throw .incomplete
            }
            let block = try Block.decode(rest.prefix(length))
            rest = rest.dropFirst(length)
            guard block.previous == previous, block.number == number else {
                throw .misplaced(block.kind)
            }
            (previous, number) = (block.checksum, number &+ 1)
            switch block.kind {
            case .archive where block.number == 0: try Self.check(block, name, group)
            case .messages where block.number > 0:
                let messages = try MessageBlock(block)
                try Self.check(messages, after: found.last, name)
                found += messages.messages
                totals.messages += UInt64(messages.messages.count)
                totals.bytes += messages.byteCount
            case .end where block.number > 0: end = try EndBlock(block)
            case .archive, .messages, .end, .topic, .consumers, .contents, .removals:
                throw .misplaced(block.kind)
            }
        }
        guard let end else { throw .incomplete }
        guard end.last == found.last?.sequence ?? .zero, end.nextSequence == name.last.next,
            end.totals == totals
        else { throw .misplaced(.end) }
        self.name = name
        messages = found
    }

    private static func check(
        _ block: MessageBlock,
        after last: ImportedMessage?,
        _ name: ArchiveName
    ) throws(BackupError) {
        guard let first = block.messages.first, block.after == last?.sequence ?? .zero,
            first.sequence >= name.first, block.last <= name.last,
            first.time > last?.time ?? .zero
        else { throw .misplaced(.messages) }
    }

    private static func check(
        _ block: Block,
        _ name: ArchiveName,
        _ group: GroupID
    ) throws(BackupError) {
        do throws(CodecError) {
            try block.payload.read { (reader) throws(CodecError) in
                for (field, expected) in fields(name, group) {
                    let value = try reader.integer(UInt64.self)
                    guard value == expected else { throw .invalid(field: field, value: value) }
                }
                _ = try reader.string(limit: 255)
                guard reader.remaining == 0 else {
                    throw .invalid(field: "length", value: UInt64(reader.remaining))
                }
            }
        } catch {
            throw .damaged(error)
        }
    }

    static func fields(_ name: ArchiveName, _ group: GroupID) -> [(String, UInt64)] {
        [
            ("group", group.rawValue), ("first", name.first.rawValue), ("last", name.last.rawValue),
            ("term", name.term.rawValue), ("attempt", name.attempt),
        ]
    }
}

/// Encodes an archive object, message by message.
public struct ArchiveObjectBuilder: Sendable {
    private let name: ArchiveName
    private var writer = BlockWriter()
    private var block = MessageBlockBuilder()
    private var bytes: [UInt8]
    private var last = Sequence.zero
    /// The number and size of the messages added so far.
    public private(set) var totals = BackupTotals()

    /// Starts an object for the topic with this group and name.
    public init(_ name: ArchiveName, group: GroupID, topic: ByteString) {
        self.name = name
        var payload: [UInt8] = []
        for (_, value) in ArchiveObject.fields(name, group) { payload.appendInteger(value) }
        payload.appendString(topic)
        bytes = writer.block(.archive, payload)
    }

    /// Adds a message, which must follow the previous one and lie within the name's range.
    public mutating func add(_ message: Message) {
        if block.isFull || !block.append(message) {
            bytes += writer.block(.messages, block.finish())
            // Any message fits an empty block, because a body is no longer than a chunk.
            let isAdded = block.append(message)
            invariant(isAdded, "a message of \(message.length) bytes fits no block")
        }
        last = message.sequence
        totals.messages += 1
        totals.bytes += UInt64(message.length)
    }

    /// Ends the object and returns its bytes.
    public mutating func finish() -> [UInt8] {
        if block.count > 0 {
            let messages = writer.block(.messages, block.finish())
            bytes.reserveCapacity(bytes.count + messages.count + 256)  // With the end block.
            bytes += messages
        }
        let end = EndBlock(last: last, nextSequence: name.last.next, totals: totals)
        bytes += writer.block(.end, end.payload)
        return bytes
    }
}
