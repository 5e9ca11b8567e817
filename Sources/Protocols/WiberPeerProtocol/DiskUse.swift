import WiberBase

/// The disk space of one replica of a topic in bytes, by what holds it
/// (docs/design/disk-space.md#measuring-disk-use).
///
/// The ``total`` is measured. The log's part of it is divided by estimates, which add up to it.
public struct DiskUse: Equatable, Sendable {
    /// The messages that the topic retains.
    public var messages: UInt64 = 0

    /// The digests in the deduplication window, which include the outcomes of jobs.
    public var ids: UInt64 = 0

    /// The state of the consumers.
    public var consumers: UInt64 = 0

    /// The files of the subject index, and the checkpoint of the deleted messages.
    public var index: UInt64 = 0

    /// Deleted messages and outdated records, which the topic frees by itself.
    public var reclaimable: UInt64 = 0

    /// Creates the use of a replica without files.
    public init() {}

    /// The space that stays in use until something is deleted or expires.
    public var needed: UInt64 { messages &+ ids &+ consumers &+ index }

    /// The size of all files, and of the entries that are only in the write-ahead log so far.
    public var total: UInt64 { needed &+ reclaimable }

    func encode(into bytes: inout [UInt8]) {
        for part in [messages, ids, consumers, index, reclaimable] { bytes.appendInteger(part) }
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> DiskUse {
        var use = DiskUse()
        use.messages = try reader.integer()
        use.ids = try reader.integer()
        use.consumers = try reader.integer()
        use.index = try reader.integer()
        use.reclaimable = try reader.integer()
        return use
    }
}
