public import WiberBase
public import WiberTopic

/// A batch of a topic's messages in order, in which missing sequences are deleted messages.
///
///     byte  size  field
///     0     8     after     last sequence of the previous block; 0 in a topic's first
///     8     4     count     of messages: 1 ... countMax
///     12    …     messages  sequence u64, time u64, Lamport value u64, length u32,
///                           ``MessageBody``
public struct MessageBlock: Equatable, Sendable {
    /// The maximum number of messages in a block.
    public static let countMax = 1 << 16
    /// The payload size in bytes at which a block counts as full.
    public static let target = 512 << 10
    static let rowSize = 28
    /// The exclusive upper limit for sequences.
    static let sequenceEnd = ImportedMessage.numberEnd

    /// The sequence of the previous block's last message, or zero in a topic's first block.
    public let after: Sequence
    /// The messages, of which there is at least one.
    public let messages: [ImportedMessage]

    /// The sequence of the last message.
    public var last: Sequence { messages.last?.sequence ?? after }

    /// The number and the size of the messages, without the remnants of deleted ones.
    public var totals: BackupTotals { BackupTotals(messages) }

    /// Decodes a `messages` block.
    ///
    /// - Throws: ``BackupError`` if the block has another kind, if sequences or timestamps do not
    ///   increase, or if a body is malformed.
    public init(_ block: Block) throws(BackupError) {
        guard block.kind == .messages else { throw .misplaced(block.kind) }
        do throws(CodecError) {
            (after, messages) = try Self.decode(block.payload)
        } catch {
            throw .damaged(error)
        }
    }

    private static func decode(
        _ payload: ArraySlice<UInt8>
    ) throws(CodecError) -> (Sequence, [ImportedMessage]) {
        try payload.read { (reader) throws(CodecError) in
            let after: Sequence = try reader.identifier()
            let count = try reader.integer(UInt32.self)
            guard count >= 1, count <= countMax, Int(count) * rowSize <= reader.remaining else {
                throw .invalid(field: "count", value: UInt64(count))
            }
            var messages: [ImportedMessage] = []
            messages.reserveCapacity(Int(count))
            var last = (sequence: after, time: Timestamp.zero)
            for _ in 0..<count {
                let message = try message(&reader, in: payload)
                guard message.sequence > last.sequence, message.sequence.rawValue < sequenceEnd
                else { throw .invalid(field: "sequence", value: message.sequence.rawValue) }
                guard message.time > last.time, message.time.rawValue < UInt64.max / 2 else {
                    throw .invalid(field: "time", value: message.time.rawValue)
                }
                last = (message.sequence, message.time)
                messages.append(message)
            }
            guard reader.remaining == 0 else {
                throw .invalid(field: "length", value: UInt64(reader.remaining))
            }
            return (after, messages)
        }
    }

    private static func message(
        _ reader: inout ByteReader,
        in payload: ArraySlice<UInt8>
    ) throws(CodecError) -> ImportedMessage {
        let sequence: Sequence = try reader.identifier()
        let time: Timestamp = try reader.identifier()
        let lamport = try reader.integer(UInt64.self)
        let length = try reader.integer(UInt32.self)
        guard length <= TopicState.bodyLengthMax else {
            throw .invalid(field: "length", value: UInt64(length))
        }
        let start = payload.startIndex + reader.offset
        _ = try MessageBody.decode(try reader.slice(Int(length)))
        return ImportedMessage(
            sequence: sequence,
            time: time,
            lamport: lamport,
            body: payload[start..<start + Int(length)]
        )
    }
}

extension BackupTotals {
    /// Counts messages, without the remnants of deleted ones.
    public init(_ messages: some Collection<ImportedMessage>) {
        self.init()
        for message in messages where !message.isRemnant {
            add(BackupTotals(messages: 1, bytes: UInt64(message.body.count)))
        }
    }
}

/// Builds the payloads of a topic's consecutive `messages` blocks.
public struct MessageBlockBuilder: Sendable {
    private static let headSize = 12

    /// The current block's payload, whose head is filled in at the end.
    private var rows = [UInt8](repeating: 0, count: headSize)
    private var after = Sequence.zero
    private var last = Sequence.zero
    /// The size of the previous block's payload, which the next one is likely to have too.
    private var lastLength: Int = 0
    /// The number of messages in the current block.
    public private(set) var count = 0

    /// Creates a builder for a topic's first block.
    public init() {}

    /// The size of the current block's messages, in bytes.
    public var byteCount: Int { rows.count - Self.headSize }

    /// Whether the block has reached its target size or its maximum count.
    public var isFull: Bool {
        byteCount >= MessageBlock.target || count >= MessageBlock.countMax
    }

    /// Adds a message, whose sequence and timestamp must follow those of the previous one.
    ///
    /// - Returns: `false`, without a change, if the message does not fit the current block. A block
    ///   that is not ``isFull`` takes any message.
    public mutating func append(
        _ sequence: Sequence,
        _ time: Timestamp,
        lamport: UInt64,
        _ body: MessageBody
    ) -> Bool {
        let length = body.encodedLength
        let size = rows.count + MessageBlock.rowSize + length
        guard !isFull || count < MessageBlock.countMax && size <= MessageSize.large else {
            return false
        }
        if count == 0 { rows.reserveCapacity(min(lastLength + lastLength / 4, MessageSize.large)) }
        rows.appendInteger(sequence.rawValue)
        rows.appendInteger(time.rawValue)
        rows.appendInteger(lamport)
        rows.appendInteger(UInt32(length))
        body.encode(into: &rows)
        last = sequence
        count += 1
        return true
    }

    /// Adds a stored message, as ``append(_:_:lamport:_:)`` does.
    public mutating func append(_ message: Message) -> Bool {
        append(message.sequence, message.time, lamport: message.lamport, message.body)
    }

    /// Returns the current block's payload, and starts the next block.
    ///
    /// - Precondition: The block has at least one message.
    public mutating func finish() -> [UInt8] {
        invariant(count > 0, "a block without messages")
        rows.setInteger(after.rawValue, at: 0)
        rows.setInteger(UInt32(count), at: 8)
        let payload = rows
        lastLength = payload.count
        rows = [UInt8](repeating: 0, count: Self.headSize)
        count = 0
        after = last
        return payload
    }
}
