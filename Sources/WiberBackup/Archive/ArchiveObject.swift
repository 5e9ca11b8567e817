public import WiberBase
public import WiberTopic

/// Messages of a topic as the archive keeps them: blocks as in a backup, each of which names the one before.
///
/// An `archive` block says whose messages they are; `messages` blocks and an `end` block follow. The first
/// block's payload:
///
///     byte  size  field
///     0     8     group
///     8     8     first    sequence that the object is about
///     16    8     last     one
///     24    8     term     of the leader that wrote it
///     32    8     attempt  of that leader
///     40    4+n   topic    its name
///
/// A sequence between `first` and `last` that has no message had gone before.
public struct ArchiveObject: Equatable, Sendable {
    /// The longest object, in bytes.
    public static let lengthMax = 32 << 20

    /// What it is about.
    public let name: ArchiveName
    /// The messages, in order.
    public let messages: [ImportedMessage]

    /// Reads and verifies all of an object.
    ///
    /// - Throws: ``BackupError`` unless it is the object of this name and group, bit by bit.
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
            case .archive, .messages, .end, .topic, .contents: throw .misplaced(block.kind)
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

/// Makes an object, message by message.
public struct ArchiveObjectBuilder: Sendable {
    private let name: ArchiveName
    private var writer = BlockWriter()
    private var block = MessageBlockBuilder()
    private var bytes: [UInt8]
    private var last = Sequence.zero
    /// What was added.
    public private(set) var totals = BackupTotals()

    /// Before the first message.
    public init(_ name: ArchiveName, group: GroupID, topic: String) {
        self.name = name
        var payload: [UInt8] = []
        for (_, value) in ArchiveObject.fields(name, group) { payload.appendInteger(value) }
        payload.appendString(topic)
        bytes = writer.block(.archive, payload)
    }

    /// Adds the next message.
    public mutating func add(_ message: Message) {
        if block.isFull || !block.append(message) {
            bytes += writer.block(.messages, block.finish())
            // Alone it fits: a body is at most as long as a chunk may be.
            let isAdded = block.append(message)
            invariant(isAdded, "a message of \(message.length) bytes fits no block")
        }
        last = message.sequence
        totals.messages += 1
        totals.bytes += UInt64(message.length)
    }

    /// The whole object.
    public mutating func finish() -> [UInt8] {
        if block.count > 0 { bytes += writer.block(.messages, block.finish()) }
        let end = EndBlock(last: last, nextSequence: name.last.next, totals: totals)
        return bytes + writer.block(.end, end.payload)
    }
}
