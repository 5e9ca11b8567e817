import WiberBase

/// A keyed hash of bytes, which is the same for the same seed in every process.
///
/// It folds 64 × 64 bit products, 16 bytes at a time. Each product mixes input with a secret
/// derived from the seed, so an attacker without the seed cannot construct collisions. The hash is
/// not a checksum. The filters of index files depend on it, so it is frozen.
package struct KeyedHash: Sendable {
    private let first: UInt64
    private let second: UInt64
    private let third: UInt64

    /// Derives the secrets from a seed.
    package init(seed: UInt64) {
        var random = RandomSource(seed: seed)
        first = random.next()
        second = random.next()
        third = random.next()
    }

    /// Hashes `bytes` in the namespace `salt`.
    package func callAsFunction(_ bytes: UnsafeRawBufferPointer, salt: UInt64 = 0) -> UInt64 {
        var state = Self.fold(salt ^ third, second)
        var offset = 0
        while bytes.count - offset > 16 {
            state = Self.fold(bytes.word(at: offset) ^ first, bytes.word(at: offset + 8) ^ state)
            offset += 16
        }
        let (low, high) = Self.tail(bytes, from: offset)
        state = Self.fold(low ^ first, high ^ state)
        return Self.fold(state ^ third, UInt64(bytes.count) ^ second)
    }

    /// The last bytes, up to 16, as two words that may overlap because the length is hashed too.
    private static func tail(
        _ bytes: UnsafeRawBufferPointer,
        from offset: Int
    ) -> (low: UInt64, high: UInt64) {
        if bytes.count - offset >= 8 {
            return (bytes.word(at: offset), bytes.word(at: bytes.count - 8))
        }
        if bytes.count >= 8 { return (bytes.word(at: bytes.count - 8), 0) }
        return (bytes.start, 0)
    }

    private static func fold(_ left: UInt64, _ right: UInt64) -> UInt64 {
        let product = left.multipliedFullWidth(by: right)
        return product.high ^ product.low
    }
}
