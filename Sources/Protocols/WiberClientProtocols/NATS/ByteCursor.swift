/// Writes to the spare capacity of an array, with one bounds check for each part.
struct ByteCursor {
    /// The length of the longest decimal number.
    static var decimalLengthMax: Int { 20 }

    fileprivate let room: UnsafeMutableRawBufferPointer
    fileprivate var count = 0

    @inline(__always)
    mutating func write(_ bytes: UnsafeRawBufferPointer) {
        let target = reserve(bytes.count)
        if let source = bytes.baseAddress {
            target?.copyMemory(from: source, byteCount: bytes.count)
        }
    }

    @inline(__always)
    mutating func write(_ text: StaticString) {
        write(UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
    }

    @inline(__always)
    mutating func write(decimal value: UInt64) {
        var (rest, index) = (value, Self.length(ofDecimal: value))
        let target = reserve(index)
        while index > 0 {
            index -= 1
            target?.storeBytes(
                of: UInt8(ascii: "0") + UInt8(rest % 10),
                toByteOffset: index,
                as: UInt8.self
            )
            rest /= 10
        }
    }

    static func length(ofDecimal value: UInt64) -> Int {
        var (length, bound) = (1, UInt64(10))
        while length < decimalLengthMax, value >= bound {
            (length, bound) = (length + 1, bound &* 10)
        }
        return length
    }

    @inline(__always)
    private mutating func reserve(_ length: Int) -> UnsafeMutableRawPointer? {
        precondition(length <= room.count - count, "the caller has reserved enough capacity")
        defer { count += length }
        return room.baseAddress?.advanced(by: count)
    }
}

extension [UInt8] {
    /// Appends the at most `length` bytes that `body` writes.
    @inline(__always)
    mutating func append(atMost length: Int, _ body: (inout ByteCursor) -> Void) {
        if capacity < count + length { reserveCapacity(Swift.max(2 * capacity, count + length)) }
        append(addingCapacity: length) { span in
            span.withUnsafeMutableBufferPointer { buffer, written in
                var cursor = ByteCursor(room: UnsafeMutableRawBufferPointer(buffer))
                body(&cursor)
                written = cursor.count
            }
        }
    }
}
