/// The first 128 bits of the SHA-256 hash of a message ID or a payload.
public struct Digest128: Hashable, Sendable {
    /// The first 64 bits.
    public var high: UInt64
    /// The next 64 bits.
    public var low: UInt64
    /// Creates a digest from its two halves.
    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
}

/// A function that computes a ``Digest128``, which the host supplies because it has SHA-256.
public typealias Digester = @Sendable (UnsafeRawBufferPointer) -> Digest128
