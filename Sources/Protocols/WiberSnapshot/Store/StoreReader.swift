import WiberBase
import WiberJSON
import WiberJetStream

/// Reads the format of nats-server 2.10 to 2.14, which is a tar archive of a stream's files.
///
/// It has `meta.inf`, the blocks `msgs/<number>.blk`, ``StoreIndex``, and `meta.inf` and `o.dat` in
/// `obs/<consumer>`. A block consists of records, whose integers are little-endian.
///
///     byte  size  field
///     0     4     length    of the record; the highest bit means that it has headers
///     4     8     sequence  bit 63 marks an erased record, and bit 62 a tombstone
///     12    8     time      nanoseconds since 1970
///     20    2+n   subject
///     …     4+n   headers
///     …     n     payload
///     …     8     checksum  not verified here
///
/// A record may be deleted by a later tombstone or by the index, so deletions are known only at the
/// end (docs/design/backups.md#nats-snapshots).
struct StoreReader: SnapshotFormat {
    /// Identifies the last record of the last block.
    struct BlockEnd: Equatable {
        var number: UInt64
        /// Zero if the block is empty.
        var checksum: UInt64 = 0
    }

    private enum File {
        case attributes, block, index, failure, ignored
        case consumerSettings(ByteString)
        case consumerState(ByteString)
    }

    private static let recordOverhead = 30
    private static let erasedBit: UInt64 = 1 << 63
    private static let tombstoneBit: UInt64 = 1 << 62
    private static let smallFileMax = 256 << 10

    private let requested: SnapshotState
    private(set) var hasEnded = false

    private var file = File.ignored
    /// The unread bytes of the file, and the padding after them.
    private var left = (contents: 0, padding: 0)
    /// The name that attributes have given to the next file.
    private var nextName: [UInt8]?
    private var hasSettings = false
    private var consumer: (name: ByteString, settings: [UInt8])?

    private var blockEnd: BlockEnd?
    private var tombstones = DeletedSet()
    private var index: StoreIndex?

    init(_ requested: SnapshotState) { self.requested = requested }

    var hasAllConsumers: Bool { hasEnded }

    mutating func read(
        _ reader: inout ByteReader,
        into blocks: inout BlockAssembler
    ) throws(SnapshotError) {
        guard left.contents > 0 else { return try readHeader(&reader, &blocks) }
        var ahead = reader
        var contents = ByteReader(try ahead.take(min(left.contents, reader.remaining)))
        do throws(SnapshotError) {
            try readContents(&contents, &blocks)
        } catch {
            guard error == .incomplete, reader.remaining >= left.contents else { throw error }
            throw .corrupt("a file ends too early")
        }
        left.contents -= try reader.take(contents.offset).count
    }

    // MARK: - Files

    private mutating func readHeader(
        _ reader: inout ByteReader,
        _ blocks: inout BlockAssembler
    ) throws(SnapshotError) {
        _ = try reader.take(left.padding)
        let bytes = try reader.take(TarHeader.size)
        blocks.work += 8 * TarHeader.size
        guard let header = try TarHeader.decode(bytes) else { return try finish(&blocks) }
        left = (header.length, -header.length & (TarHeader.size - 1))
        file = header.isAttributes ? .attributes : try open(nextName ?? header.name)
        nextName = nil
    }

