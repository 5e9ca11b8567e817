/// An error in decoding untrusted bytes from a disk, a peer or a client.
public enum CodecError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The input ended at `offset`, in the middle of a field.
    case truncated(offset: Int)
    /// A field is outside its valid range.
    case invalid(field: String, value: UInt64)
    /// A checksum does not match the bytes that it covers.
    case checksumMismatch(field: String)

    /// The problem and its location.
    public var description: String {
        switch self {
        case .truncated(let offset): "unexpected end of data at byte \(offset)"
        case .invalid(let field, let value): "invalid value \(value) for \(field)"
        case .checksumMismatch(let field): "checksum mismatch in \(field)"
        }
    }
}

/// Reads consecutive little-endian fields from untrusted bytes.
///
/// The reader borrows its memory, so use it only inside the closure that lends that memory. Every
/// read throws ``CodecError/truncated(offset:)`` if too few bytes remain.
public struct ByteReader {
    /// The borrowed input.
    public let bytes: UnsafeRawBufferPointer
    /// The offset of the next field.
    @inlinable public var offset: Int { position }
    @usableFromInline
    var position: Int

    /// Creates a reader whose first field is at `offset`.
    @inlinable
    public init(_ bytes: UnsafeRawBufferPointer, at offset: Int = 0) {
        self.bytes = bytes
        position = Swift.max(0, offset)
    }

    /// The number of unread bytes.
    @inlinable
    public var remaining: Int { Swift.max(0, bytes.count &- position) }

    /// Reads an integer, little-endian.
    @inlinable @inline(__always)
    public mutating func integer<T: FixedWidthInteger>(
        _ type: T.Type = T.self
    ) throws(CodecError) -> T {
        let start = try advance(MemoryLayout<T>.size)
        return T(littleEndian: bytes.loadUnaligned(fromByteOffset: start, as: T.self))
    }

    /// Reads an identifier of 8 bytes.
    @inlinable @inline(__always)
    public mutating func identifier<T: Identifier>(
        _ type: T.Type = T.self
    ) throws(CodecError) -> T {
        T(rawValue: try integer(UInt64.self))
    }

    /// Returns the next `count` bytes without copying them.
    @inlinable @inline(__always)
    public mutating func slice(_ count: Int) throws(CodecError) -> UnsafeRawBufferPointer {
        let start = try advance(count)
        return UnsafeRawBufferPointer(start: bytes.baseAddress?.advanced(by: start), count: count)
    }

    /// Copies a blob, which is a 32-bit length followed by that many bytes.
    ///
    /// - Throws: ``CodecError`` if the length exceeds `limit` or the input.
    public mutating func blob(limit: Int = 1 << 26) throws(CodecError) -> [UInt8] {
        let count = try integer(UInt32.self)
        guard count <= limit else { throw .invalid(field: "length", value: UInt64(count)) }
        return [UInt8](try slice(Int(count)))
    }

    /// Copies a blob of at most `limit` bytes as a string, replacing invalid UTF-8.
    public mutating func string(limit: Int = 1 << 16) throws(CodecError) -> String {
        String(decoding: try blob(limit: limit), as: UTF8.self)
    }

    /// Copies a blob of at most `limit` bytes as a name, a subject or a key.
    public mutating func byteString(limit: Int = 1 << 16) throws(CodecError) -> ByteString {
        ByteString(bytes: try blob(limit: limit))
    }

    /// Skips `count` bytes and returns where they started.
    @inlinable
    @inline(__always)
    public mutating func advance(_ count: Int) throws(CodecError) -> Int {
        guard count >= 0, remaining >= count else { throw .truncated(offset: bytes.count) }
        defer { position &+= count }
        return position
    }
}
