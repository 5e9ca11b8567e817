extension [UInt8] {
    /// Appends sorted, disjoint ranges that begin at `start` or later.
    ///
    /// Each has its distance from the end of the one before, and its length; both in LEB128.
    public mutating func appendRanges(_ ranges: [Range<Sequence>], from start: Sequence) {
        var position = start.rawValue
        for range in ranges {
            appendLEB128(range.lowerBound.rawValue - position)
            appendLEB128(range.upperBound.rawValue - range.lowerBound.rawValue)
            position = range.upperBound.rawValue
        }
    }

    private mutating func appendLEB128(_ number: UInt64) {
        var rest = number
        while rest >= 0x80 {
            append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        append(UInt8(rest))
    }
}

extension ByteReader {
    /// Reads the remaining bytes as the output of `appendRanges(_:from:)`.
    ///
    /// - Throws: ``CodecError`` if a number is truncated, or a range is not within `bounds`.
    public mutating func ranges(
        within bounds: Range<Sequence>
    ) throws(CodecError) -> [Range<Sequence>] {
        var (ranges, position) = ([Range<Sequence>](), bounds.lowerBound.rawValue)
        let end = bounds.upperBound.rawValue
        while remaining > 0 {
            let (distance, length) = (try leb128(), try leb128())
            guard distance < end - position, length <= end - position - distance else {
                throw .invalid(field: "gap", value: distance)
            }
            let start = position + distance
            position = start + length
            ranges.append(Sequence(start)..<Sequence(position))
        }
        return ranges
    }

    private mutating func leb128() throws(CodecError) -> UInt64 {
        var number: UInt64 = 0
        for shift in stride(from: 0, to: 64, by: 7) {
            let byte = try integer(UInt8.self)
            number |= UInt64(byte & 0x7f) << shift
            if byte < 0x80 { return number }
        }
        throw .invalid(field: "gap", value: number)
    }
}