    private mutating func open(_ name: [UInt8]) throws(SnapshotError) -> File {
        // A server on Windows writes backslashes.
        let path = name.split(whereSeparator: #"/\"#.utf8.contains).map(ByteString.init(bytes:))
        if path == ["meta.inf"] { hasSettings = true }
        if path == ["errors.txt"] { return .failure }
        if path.count == 3, path[0] == "obs" {
            if path[2] == "meta.inf" { return .consumerSettings(path[1]) }
            return path[2] == "o.dat" ? .consumerState(path[1]) : .ignored
        }
        guard path.count == 2, path[0] == "msgs" else { return .ignored }
        if path[1] == "index.db" {
            index = StoreIndex()
            return .index
        }
        let parts = path[1].utf8.split(separator: UInt8(ascii: ".")).map(ByteString.init(bytes:))
        guard parts.count == 2, let number = UInt64(parts[0].text) else { return .ignored }
        guard parts[1] != "idx" else {
            throw .unsupported(
                "The snapshot is from nats-server 2.9 or older. Restore it into nats-server 2.10 or"
                    + " later, and take a new snapshot there."
            )
        }
        guard parts[1] == "blk" else { return .ignored }
        guard blockEnd.map({ $0.number < number }) ?? true else {
            throw .corrupt("the blocks are out of order")
        }
        blockEnd = BlockEnd(number: number)
        return .block
    }

    /// Reads one item of the current file, of which `reader` has the available part.
    private mutating func readContents(
        _ reader: inout ByteReader,
        _ blocks: inout BlockAssembler
    ) throws(SnapshotError) {
        switch file {
        case .block: try readRecord(&reader, &blocks)
        case .index where index?.end == nil:
            blocks.work += 256
            try index?.read(&reader)
        case .index, .ignored: _ = try reader.take(max(1, reader.remaining))
        case .attributes: nextName = TarHeader.name(inAttributes: try whole(&reader, &blocks))
        case .failure:
            let text = String(decoding: try whole(&reader, &blocks).prefix(256), as: UTF8.self)
            throw .unsupported("nats-server failed during the snapshot (\(text)). Take a new one.")
        case .consumerSettings(let name):
            guard consumer == nil else { throw .corrupt("a consumer has no state") }
            consumer = (name, Array(try whole(&reader, &blocks)))
        case .consumerState(let name): try readConsumer(name, &reader, &blocks)
        }
    }

    /// Returns all contents of a small file.
    private func whole(
        _ reader: inout ByteReader,
        _ blocks: inout BlockAssembler
    ) throws(SnapshotError) -> UnsafeRawBufferPointer {
        guard left.contents <= Self.smallFileMax else { throw .corrupt("a file is too long") }
        let contents = try reader.take(left.contents)
        blocks.work += 32 * contents.count
        return contents
    }

    private mutating func readConsumer(
        _ name: ByteString,
        _ reader: inout ByteReader,
        _ blocks: inout BlockAssembler
    ) throws(SnapshotError) {
        guard let settings = consumer?.settings, consumer?.name == name else {
            throw .corrupt("a consumer has no settings")
        }
        guard left.contents <= BlockAssembler.consumerLengthMax else {
            throw SnapshotProgress.tooLarge
        }
        var (state, progress) = (ByteReader(try reader.take(left.contents)), SnapshotProgress())
        try progress.read(file: &state)
        blocks.work += 32 * left.contents
        let created = (try? Creation.table.decode(settings).time) ?? .zero
        try blocks.addConsumer(named: name, settings: settings, created: created, progress)
        consumer = nil
    }

    // MARK: - Messages

    private mutating func readRecord(
        _ reader: inout ByteReader,
        _ blocks: inout BlockAssembler
    ) throws(SnapshotError) {
        let word = try reader.fixed(UInt32.self)
        let (field, time) = (try reader.fixed(UInt64.self), try reader.fixed(Int64.self))
        let length = Int(word & 0x7fff_ffff) - Self.recordOverhead
        let sequence = field & ~(Self.erasedBit | Self.tombstoneBit)
        let subjectLength = Int(try reader.fixed(UInt16.self))
        guard length >= subjectLength, length + Self.recordOverhead <= left.contents else {
            throw .corrupt("a record has an invalid length")
        }
        try blocks.checkLength(UInt64(length - subjectLength), of: sequence)
        var data = ByteReader(try reader.take(length))
        blockEnd?.checksum = try reader.fixed(UInt64.self)
        try blocks.reach(sequence)
        if field & Self.tombstoneBit != 0 { try tombstones.insert(sequence) }
        // nats-server also skips a sequence that is repeated.
        guard field == sequence, Sequence(sequence) > blocks.last.sequence else { return }
        guard let message = try? Self.message(&data, subjectLength, hasHeaders: word >> 31 == 1)
        else { throw .corrupt("message \(sequence) has invalid headers") }
        try blocks.add(message, sequence: sequence, time: time)
    }

    private static func message(
        _ data: inout ByteReader,
        _ subjectLength: Int,
        hasHeaders: Bool
    ) throws(SnapshotError) -> NATSPublish {
        NATSPublish(
            subject: try data.take(subjectLength),
            headers: hasHeaders ? try data.take(Int(try data.fixed(UInt32.self))) : nil,
            payload: try data.take(data.remaining)
        )
    }

    /// Decides which messages are deleted, by the rule of nats-server.
    ///
    /// The index of a busy stream is newer than the blocks. It may delete the old value of a key whose
    /// new value is missing, so only the tombstones count then. The stream's limits do the rest.
    private mutating func finish(_ blocks: inout BlockAssembler) throws(SnapshotError) {
        guard hasSettings, consumer == nil, index == nil || index?.end != nil else {
            throw .corrupt("a file is missing or incomplete")
        }
        hasEnded = true
        if let index, index.end == blockEnd {
            try blocks.reach(index.last)
            blocks.deleted = index.deleted
        } else {
            try blocks.reach(requested.last)
            try tombstones.append(from: 0, to: requested.first)
            blocks.deleted = tombstones
        }
        (index, tombstones) = (nil, DeletedSet())
    }
}

/// The field that a consumer's `meta.inf` has besides its settings.
private struct Creation {
    var time = Timestamp.zero

    static let table = FieldTable(Creation(), [Field("Created", \.time, .time)])
}
