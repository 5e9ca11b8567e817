public import WiberBase

/// The list of the pages of an object with messages, at the end of that object.
///
/// An object is its pages, followed by the index. A page is a series of chunks as the log has them,
/// without the bodies of deleted messages, and may be compressed with zstd. The pages with messages
/// come first, and then those with the ``SummaryPage``s of their subjects. Each has one row:
///
///     byte  size  field
///     0     1     isSummary
///     1     8     end           the sequence after the page's last chunk
///     9     8     lastTime      of its last message; 0 in a summary
///     17    4     storedLength  in the object; below `length` if the page is compressed
///     21    4     length        of its chunks
///     25    4     checksum      CRC-32C of the stored bytes
///
/// The topic's log has the index's checksum, so a reader detects the bytes of any other object.
public struct ArchiveIndex: Equatable, Sendable {
    /// The part of an object that one request reads.
    public struct Page: Equatable, Sendable {
        /// Whether the page lists subjects instead of holding messages.
        public let isSummary: Bool
        /// The sequence after the page's last chunk.
        public let end: Sequence
        /// The timestamp of the last message.
        public let lastTime: Timestamp
        /// The page's bytes in the object.
        let bytes: Range<Int>
        /// The size of the page's chunks, in bytes.
        public let length: Int
        let checksum: UInt32
    }

    /// The maximum size of a page's chunks, in bytes.
    private static let pageLengthMax = 2 * ChunkHeader.lengthMax

    /// The pages, in the order of the object.
    public internal(set) var pages: [Page] = []

    var encoded: [UInt8] {
        var bytes: [UInt8] = []
        for page in pages {
            bytes.append(page.isSummary ? 1 : 0)
            bytes.appendInteger(page.end.rawValue)
            bytes.appendInteger(page.lastTime.rawValue)
            bytes.appendInteger(UInt32(page.bytes.count))
            bytes.appendInteger(UInt32(page.length))
            bytes.appendInteger(page.checksum)
        }
        return bytes
    }

    fileprivate static func decode(
        _ bytes: UnsafeRawBufferPointer,
        of range: ArchivedRange
    ) throws(CodecError) -> ArchiveIndex {
        guard bytes.count == range.indexLength, CRC32C.checksum(bytes) == range.indexChecksum else {
            throw .checksumMismatch(field: "the index")
        }
        var (reader, index, offset) = (ByteReader(bytes), ArchiveIndex(), 0)
        while reader.remaining > 0 {
            let page = Page(
                isSummary: try reader.integer(UInt8.self) == 1,
                end: try reader.identifier(),
                lastTime: try reader.identifier(),
                bytes: offset..<offset + Int(try reader.integer(UInt32.self)),
                length: Int(try reader.integer(UInt32.self)),
                checksum: try reader.integer()
            )
            offset = page.bytes.upperBound
            guard !page.bytes.isEmpty, offset <= range.size, page.length <= pageLengthMax else {
                throw .invalid(field: "page length", value: UInt64(page.length))
            }
            index.pages.append(page)
        }
        return index
    }
}

extension ArchiveIndex.Page {
    fileprivate func chunks(in stored: UnsafeRawBufferPointer) throws(CodecError) -> [Chunk] {
        guard stored.count == bytes.count, CRC32C.checksum(stored) == checksum else {
            throw .checksumMismatch(field: "a page")
        }
        guard stored.count < length else { return try Self.split(stored) }
        var expanded: [UInt8] = []
        guard Zstd.expand(stored, count: length, into: &expanded) else {
            throw .invalid(field: "compressed page", value: UInt64(length))
        }
        return try expanded.withUnsafeBytes { bytes in
            Result { () throws(CodecError) in try Self.split(bytes) }
        }.get()
    }

    private static func split(_ bytes: UnsafeRawBufferPointer) throws(CodecError) -> [Chunk] {
        var (chunks, offset) = ([Chunk](), 0)
        while offset < bytes.count {
            let chunk = try Chunk.decode(bytes, at: offset)
            offset += chunk.bytes.count
            chunks.append(chunk)
        }
        return chunks
    }
}

extension ArchiveStore {
    /// Reads and verifies the index of a range that has messages.
    public func index(
        of range: ArchivedRange,
        in folder: String
    ) throws(ArchiveError)
        -> ArchiveIndex
    {
        let bytes = Int(range.size - range.indexLength)..<Int(range.size)
        return try read(folder + "/" + range.name.file, bytes) { (bytes) throws(CodecError) in
            try ArchiveIndex.decode(bytes, of: range)
        }
    }

    /// Reads and verifies one page of an object.
    ///
    /// The first and the last chunk may have messages outside the object's range.
    public func chunks(
        of page: ArchiveIndex.Page,
        in name: ArchiveName,
        _ folder: String
    ) throws(ArchiveError) -> [Chunk] {
        try read(folder + "/" + name.file, page.bytes, decode: page.chunks)
    }
}
