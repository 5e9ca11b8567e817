/// A split block Bloom filter over the hashes of one file's IDs.
///
/// A hash sets one bit in each of the eight words of one block, so a lookup reads one cache line
/// (Putze, Sanders and Singler, "Cache-, Hash- and Space-Efficient Bloom Filters"). At 32 bits for
/// each ID, about one lookup in 20,000 is a false match. At 8 bits, one in 30 is.
public struct IDFilter: Sendable {
    /// The bits that a hash sets in its block.
    struct Probe {
        let hash: UInt64
        let mask: SIMD8<UInt32>

        init(_ hash: UInt64) {
            var bits = hash &* 0xd6e8_feb8_6659_fd93
            var mask = SIMD8<UInt32>()
            for word in 0..<8 {
                mask[word] = 1 &<< UInt32(truncatingIfNeeded: bits >> 59)
                bits &<<= 5
            }
            (self.hash, self.mask) = (hash, mask)
        }
    }

    private let blockCount: Int
    /// Grows to `blockCount` as hashes are added, so that no single call clears all of it.
    private var blocks: [SIMD8<UInt32>] = []

    /// Creates an empty filter of about `byteCount` bytes.
    public init(byteCount: Int) {
        blockCount = max(1, byteCount / 32)
        blocks.reserveCapacity(blockCount)
    }

    /// The size of the filter, in bytes.
    public var byteCount: Int { blockCount * 32 }

    /// Adds hashes, which is fastest if they are roughly in ascending order.
    public mutating func insert(_ hashes: [UInt64]) {
        let end = (hashes.max()?.scaled(to: blockCount) ?? -1) + 1
        blocks.append(contentsOf: repeatElement(.zero, count: max(0, end - blocks.count)))
        for hash in hashes { blocks[hash.scaled(to: blockCount)] |= Probe(hash).mask }
    }

    func mayContain(_ probe: Probe) -> Bool {
        let block = probe.hash.scaled(to: blockCount)
        return block < blocks.count && blocks[block] & probe.mask == probe.mask
    }
}

extension UInt64 {
    /// Maps a hash to `0..<count`, preserving the order of hashes.
    func scaled(to count: Int) -> Int { Int(multipliedFullWidth(by: UInt64(count)).high) }
}
