extension UnsafeRawBufferPointer {
    /// Whether the buffer consists of exactly this one byte.
    func isOnly(_ byte: UInt8) -> Bool { count == 1 && self[0] == byte }

    func isEqual(to bytes: [UInt8]) -> Bool { bytes.withUnsafeBytes { isEqual(to: $0) } }

    package func isEqual(to other: UnsafeRawBufferPointer) -> Bool {
        guard count == other.count else { return false }
        guard count >= 8 else { return start == other.start }
        var offset = 0
        while offset < count - 8 {
            if word(at: offset) != other.word(at: offset) { return false }
            offset += 8
        }
        return word(at: count - 8) == other.word(at: count - 8)
    }

    /// Whether the buffer comes before `other` in byte order.
    func precedes(_ other: UnsafeRawBufferPointer) -> Bool {
        let common = Swift.min(count, other.count)
        var offset = 0
        while offset + 8 <= common, word(at: offset) == other.word(at: offset) { offset += 8 }
        while offset < common, self[offset] == other[offset] { offset += 1 }
        return offset < common ? self[offset] < other[offset] : count < other.count
    }

    /// Loads eight little-endian bytes at `offset`, which must be in bounds.
    func word(at offset: Int) -> UInt64 {
        UInt64(littleEndian: loadUnaligned(fromByteOffset: offset, as: UInt64.self))
    }

    /// The first eight bytes as a little-endian number, padded with zeros.
    var start: UInt64 {
        guard count < 8 else { return word(at: 0) }
        // Two overlapping loads are much faster than a loop, and most tokens are short.
        guard count < 4 else {
            return half(at: 0) | half(at: count - 4) << ((count - 4) * 8)
        }
        guard let first, let last else { return 0 }
        let middle = UInt64(self[count / 2]) << (count / 2 * 8)
        return UInt64(first) | middle | UInt64(last) << ((count - 1) * 8)
    }

    /// Loads four little-endian bytes at `offset`, which must be in bounds.
    private func half(at offset: Int) -> UInt64 {
        UInt64(UInt32(littleEndian: loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
    }
}
