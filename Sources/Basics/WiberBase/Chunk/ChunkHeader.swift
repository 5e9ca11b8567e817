/// The type of a Raft entry.
public enum ChunkKind: UInt16, Sendable {
    /// Messages of a topic.
    case messages = 1
    /// The entry that a new leader begins its term with (Raft §8).
    ///
    /// With control bytes, it lists the pauses of the deduplication window instead.
    case noOp = 2
    /// A configuration of the group (Raft §6).
    case configuration = 3
    /// A command of the meta group.
    case meta = 4
    /// Advances the topic's first sequence, or deletes messages from the topic.
    case trim = 5
    /// Advances log time on an idle topic, so that event-time readers release buffered messages.
    case time = 6
    /// Changes to the topic's consumers, or a part of a checkpoint of their state.
    case state = 7
    /// Old messages that are repeated, so that their segments can be deleted.
    case relocation = 8
    /// A piece of a checkpoint of the metadata, at which the meta log may start.
    case checkpoint = 9
    /// The objects in the archive that have a range of the topic's messages.
    case archive = 10
}

/// The fixed part of a chunk, which is identical in the WAL, in peer frames and in segments.
///
/// Integers are little-endian. Control chunks (every kind but `messages`) have count 0 and carry
/// control bytes instead of a table and bodies. A ``Relocation`` adds no messages to the topic
/// either, but has a table and bodies, and the number of its rows in the place of the count.
///
///     byte  size  field
///     0     4     magic             "WCH1", or "WCE1" if bodies are erased (``Chunk/erasing(_:)``)
///     4     4     checksum          CRC-32C of bytes 8 ..< 96, then of table or control bytes
///     8     4     previousChecksum  of the chunk at the index before; 0 at index 1
///     12    4     length            of these bytes: 96 ... lengthMax
///     16    8     group
///     24    8     index
///     32    8     term
///     40    8     baseSequence      of the first message; the next one's if there is none
///     48    8     baseTime          of the first message; of the entry if there is none
///     56    8     baseLamport       of the first message, each later one is one more
///     64    8     firstSequence     of the topic, once this chunk is applied
///     72    8     liveBytes         bodies from firstSequence on, once this chunk is applied
///     80    2     count             of messages: 0 ... countMax
///     82    2     removalCount      of removals, of `messages` and `trim`: 0 ... removalsMax
///     84    2     kind              see ``ChunkKind``
///     86    2     flags             1: a message has an ID, 2: a message has a TTL, 4: a removal
///                                   requests erasure, 8: a message has an event time, 16: a `time`
///                                   entry must still follow, 32: the topic has consumer state,
///                                   64: the log is fenced, 128: all replicas keep the subject
///                                   index, 256: no subject exceeds its limit, 512: later chunks
///                                   continue a rollup, 1024: the chunk has digests, 2048: earlier
///                                   messages may have digests in the deduplication window, 4096:
///                                   the chunk has forms, 8192: that window has pauses, 16384: it
///                                   stands still
///     88    8     liveMessages      from firstSequence on, once this chunk is applied
///     96    12·n  table             length u32, time - baseTime u32, CRC-32C of the body u32; the
///                                   highest bit of the length marks an erased body
///     …     12·m  removals          see ``Removal``; the checksum covers them
///     …     16·n  digests           with flag 1024, a ``Digest128`` or zeros for each row; the
///                                   checksum covers them
///     …     n     forms             with flag 4096, a ``JobForm`` or 0 for each row, plus its
///                                   ``JobMarks``, or 127 for a ``RedrivenCopy``; the checksum
///                                   covers them
///     …           bodies            see ``MessageBody``
///
/// The leader computes the topic's statistics and puts them in the header. A follower therefore
/// adopts them with O(1) work per chunk, and recovery reads the last header instead of replaying
/// the log.
public struct ChunkHeader: Equatable, Sendable {
    /// The size of the fixed part, in bytes.
    public static let size = 96
    /// The size of one row of the table, in bytes.
    public static let rowSize = 12
    /// The maximum size of a chunk in bytes, enough for the largest payload and its overhead.
    public static let lengthMax = MessageSize.highest + (128 << 10)
    /// The maximum number of messages in a chunk.
    public static let countMax = 4_096
    /// The maximum number of removals in a chunk.
    public static let removalsMax = 8_192
    /// A chunk is closed once its bodies hold this many bytes (1 MiB).
    public static let bodiesTarget = 1 << 20
    static let magic: UInt32 = 0x3148_4357
    static let erasedMagic: UInt32 = 0x3145_4357
    /// The bit in a row's length that marks its body as erased.
    public static let erasedRow: UInt32 = 1 << 31
    static let hasIDsFlag: UInt16 = 1
    static let hasTimesToLiveFlag: UInt16 = 2
    static let erasingFlag: UInt16 = 4
    static let hasEventTimesFlag: UInt16 = 8
    static let awaitsTimeEntryFlag: UInt16 = 16
    static let hasStateFlag: UInt16 = 32
    static let fencedFlag: UInt16 = 64
    static let indexedFlag: UInt16 = 128
    static let sweptFlag: UInt16 = 256
    static let continuesRollupFlag: UInt16 = 512
    static let hasDigestsFlag: UInt16 = 1_024
    static let followsDigestsFlag: UInt16 = 2_048
    static let hasFormsFlag: UInt16 = 4_096
    static let followsPauseFlag: UInt16 = 8_192
    static let stopsWindowFlag: UInt16 = 16_384
    /// The form of a row that is a ``RedrivenCopy``.
    static let copyForm: UInt8 = 127

