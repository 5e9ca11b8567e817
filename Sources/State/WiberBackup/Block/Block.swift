import WiberBase

/// The type of a block's payload.
public enum BlockKind: UInt16, Sendable {
    /// The start of a topic (``TopicBlock``).
    case topic = 1
    /// A batch of the topic's messages (``MessageBlock``).
    case messages = 2
    /// The end of a topic (``EndBlock``).
    case end = 3
    /// The list of all topics in the backup (``ContentsBlock``).
    case contents = 4

    /// A part of the state of the topic's consumers (``ConsumerBlock``).
    case consumers = 6
    /// Restored messages that must be deleted again (``RemovalBlock``). No backup contains it.
    case removals = 7
    /// The state of a topic besides its messages (``OutlineBlock``). No backup contains it.
    case outline = 8
    /// Messages that stay in the archive (``ObjectBlock``). No backup contains it.
    case objects = 9
    /// Stored users (``UserBlock``).
    case users = 10
    /// Stored users for a standby (``UserPage``). No backup contains it.
    case userPage = 11
    /// The list of contents of a backup that has users (``ContentsBlock``).
    case contentsWithUsers = 12

    /// The format version, from which an older release can tell that the block is not damaged.
    var version: UInt16 { rawValue >= Self.users.rawValue ? Block.version : 3 }

    var isContents: Bool { self == .contents || self == .contentsWithUsers }

    /// The maximum payload length, in bytes.
    var lengthMax: Int {
        self == .messages ? Block.lengthMax : isContents ? 32 << 20 : MessageSize.large
    }
}

/// The checksummed unit of which backups consist.
///
/// A topic is a `topic` block, any number of `messages` blocks, any number of `consumers` blocks and
/// an `end` block. A stream is a series of topics, any `users` blocks, and a `contents` block.
/// Integers are little-endian.
///
///     byte  size  field
///     0     4     magic     "WBK1"
///     4     4     checksum  CRC-32C of bytes 8 ..< the end
///     8     4     previous  checksum of the topic's previous block; 0 for its first and contents
///     12    4     length    of the payload, in bytes
///     16    2     kind      see ``BlockKind``
///     18    2     version   3, or 4 for the kinds that concern users
///     20    4     number    index in the topic, from 0; 0 for contents
///     24    n     payload
///
/// Each block includes the checksum of the previous one, so the end block's checksum covers the
/// entire topic.
public struct Block: Equatable, Sendable {
    /// The size of the header before the payload, in bytes.
    public static let headerSize = 24
    /// The maximum payload length of any block in bytes, which only a large message reaches.
    public static let lengthMax = ChunkHeader.lengthMax + MessageBlock.target + (4 << 10)
    static let magic: UInt32 = 0x314b_4257
    static let version: UInt16 = 4

    /// The type of the payload.
    public let kind: BlockKind
    /// The block's index within its topic, from 0.
    public let number: UInt32
    /// The checksum of the previous block, or 0 for the first.
    public let previous: UInt32
    /// The CRC-32C of everything after the checksum field.
    public let checksum: UInt32
    /// The bytes after the header.
    public let payload: ArraySlice<UInt8>

    /// Whether bytes start like a block.
    public static func starts(_ bytes: UnsafeRawBufferPointer) -> Bool {
        var reader = ByteReader(bytes)
        return (try? reader.integer(UInt32.self)) == magic
    }

    /// The total length of the block that starts with `bytes`, or `nil` if its header is
    /// incomplete.
    ///
    /// - Throws: ``BackupError`` if the header is invalid. The checksum is not verified.
    public static func length(_ bytes: ArraySlice<UInt8>) throws(BackupError) -> Int? {
        guard bytes.count >= headerSize else { return nil }
        do throws(CodecError) {
            return headerSize + (try frame(bytes).length)
        } catch {
            throw .damaged(error)
        }
    }

