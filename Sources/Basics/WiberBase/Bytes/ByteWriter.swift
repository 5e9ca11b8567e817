extension [UInt8] {
    /// Appends an integer, little-endian.
    @inlinable
    public mutating func appendInteger<T: FixedWidthInteger>(_ value: T) {
        Swift.withUnsafeBytes(of: value.littleEndian) { appendBytes($0) }
    }

    /// Appends bytes, with half the fixed cost of `append(contentsOf:)`.
    @inlinable
    public mutating func appendBytes(_ bytes: UnsafeRawBufferPointer) {
        guard !bytes.isEmpty else { return }
        append(addingCapacity: bytes.count) { $0.fill(with: bytes) }
    }

    /// Overwrites an integer, little-endian.
    ///
    /// - Precondition: its bytes lie within the array.
    @inlinable
    public mutating func setInteger<T: FixedWidthInteger>(_ value: T, at offset: Int) {
        precondition(offset >= 0 && offset + MemoryLayout<T>.size <= count, "offset \(offset)")
        withUnsafeMutableBytes {
            $0.storeBytes(of: value.littleEndian, toByteOffset: offset, as: T.self)
        }
    }

    /// Appends a 32-bit length in bytes, then the UTF-8 bytes of `text`.
    @inlinable
    public mutating func appendString(_ text: some UTF8Text) {
        appendInteger(UInt32(clamping: text.utf8.count))
        append(contentsOf: text.utf8)
    }

    /// Appends a 32-bit length in bytes, then `bytes`.
    public mutating func appendBlob(_ bytes: [UInt8]) {
        appendInteger(UInt32(clamping: bytes.count))
        bytes.withUnsafeBytes { appendBytes($0) }
    }

    /// Appends `value` as decimal ASCII.
    @inlinable
    public mutating func appendDecimal(_ value: UInt64) {
        if value < 10 { return append(UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: value)) }
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 20) { digits in
            var rest = value
            var start = 20
            while rest > 0 {
                start -= 1
                let (quotient, digit) = rest.quotientAndRemainder(dividingBy: 10)
                digits[start] = UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: digit)
                rest = quotient
            }
            appendBytes(UnsafeRawBufferPointer(UnsafeBufferPointer(rebasing: digits[start..<20])))
        }
    }

    /// Appends the UTF-8 bytes of a literal.
    @inlinable
    public mutating func appendLiteral(_ text: StaticString) {
        appendBytes(UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
    }
}

extension OutputSpan<UInt8> {
    /// Copies `bytes` into an empty span with that capacity.
    @inlinable @inline(__always)
    mutating func fill(with bytes: UnsafeRawBufferPointer) {
        withUnsafeMutableBufferPointer { space, count in
            UnsafeMutableRawBufferPointer(space).copyMemory(from: bytes)
            count = bytes.count
        }
    }
}
