public import WiberBase

/// The list of a backup's topics, which ends a stream and is a separate file in a folder.
///
/// It is written last, so a backup without it is incomplete.
///
///     byte  size  field
///     0     4     count   of topics: 1 ... topicsMax, or 0 if there are users
///     4     …     topics  name (32-bit length and text), checksum of the end block u32,
///                         messages u64, bytes u64, consumers u32
///     …     4     users   checksum of the last `users` block; only in `contentsWithUsers`
public struct ContentsBlock: Equatable, Sendable {
    /// The maximum number of topics in a backup.
    public static let topicsMax = 1 << 16

    /// The summary of one topic in the backup.
    public struct Entry: Equatable, Sendable {
        /// The topic's name, as `account/name` unless the account is the global one.
        public var name: ByteString
        /// The checksum of the topic's end block, which covers all of its blocks.
        public var checksum: UInt32
        /// The number and size of the topic's messages.
        public var totals: BackupTotals
        /// The number of the topic's consumers.
        public var consumers: UInt32

        /// Creates an entry from its fields.
        public init(name: ByteString, checksum: UInt32, totals: BackupTotals, consumers: UInt32 = 0)
        {
            self.name = name
            self.checksum = checksum
            self.totals = totals
            self.consumers = consumers
        }
    }

    /// The topics, in the order in which the backup contains them.
    public var topics: [Entry]
    /// The checksum of the last block of users, which covers all of them; `nil` without users.
    public var usersChecksum: UInt32?

    /// Creates a list of up to ``topicsMax`` distinct topics, which must not be empty without users.
    public init(topics: [Entry], usersChecksum: UInt32? = nil) {
        self.topics = topics
        self.usersChecksum = usersChecksum
    }

    /// The encoded block, including its header.
    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendInteger(UInt32(topics.count))
        for topic in topics {
            bytes.appendString(topic.name)
            bytes.appendInteger(topic.checksum)
            topic.totals.encode(into: &bytes)
            bytes.appendInteger(topic.consumers)
        }
        if let usersChecksum { bytes.appendInteger(usersChecksum) }
        let kind: BlockKind = usersChecksum == nil ? .contents : .contentsWithUsers
        return BlockWriter.encode(kind, bytes, number: 0, previous: 0)
    }

    /// Decodes a `contents` block.
    ///
    /// - Throws: ``BackupError`` if the block has another kind or an invalid payload.
    public init(_ block: Block) throws(BackupError) {
        guard block.kind.isContents, block.number == 0, block.previous == 0 else {
            throw .misplaced(block.kind)
        }
        let hasUsers = block.kind == .contentsWithUsers
        do throws(CodecError) {
            self = try block.payload.read { (reader) throws(CodecError) in
                let count = try reader.integer(UInt32.self)
                guard count >= 1 || hasUsers, count <= Self.topicsMax else {
                    throw .invalid(field: "count", value: UInt64(count))
                }
                var topics: [Entry] = []
                for _ in 0..<count { topics.append(try Self.entry(&reader)) }
                var checksum: UInt32?
                if hasUsers { checksum = try reader.integer(UInt32.self) }
                guard reader.remaining == 0, Set(topics.map(\.name)).count == topics.count else {
                    throw .invalid(field: "length", value: UInt64(reader.remaining))
                }
                return ContentsBlock(topics: topics, usersChecksum: checksum)
            }
        } catch {
            throw .damaged(error)
        }
    }

    private static func entry(_ reader: inout ByteReader) throws(CodecError) -> Entry {
        let name = try reader.byteString(limit: TopicName.lengthMax)
        guard TopicConfiguration.isValidName(TopicName(qualified: name).name.utf8) else {
            throw .invalid(field: "name", value: UInt64(name.utf8.count))
        }
        return Entry(
            name: name,
            checksum: try reader.integer(),
            totals: try BackupTotals(&reader),
            consumers: try reader.integer()
        )
    }
}
