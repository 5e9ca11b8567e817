/// Random numbers that clients may see, because one of them reveals no other.
///
/// A single output of a ``RandomSource`` gives away its seed and all other outputs. This generator
/// hashes each output with a secret key, so that it can serve as a token.
public struct KeyedRandom: RandomNumberGenerator, Sendable {
    /// The faster generator without the key, for choices that clients may predict.
    public var predictable: RandomSource
    private let seed: UInt64
    private let hash: SipHash?

    /// Draws the seed and the key from the system's generator.
    public init(using entropy: inout some RandomNumberGenerator) {
        seed = entropy.next()
        predictable = RandomSource(seed: seed)
        hash = SipHash(key: (entropy.next(), entropy.next()))
    }

    /// Yields the numbers of a ``RandomSource`` unchanged, which is safe only in tests.
    public init(unkeyed seed: UInt64) {
        self.seed = seed
        predictable = RandomSource(seed: seed)
        hash = nil
    }

    /// The secret seed for hash tables whose keys clients choose.
    public var tableSeed: UInt64 { secret(for: seed) }

    /// The next 64 bits.
    public mutating func next() -> UInt64 {
        let number = predictable.next()
        return secret(for: number)
    }

    private func secret(for number: UInt64) -> UInt64 {
        guard var hash else { return number }
        hash.absorb(number)
        return hash.finish(rest: 0, count: 8)
    }
}
