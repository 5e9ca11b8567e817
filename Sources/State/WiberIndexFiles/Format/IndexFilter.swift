import WiberBase
import WiberLog
import WiberSubject

/// A Bloom filter over the subjects of one index file, with 12 bits for each subject.
///
/// The file stores it after the tree, in pages of 16 blocks. Only the last page may have fewer.
///
///     byte  size  field
///     0     4     checksum
///     4     32*n  blocks     of eight little-endian words each
public struct IndexFilter: Sendable {
    /// The hash of a subject, which serves for all files with the same seed.
    public struct Probe: Sendable {
        let seed: UInt64
        let bits: BloomFilter.Probe

        /// Hashes a subject with the ``IndexFile/seed`` of a topic's files.
        public init(_ subject: UnsafeRawBufferPointer, seed: UInt64) {
            self.seed = seed
            bits = BloomFilter.Probe(KeyedHash(seed: seed)(subject))
        }
    }

    private let seed: UInt64
    var bits: BloomFilter

    /// Creates an empty filter of the file's size.
    init(for file: IndexFile) {
        seed = file.seed
        bits = BloomFilter(byteCount: file.filterByteCount)
    }

    /// The memory in use, in bytes.
    public var byteCount: Int { bits.byteCount }

    /// Returns `false` only if the file has no row of the subject.
    ///
    /// A probe with another seed than the file's always matches.
    public func mayContain(_ probe: Probe) -> Bool {
        probe.seed != seed || bits.mayContain(probe.bits)
    }
}

extension IndexFile {
    private static let blockSize = 32
    private static let pageBlocks = 16
    private static let filterPageSize = checksumSize + pageBlocks * blockSize

    /// The memory that the file's filter needs, in bytes.
    public var filterByteCount: Int { blockCount * Self.blockSize }

    var filterPageCount: Int { (blockCount + Self.pageBlocks - 1) / Self.pageBlocks }

    private var blockCount: Int { subjectCount * 12 / (8 * Self.blockSize) + 1 }

    /// The filter pages for one step of a pass.
    func filterPages(from first: Int) -> Range<Int> {
        first..<min(filterPageCount, first + 1 + stepBytes / Self.filterPageSize)
    }

    func offset(ofFilterPage page: Int) -> Int {
        min(byteCount, root.upperBound + page * Self.filterPageSize)
    }

    func encode(_ pages: Range<Int>, of filter: IndexFilter) -> [UInt8] {
        let blocks = filter.bits.blocks
        var bytes: [UInt8] = []
        bytes.reserveCapacity(pages.count * Self.filterPageSize)
        for page in pages {
            let start = bytes.count
            bytes.appendInteger(UInt32(0))
            for number in page * Self.pageBlocks..<min(blockCount, (page + 1) * Self.pageBlocks) {
                let block = number < blocks.count ? blocks[number] : .zero
                for word in 0..<8 { bytes.appendInteger(block[word]) }
            }
            let checksum = checksum(ofPage: bytes[start...], at: offset(ofFilterPage: page))
            bytes.setInteger(checksum, at: start)
        }
        return bytes
    }

    /// Reads and checks filter pages, and visits their blocks in order.
    func forEachBlock(
        in pages: Range<Int>,
        on disk: any Disk,
        _ visit: (SIMD8<UInt32>) -> Void
    ) throws(IndexDamage) {
        let first = offset(ofFilterPage: pages.lowerBound)
        let bytes = try read(first..<offset(ofFilterPage: pages.upperBound), on: disk)
        for start in stride(from: 0, to: bytes.count, by: Self.filterPageSize) {
            let page = bytes[start...].prefix(Self.filterPageSize)
            try check(page: page, at: first + start)
            page.withUnsafeBytes { page in
                for offset in stride(from: Self.checksumSize, to: page.count, by: Self.blockSize) {
                    var block = page.loadUnaligned(fromByteOffset: offset, as: SIMD8<UInt32>.self)
                    for word in 0..<8 { block[word] = UInt32(littleEndian: block[word]) }
                    visit(block)
                }
            }
        }
    }

    /// Probes the stored filter, which takes one read.
    func mayContain(_ subject: [UInt8], on disk: any Disk) throws(IndexDamage) -> Bool {
        let probe = subject.withUnsafeBytes { IndexFilter.Probe($0, seed: seed).bits }
        let wanted = probe.block(among: blockCount)
        let page = wanted / Self.pageBlocks
        var number = page * Self.pageBlocks
        var isMatch = false
        try forEachBlock(in: page..<page + 1, on: disk) { block in
            if number == wanted { isMatch = probe.matches(block) }
            number += 1
        }
        return isMatch
    }
}
