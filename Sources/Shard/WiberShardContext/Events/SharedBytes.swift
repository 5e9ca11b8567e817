/// A payload that several connections send from one buffer.
public final class SharedBytes: Sendable {
    /// The size from which a shared buffer is cheaper than a copy for each connection, in bytes.
    package static let lengthMin = 16 << 10

    /// The payload.
    public let bytes: [UInt8]
    /// Copies `bytes`.
    package init(_ bytes: UnsafeRawBufferPointer) { self.bytes = Array(bytes) }
}
