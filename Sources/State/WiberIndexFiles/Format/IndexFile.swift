public import WiberBase
import WiberLog

/// An immutable file with the index rows of a topic in a range of sequences
/// (docs/design/subject-index.md#index-files).
///
/// The file has a header, a tree of pages (`PageReader`) and a filter (``IndexFilter``). The root
/// is the last page of the tree. The header is written last, and its integers are little-endian:
///
///     byte  size  field
///     0     4     magic      "WSX1"
///     4     4     checksum   CRC-32C of the rest of the header
///     8     16    store      the ID of the data directory
///     24    8     group
///     32    8     seed
///     40    8     number
///     48    16    range      the first sequence, and the one after the last
///     64    8     page size
///     72    16    last       the index and the term of an applied entry
///     88    8     rows
///     96    8     subjects
///     104   8     height     the number of levels in the tree; 0 without rows
///     112   16    root       its offset and its length
///
/// The log has the same rows, so a file that is lost or damaged can be rebuilt.
public struct IndexFile: Equatable, Sendable {
    /// The directory of all such files, relative to the data directory.
    public static let directory = "subjects"
    static let suffix = ".idx"
    static let headerSize = 128
    private static let magic: UInt32 = 0x3158_5357
    private static let usualPageSize = 4_096
    private static let heightMax = 48

    /// The file's path, relative to the data directory.
    public let path: String
    /// The data directory that the file belongs to.
    public let store: UniqueID
    /// The topic's group.
    public let group: GroupID
    /// The seed of the filter's hashes, which should be the same for all files of a topic.
    public let seed: UInt64
    /// The file has a row for every message in this range that was not deleted as of ``last``.
    public let range: Range<Sequence>
    /// The last applied entry whose removals the file may reflect.
    public internal(set) var last: EntryID
    /// The number of rows.
    public internal(set) var rowCount = 0
    /// The number of different subjects.
    public internal(set) var subjectCount = 0
    let pageSize: Int
    var height = 0
    var root = headerSize..<headerSize
    private let number: UInt64
    /// The checksum of the fields that distinguish this file from all others.
    private var salt: UInt32 = 0

    /// Describes a file without rows, for an ``IndexPass`` to write.
    ///
    /// `number` must differ from that of every other file of this group and range, including those
    /// of earlier processes. `pageSize` is in bytes, and is clamped to 16 through 65,536.
    public init(
        store: UniqueID,
        group: GroupID,
        seed: UInt64,
        range: Range<Sequence>,
        last: EntryID,
        number: UInt64,
        pageSize: Int = 4_096
    ) {
        let name = "\(group)-\(range.lowerBound)-\(range.upperBound)-\(String(number, radix: 16))"
        path = Self.directory + "/" + name + Self.suffix
        self.store = store
        self.group = group
        self.seed = seed
        self.range = range
        self.last = last
        self.number = number
        self.pageSize = min(max(16, pageSize), 1 << 16)
        salt = CRC32C.checksum(header, in: 8..<72)
    }

    /// The size of the file, in bytes.
    public var byteCount: Int {
        root.upperBound + filterByteCount + filterPageCount * Self.checksumSize
    }

    /// The bytes to process in one step of a pass, and twice those for one answer of a walk.
    ///
    /// Tests use small pages, and then get many steps from few rows.
    var stepBytes: Int { pageSize < Self.usualPageSize ? 8 * pageSize : 512 << 10 }

    // MARK: Pages

    /// The size of the checksum with which every page starts.
    static let checksumSize = 4

    var damage: IndexDamage { IndexDamage(path: path) }

    /// The checksum of a page, whose initial value exposes a page from another place or file.
    func checksum(ofPage page: ArraySlice<UInt8>, at offset: Int) -> UInt32 {
        page.dropFirst(Self.checksumSize).withUnsafeBytes {
            CRC32C.checksum($0, from: salt ^ UInt32(truncatingIfNeeded: offset))
        }
    }

    func check(page: ArraySlice<UInt8>, at offset: Int) throws(IndexDamage) {
        guard page.count > Self.checksumSize else { throw damage }
        let stored = page.withUnsafeBytes {
            UInt32(littleEndian: $0.loadUnaligned(as: UInt32.self))
        }
        guard stored == checksum(ofPage: page, at: offset) else { throw damage }
    }

    func read(_ place: Range<Int>, on disk: any Disk) throws(IndexDamage) -> [UInt8] {
        guard let bytes = try? disk.read(path, at: place.lowerBound, count: place.count),
            bytes.count == place.count
        else { throw damage }
        return bytes
    }

    // MARK: The header

    var header: [UInt8] {
        var bytes: [UInt8] = []
        for field in [Self.magic, 0] { bytes.appendInteger(field) }
        let fields = [
            store.high, store.low, group.rawValue, seed, number, range.lowerBound.rawValue,
            range.upperBound.rawValue, UInt64(pageSize), last.index.rawValue, last.term.rawValue,
        ]
        for field in fields { bytes.appendInteger(field) }
        for field in [rowCount, subjectCount, height, root.lowerBound, root.count] {
            bytes.appendInteger(UInt64(field))
        }
        bytes.setInteger(CRC32C.checksum(bytes, in: 8..<bytes.count), at: 4)
        return bytes
    }

    /// Reads a file's header, or returns `nil` if the file is unfinished, damaged or unreadable.
    static func read(_ path: String, on disk: any Disk) -> IndexFile? {
        guard let size = try? disk.size(path),
            let bytes = try? disk.read(path, at: 0, count: headerSize),
            let file = bytes.withUnsafeBytes({ try? decode(ByteReader($0, at: 8)) }),
            file.header == bytes, file.path == path, file.byteCount == size,
            file.height <= heightMax, (file.height == 0) == (file.rowCount == 0),
            file.subjectCount <= file.rowCount, file.rowCount <= size
        else { return nil }
        return file
    }

    /// Decodes a header without checking it, which the caller does by encoding it again.
    private static func decode(_ reader: ByteReader) throws(CodecError) -> IndexFile {
        var reader = reader
        func count() throws(CodecError) -> Int {
            Int(min(try reader.integer(UInt64.self), 1 << 48))
        }
        let store = UniqueID(high: try reader.integer(), low: try reader.integer())
        let group: GroupID = try reader.identifier()
        let seed: UInt64 = try reader.integer()
        let number: UInt64 = try reader.integer()
        let first: Sequence = try reader.identifier()
        let end: Sequence = try reader.identifier()
        let pageSize = try count()
        var file = IndexFile(
            store: store,
            group: group,
            seed: seed,
            range: first..<max(first, end),
            last: EntryID(index: try reader.identifier(), term: try reader.identifier()),
            number: number,
            pageSize: pageSize
        )
        file.rowCount = try count()
        file.subjectCount = try count()
        file.height = try count()
        let offset = try count()
        file.root = try offset..<offset + count()
        return file
    }
}

/// The finding that an index file is damaged, missing or unreadable.
public struct IndexDamage: Error, Equatable, Sendable {
    /// The file's path, relative to the data directory.
    public let path: String
}