    /// The checksum of the header and table, which identifies the chunk's content.
    public var checksum: UInt32 = 0
    /// The checksum of the previous chunk in the log.
    public var previousChecksum: UInt32 = 0
    /// The chunk's original size, in bytes.
    public var length: UInt32 = 0
    /// The chunk's current size in bytes, which is below ``length`` if bodies are erased.
    public var storedLength: UInt32 = 0
    /// The number of erased bodies.
    public var erasedCount: UInt32 = 0
    /// The Raft group that the chunk belongs to.
    public var group = GroupID.zero
    /// The chunk's index in the group's log.
    public var index = LogIndex.zero
    /// The term of the leader that created the chunk.
    public var term = Term.zero
    /// The sequence of the first message, or the topic's next sequence if there is none.
    public var baseSequence = Sequence(1)
    /// The first message's time.
    public var baseTime = Timestamp.zero
    /// The first message's Lamport time.
    public var baseLamport: UInt64 = 0
    /// The topic's first sequence after this chunk is applied.
    public var firstSequence = Sequence(1)
    /// The total size of the topic's message bodies after this chunk is applied, in bytes.
    public var liveBytes: UInt64 = 0
    /// The number of messages in this chunk.
    public var count: UInt32 = 0
    /// The number of removals in this chunk.
    public var removalCount: UInt16 = 0
    /// The number of old messages in this chunk, if it is a ``Relocation``.
    public var relocatedCount: UInt16 = 0
    /// The type of the entry.
    public var kind = ChunkKind.noOp
    /// Whether any message in this chunk has an ID.
    public var hasIDs = false
    /// Whether any message in this chunk has a TTL.
    public var hasTimesToLive = false
    /// Whether any removal in this chunk requests erasure.
    public var isErasing = false
    /// Whether any message in this chunk has an event time.
    public var hasEventTimes = false
    /// Whether a message with an event time, here or earlier, has no `time` entry after it yet.
    public var awaitsTimeEntry = false
    /// Whether the topic has consumers in its log once this chunk is applied.
    public var hasState = false
    /// Whether a leader must confirm its metadata before it accepts a write
    /// (docs/design/standby.md#roles-and-epochs).
    public var isFenced = false
    /// Whether all replicas keep the subject index, because requests need it
    /// (docs/design/write-ahead-log.md#short-starts).
    public var isIndexed = false
    /// Whether no subject exceeds the limit that the last sweep has logged
    /// (docs/design/write-ahead-log.md#short-starts).
    public var isSwept = false
    /// Whether the leader has yet to find some messages that a rollup deletes
    /// (docs/design/subject-index.md#the-cache).
    public var continuesRollup = false

    /// Whether the chunk stores the digests by which its messages are deduplicated
    /// (docs/design/deduplication.md#stored-digests).
    public var hasDigests: Bool {
        get { columnFlags & Self.hasDigestsFlag != 0 }
        set { setColumnFlag(Self.hasDigestsFlag, to: newValue) }
    }

