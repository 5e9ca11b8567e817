/// A split block Bloom filter over 64-bit hashes.
///
/// A hash sets one bit in each of the eight words of one block, so a lookup reads one cache line
/// (Putze, Sanders and Singler, "Cache-, Hash- and Space-Efficient Bloom Filters"). At 32 bits for
/// each hash, about one lookup in 20,000 is a false match. At 12 bits, one in 200 is, and at 8 bits,
/// one in 30. Index files store these blocks, so the choice of the block and the bits is frozen.
public struct BloomFilter: Sendable {
    /// The bits that a hash sets in its block.
    public struct Probe: Sendable {
        let hash: UInt64
        let mask: SIMD8<UInt32>

        /// Derives the bits from a hash.
        public init(_ hash: UInt64) {
            var bits = hash &* 0xd6e8_feb8_6659_fd93
            var mask = SIMD8<UInt32>()
            for word in 0..<8 {
                mask[word] = 1 &<< UInt32(truncatingIfNeeded: bits >> 59)
                bits &<<= 5
            }
            (self.hash, self.mask) = (hash, mask)
        }

        /// The number of the hash's block in a filter of `count` blocks.
        public func block(among count: Int) -> Int { hash.scaled(to: count) }

        /// Returns whether a block has all of the bits.
        public func matches(_ block: SIMD8<UInt32>) -> Bool { block & mask == mask }
    }

    private let blockCount: Int
    /// The blocks up to the last one in use, so that no single call has to clear all of them.
    public private(set) var blocks: [SIMD8<UInt32>] = []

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

    /// Adds the next block of a stored filter.
    public mutating func append(block: SIMD8<UInt32>) { blocks.append(block) }

    /// Returns `false` only if the probe's hash was never added.
    public func mayContain(_ probe: Probe) -> Bool {
        let block = probe.block(among: blockCount)
        return block < blocks.count && probe.matches(blocks[block])
    }
}

extension UInt64 {
    /// Maps a hash to `0..<count`, preserving the order of hashes.
    @inlinable
    public func scaled(to count: Int) -> Int { Int(multipliedFullWidth(by: UInt64(count)).high) }
}
