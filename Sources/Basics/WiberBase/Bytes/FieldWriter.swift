/// Collects consecutive little-endian integers on the stack, so that an array appends them at once.
public struct FieldWriter {
    /// The maximum size of all fields together, in bytes.
    @inlinable public static var lengthMax: Int { 128 }

    @usableFromInline let space: UnsafeMutableRawBufferPointer
    @usableFromInline var length = 0

    @inlinable init(_ space: UnsafeMutableRawBufferPointer) { self.space = space }

    /// Calls `body` with an empty writer.
    @inlinable @inline(__always)
    public static func lend(_ body: (inout FieldWriter) -> Void) {
        withUnsafeTemporaryAllocation(byteCount: lengthMax, alignment: 8) { space in
            var fields = FieldWriter(space)
            body(&fields)
        }
    }

    /// The fields so far, which are valid only inside the closure that lends the writer.
    @inlinable public var bytes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: space.baseAddress, count: length)
    }

    /// Adds an integer.
    ///
    /// - Precondition: the fields do not exceed ``lengthMax``.
    @inlinable @inline(__always)
    public mutating func put<T: FixedWidthInteger & BitwiseCopyable>(_ value: T) {
        precondition(length + MemoryLayout<T>.size <= Self.lengthMax, "too many fields")
        space.storeBytes(of: value.littleEndian, toByteOffset: length, as: T.self)
        length += MemoryLayout<T>.size
    }
}

extension [UInt8] {
    /// Appends the integers that `write` puts, for about the cost of appending one.
    @inlinable @inline(__always)
    public mutating func appendFields(_ write: (inout FieldWriter) -> Void) {
        FieldWriter.lend { fields in
            write(&fields)
            appendBytes(fields.bytes)
        }
    }
}