    /// Whether messages before this entry may have digests in the deduplication window.
    public var followsDigests: Bool {
        get { columnFlags & Self.followsDigestsFlag != 0 }
        set { setColumnFlag(Self.followsDigestsFlag, to: newValue) }
    }

    /// Whether any row has a form in a job queue (docs/design/jobs.md#one-log), or is a
    /// ``RedrivenCopy``.
    public var hasForms: Bool {
        get { columnFlags & Self.hasFormsFlag != 0 }
        set { setColumnFlag(Self.hasFormsFlag, to: newValue) }
    }

    /// Whether the deduplication window has pauses (docs/design/deduplication.md#outages).
    public var followsPause: Bool {
        get { columnFlags & Self.followsPauseFlag != 0 }
        set { setColumnFlag(Self.followsPauseFlag, to: newValue) }
    }

    /// Whether the last of those pauses has not ended.
    public var stopsWindow: Bool {
        get { columnFlags & Self.stopsWindowFlag != 0 }
        set { setColumnFlag(Self.stopsWindowFlag, to: newValue) }
    }

    private var columnFlags: UInt16 = 0
    /// The number of messages in the topic after this chunk is applied.
    public var liveMessages: UInt64 = 0
    /// Whether any body is erased; if so, the original ``length`` must be computed from the table.
    var isErased = false

    /// Creates the header of a no-op entry, with default values in all other fields.
    public init() {}

    /// The entry's index and term.
    @inlinable public var id: EntryID { EntryID(index: index, term: term) }
    /// The sequence after this chunk's last message.
    @inlinable public var nextSequence: Sequence {
        Sequence(baseSequence.rawValue &+ UInt64(count))
    }
    /// The number of rows in the table.
    public var rowCount: Int { Int(count) + Int(relocatedCount) }
    /// Where the removals start, in bytes from the chunk's start.
    public var removalsOffset: Int { Self.size + rowCount * Self.rowSize }
    /// Where the bodies start, in bytes from the chunk's start.
    public var bodiesOffset: Int { formsOffset + (hasForms ? rowCount : 0) }

    /// Where the forms start, in bytes from the chunk's start.
    var formsOffset: Int { digestsOffset + (hasDigests ? rowCount * Digest128.size : 0) }

    /// Where the digests start, in bytes from the chunk's start.
    var digestsOffset: Int {
        kind == .relocation
            ? removalsOffset + Relocation.rangeSize + rowCount * Relocation.stampSize
            : removalsOffset + Int(removalCount) * Removal.size
    }
    /// The end of the bytes that the checksum covers, as an offset from the chunk's start.
    public var checkedLength: Int { rowCount > 0 ? bodiesOffset : Int(length) }

    /// Reads a header and checks the ranges of its fields, not the checksum.
    ///
    /// If bodies are erased, ``length`` and ``erasedCount`` are known only after the table is read.
    ///
    /// - Throws: ``CodecError`` if the bytes end early or a field is out of its range.
    public static func decode(_ reader: inout ByteReader) throws(CodecError) -> ChunkHeader {
        let magic = try reader.integer(UInt32.self)
        guard magic == Self.magic || magic == Self.erasedMagic else {
            throw .invalid(field: "magic", value: UInt64(magic))
        }
        // Check the length once for all fields, because every read of a chunk runs this code.
        let rest = try reader.slice(size - 4)
        func field<T: FixedWidthInteger>(at byte: Int, _ type: T.Type = T.self) -> T {
            T(littleEndian: rest.loadUnaligned(fromByteOffset: byte - 4, as: T.self))
        }
        var header = ChunkHeader()
        header.checksum = field(at: 4)
        header.previousChecksum = field(at: 8)
        header.storedLength = field(at: 12)
        header.length = header.storedLength
        header.group = GroupID(field(at: 16))
        header.index = LogIndex(field(at: 24))
        header.term = Term(field(at: 32))
        header.baseSequence = Sequence(field(at: 40))
        header.baseTime = Timestamp(field(at: 48))
        header.baseLamport = field(at: 56)
        header.firstSequence = Sequence(field(at: 64))
        header.liveBytes = field(at: 72)
        header.count = UInt32(field(at: 80, UInt16.self))
        header.removalCount = field(at: 82)
        let kind = field(at: 84, UInt16.self)
        let flags = field(at: 86, UInt16.self)
        header.liveMessages = field(at: 88)
        guard let known = ChunkKind(rawValue: kind) else {
            throw .invalid(field: "kind", value: UInt64(kind))
        }
        header.kind = known
        if known == .relocation { (header.relocatedCount, header.count) = (field(at: 80), 0) }
        header.hasIDs = flags & hasIDsFlag != 0
        header.isErased = magic == Self.erasedMagic
        header.hasTimesToLive = flags & hasTimesToLiveFlag != 0
        header.isErasing = flags & erasingFlag != 0
        header.hasEventTimes = flags & hasEventTimesFlag != 0
        header.awaitsTimeEntry = flags & awaitsTimeEntryFlag != 0
        header.hasState = flags & hasStateFlag != 0
        header.isFenced = flags & fencedFlag != 0
        header.isIndexed = flags & indexedFlag != 0
        header.isSwept = flags & sweptFlag != 0
        header.continuesRollup = flags & continuesRollupFlag != 0
        header.columnFlags = flags & (hasDigestsFlag | followsDigestsFlag | hasFormsFlag)
        header.columnFlags |= flags & (followsPauseFlag | stopsWindowFlag)
        try header.checkRanges()
        return header
    }