    /// Decodes and verifies a block that takes up exactly `bytes`.
    ///
    /// - Throws: ``BackupError/damaged(_:)`` if the header, length or checksum is wrong.
    public static func decode(_ bytes: ArraySlice<UInt8>) throws(BackupError) -> Block {
        do throws(CodecError) {
            let frame = try frame(bytes)
            guard bytes.count == headerSize + frame.length else {
                throw .truncated(offset: bytes.count)
            }
            let covered = bytes.dropFirst(8).withUnsafeBytes { CRC32C.checksum($0) }
            guard covered == frame.checksum else { throw .checksumMismatch(field: "a block") }
            return Block(
                kind: frame.kind,
                number: frame.number,
                previous: frame.previous,
                checksum: frame.checksum,
                payload: bytes.dropFirst(headerSize)
            )
        } catch {
            throw .damaged(error)
        }
    }

    private struct Frame {
        var checksum: UInt32
        var previous: UInt32
        var length: Int
        var kind: BlockKind
        var number: UInt32
    }

    private static func frame(_ bytes: ArraySlice<UInt8>) throws(CodecError) -> Frame {
        try bytes.read { (reader) throws(CodecError) in
            let magic = try reader.integer(UInt32.self)
            guard magic == Self.magic else { throw .invalid(field: "magic", value: UInt64(magic)) }
            let checksum = try reader.integer(UInt32.self)
            let previous = try reader.integer(UInt32.self)
            let length = try reader.integer(UInt32.self)
            let number = try reader.integer(UInt16.self)
            let version = try reader.integer(UInt16.self)
            guard version == BlockKind(rawValue: number)?.version ?? BlockKind.topic.version else {
                throw .invalid(field: "version", value: UInt64(version))
            }
            guard let kind = BlockKind(rawValue: number) else {
                throw .invalid(field: "kind", value: UInt64(number))
            }
            guard length <= kind.lengthMax else {
                throw .invalid(field: "length", value: UInt64(length))
            }
            return Frame(
                checksum: checksum,
                previous: previous,
                length: Int(length),
                kind: kind,
                number: try reader.integer()
            )
        }
    }
}

/// Encodes the blocks of one topic, numbering them and chaining their checksums.
public struct BlockWriter: Sendable {
    private var previous: UInt32 = 0
    private var number: UInt32 = 0

    /// Creates a writer for a topic's first block.
    public init() {}

    /// Encodes the next block, and traps if `payload` is too long for its kind.
    public mutating func block(_ kind: BlockKind, _ payload: [UInt8]) -> [UInt8] {
        let bytes = Self.encode(kind, payload, number: number, previous: previous)
        previous = bytes[4..<8].reversed().reduce(0) { $0 << 8 | UInt32($1) }
        number &+= 1
        return bytes
    }

    static func encode(
        _ kind: BlockKind,
        _ payload: [UInt8],
        number: UInt32,
        previous: UInt32
    ) -> [UInt8] {
        invariant(payload.count <= kind.lengthMax, "a block of \(payload.count) bytes")
        var bytes: [UInt8] = []
        bytes.reserveCapacity(Block.headerSize + payload.count)
        bytes.appendInteger(Block.magic)
        bytes.appendInteger(UInt32(0))
        bytes.appendInteger(previous)
        bytes.appendInteger(UInt32(payload.count))
        bytes.appendInteger(kind.rawValue)
        bytes.appendInteger(kind.version)
        bytes.appendInteger(number)
        bytes += payload
        bytes.setInteger(CRC32C.checksum(bytes, in: 8..<bytes.count), at: 4)
        return bytes
    }
}

extension ArraySlice<UInt8> {
    /// Calls `body` with a reader over these bytes.
    func read<Value>(
        _ body: (inout ByteReader) throws(CodecError) -> Value
    ) throws(CodecError) -> Value {
        var result: Result<Value, CodecError> = .failure(.truncated(offset: 0))
        withUnsafeBytes { raw in
            var reader = ByteReader(raw)
            do throws(CodecError) {
                result = .success(try body(&reader))
            } catch {
                result = .failure(error)
            }
        }
        return try result.get()
    }
}
