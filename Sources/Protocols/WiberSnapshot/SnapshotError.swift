import WiberBase

/// The reason why a snapshot cannot be restored.
public enum SnapshotError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The data ends before the snapshot does.
    case incomplete
    /// The data breaks the format. The text names the part.
    case corrupt(String)
    /// The snapshot has something that Wiber cannot restore. The text says what to do.
    case unsupported(String)

    /// A message for the user that names the problem and the remedy.
    public var description: String {
        switch self {
        case .incomplete: "The snapshot is incomplete. Take a new one."
        case .corrupt(let part): "The snapshot is corrupt (\(part)). Use another copy."
        case .unsupported(let text): text
        }
    }
}

/// The fields of the snapshot formats. Each read throws ``SnapshotError/incomplete`` at the end.
extension ByteReader {
    mutating func take(_ count: Int) throws(SnapshotError) -> UnsafeRawBufferPointer {
        do { return try slice(count) } catch { throw .incomplete }
    }

    /// Reads a little-endian integer.
    mutating func fixed<Value: FixedWidthInteger>(_ type: Value.Type) throws(SnapshotError) -> Value
    {
        do { return try integer() } catch { throw .incomplete }
    }

    /// Reads a little-endian number of up to four bytes.
    mutating func number(size: Int) throws(SnapshotError) -> Int {
        try take(size).reversed().reduce(0) { $0 << 8 | Int($1) }
    }

    /// Reads a number in groups of seven bits, the lowest first.
    mutating func varint() throws(SnapshotError) -> UInt64 {
        var (value, shift): (UInt64, UInt64) = (0, 0)
        while true {
            let byte = try fixed(UInt8.self)
            guard shift < 63 || byte <= 1 else { throw .corrupt("a number is too large") }
            value |= UInt64(byte & 0x7f) << shift
            if byte < 0x80 { return value }
            shift += 7
        }
    }

    /// Reads a varint whose lowest bit is the sign.
    mutating func zigzag() throws(SnapshotError) -> Int64 {
        let value = try varint()
        return Int64(bitPattern: value >> 1) ^ -Int64(value & 1)
    }
}

extension [UInt8] {
    mutating func appendVarint(_ value: UInt64) {
        var rest = value
        while rest >= 0x80 {
            append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        append(UInt8(rest))
    }
}