    private func checkRanges() throws(CodecError) {
        guard length >= Self.size, length <= Self.lengthMax else {
            throw .invalid(field: "length", value: UInt64(length))
        }
        guard rowCount <= Self.countMax, bodiesOffset <= Int(length),
            (kind == .messages) == (count > 0)
        else { throw .invalid(field: "count", value: UInt64(rowCount)) }
        guard !isErased || rowCount > 0 else {
            throw .invalid(field: "magic", value: UInt64(Self.erasedMagic))
        }
        guard removalCount == 0 || mayRemove, removalCount <= Self.removalsMax else {
            throw .invalid(field: "removalCount", value: UInt64(removalCount))
        }
        guard baseSequence.rawValue >= 1, baseSequence.rawValue < UInt64.max / 2 else {
            throw .invalid(field: "baseSequence", value: baseSequence.rawValue)
        }
        guard firstSequence.rawValue >= 1, firstSequence <= nextSequence else {
            throw .invalid(field: "firstSequence", value: firstSequence.rawValue)
        }
        guard index.rawValue < UInt64.max / 2 else {
            throw .invalid(field: "index", value: index.rawValue)
        }
    }

    /// Whether this chunk may carry removals; a trim with removals must have no control bytes.
    private var mayRemove: Bool {
        kind == .messages || kind == .trim && bodiesOffset == Int(length)
    }

    /// Appends the 96-byte header of a chunk that has no erased bodies.
    public func encode(into bytes: inout [UInt8]) {
        bytes.appendFields {
            $0.put(Self.magic)
            $0.put(checksum)
            $0.put(previousChecksum)
            $0.put(length)
            $0.put(group.rawValue)
            $0.put(index.rawValue)
            $0.put(term.rawValue)
            $0.put(baseSequence.rawValue)
            $0.put(baseTime.rawValue)
            $0.put(baseLamport)
            $0.put(firstSequence.rawValue)
            $0.put(liveBytes)
            $0.put(UInt16(truncatingIfNeeded: rowCount))
            $0.put(removalCount)
            $0.put(kind.rawValue)
            $0.put(flags)
            $0.put(liveMessages)
        }
    }

    private var flags: UInt16 {
        var flags = hasIDs ? Self.hasIDsFlag : 0
        if hasTimesToLive { flags |= Self.hasTimesToLiveFlag }
        if isErasing { flags |= Self.erasingFlag }
        if hasEventTimes { flags |= Self.hasEventTimesFlag }
        if awaitsTimeEntry { flags |= Self.awaitsTimeEntryFlag }
        if hasState { flags |= Self.hasStateFlag }
        if isFenced { flags |= Self.fencedFlag }
        if isIndexed { flags |= Self.indexedFlag }
        if isSwept { flags |= Self.sweptFlag }
        if continuesRollup { flags |= Self.continuesRollupFlag }
        return flags | columnFlags
    }

    private mutating func setColumnFlag(_ flag: UInt16, to isSet: Bool) {
        columnFlags = isSet ? columnFlags | flag : columnFlags & ~flag
    }
}
