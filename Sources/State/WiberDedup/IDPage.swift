import WiberBase
import WiberLog
import WiberTopic

/// The pages of an ``IDFile``.
///
///     byte  size  field
///     0     4     checksum   CRC-32C of the rest of the page, starting from the page's salt
///     4     4     count
///     32    32*n  records    digest (16 bytes), sequence, timestamp
///
/// An ID is in the page that its hash maps to. If that page is full, it may be in the next one, and
/// so on. The last page of a file is never full.
enum IDPage {
    static let size = 4_096
    static let recordsMax = 127
    private static let recordSize = 32

    /// Appends a page with at most ``recordsMax`` records.
    static func encode(_ records: ArraySlice<IDRecord>, salt: UInt32, into bytes: inout [UInt8]) {
        let start = bytes.count
        bytes.append(contentsOf: repeatElement(0, count: size))
        bytes.withUnsafeMutableBytes { bytes in
            var offset = start + recordSize
            func store(_ value: UInt64) {
                bytes.storeBytes(of: value.littleEndian, toByteOffset: offset, as: UInt64.self)
                offset += 8
            }
            for record in records {
                store(record.digest.high)
                store(record.digest.low)
                store(record.sequence.rawValue)
                store(record.time.rawValue)
            }
        }
        bytes.setInteger(UInt32(records.count), at: start + 4)
        let checksum = bytes.withUnsafeBytes {
            CRC32C.checksum(UnsafeRawBufferPointer(rebasing: $0[(start + 4)...]), from: salt)
        }
        bytes.setInteger(checksum, at: start)
    }

    /// Visits every record whose hash maps to `pages`, and some from the neighboring pages.
    ///
    /// - Returns: `false` if a page is damaged or cannot be read.
    @inline(__always)
    static func forEachRecord(
        in pages: Range<Int>,
        of file: IDFile,
        on disk: any Disk,
        _ visit: (IDRecord) -> Void
    ) -> Bool {
        var pages = pages
        while true {
            let (offset, length) = (file.offset(ofPage: pages.lowerBound), pages.count * size)
            guard let bytes = try? disk.read(file.path, at: offset, count: length),
                bytes.count == length
            else { return false }
            var lastCount = 0
            for page in pages {
                let start = (page - pages.lowerBound) * size
                let count = bytes.withUnsafeBytes {
                    let bytes = UnsafeRawBufferPointer(rebasing: $0[start..<(start + size)])
                    return decode(bytes, salt: file.salt(ofPage: page), visit)
                }
                guard let count else { return false }
                lastCount = count
            }
            guard lastCount == recordsMax else { return true }
            pages = pages.upperBound..<(pages.upperBound + 1)
        }
    }

    /// Visits the records of a page and returns their number, or returns `nil` if it is damaged.
    @inline(__always)
    private static func decode(
        _ page: UnsafeRawBufferPointer,
        salt: UInt32,
        _ visit: (IDRecord) -> Void
    ) -> Int? {
        func load(_ offset: Int) -> UInt64 {
            UInt64(littleEndian: page.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
        }
        let (checksum, count) = (UInt32(truncatingIfNeeded: load(0)), Int(load(0) >> 32))
        guard count <= recordsMax,
            CRC32C.checksum(UnsafeRawBufferPointer(rebasing: page[4...]), from: salt) == checksum
        else { return nil }
        for offset in stride(from: recordSize, through: count * recordSize, by: recordSize) {
            let digest = Digest128(high: load(offset), low: load(offset + 8))
            let (sequence, time) = (Sequence(load(offset + 16)), Timestamp(load(offset + 24)))
            visit(IDRecord(digest: digest, sequence: sequence, time: time, index: .zero))
        }
        return count
    }
}
