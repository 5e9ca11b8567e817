import WiberBase

/// The block format of S2, which is that of Snappy with one more element.
///
/// A block is its decoded length as a varint, and then elements. The lowest two bits of an element's
/// first byte are its kind, and the other six are `n`.
///
///     kind  element  length                  offset
///     0     literal  n + 1; from n = 60 on,  none; the bytes follow
///                    the next n - 59 bytes + 1
///     1     copy     low 3 bits of n, + 4    high 3 bits of n, and the next byte
///     2     copy     n + 1                   the next 2 bytes
///     3     copy     n + 1                   the next 4 bytes
///
/// In S2, kind 1 with the offset 0 repeats the last offset. Its lengths 9, 10 and 11 then mean that
/// 1, 2 or 3 bytes follow, to which 8, 260 or 65,540 is added.
enum S2Block {
    /// The largest decoded block, in bytes.
    static let lengthMax = 4 << 20
    /// The largest block that ``compress(_:into:)`` takes, so that an offset fits two bytes.
    static let compressedLengthMax = 64 << 10

    private static let invalid = SnapshotError.corrupt("invalid compressed data")

    /// Appends the decoded bytes of a block.
    static func decode(
        _ block: UnsafeRawBufferPointer,
        into output: inout [UInt8]
    ) throws(SnapshotError) {
        var reader = ByteReader(block)
        guard let length = try? reader.varint(), length <= lengthMax else { throw invalid }
        let start = output.count
        output.append(contentsOf: repeatElement(0, count: Int(length)))
        let isValid = output.withUnsafeMutableBytes {
            (try? expand(&reader, into: .init(rebasing: $0[start...]))) != nil
        }
        guard isValid else { throw invalid }
    }

    private static func expand(
        _ reader: inout ByteReader,
        into output: UnsafeMutableRawBufferPointer
    ) throws(SnapshotError) {
        var (end, offset) = (0, 0)
        func space(_ length: Int) -> UnsafeMutableRawBufferPointer {
            UnsafeMutableRawBufferPointer(rebasing: output[end..<end + length])
        }
        while reader.remaining > 0 {
            let tag = Int(try reader.fixed(UInt8.self))
            guard tag & 3 != 0 else {
                let length = 1 + (tag >> 2 < 60 ? tag >> 2 : try reader.number(size: tag >> 2 - 59))
                guard length <= output.count - end else { throw invalid }
                space(length).copyMemory(from: try reader.take(length))
                end += length
                continue
            }
            let length = try copyLength(tag, &reader, offset: &offset)
            guard offset > 0, offset <= end, length <= output.count - end else { throw invalid }
            // A copy may overlap its own result, which then doubles with each step.
            let (source, stop) = (end - offset, end + length)
            while end < stop {
                let count = min(end - source, stop - end)
                space(count).copyMemory(from: .init(rebasing: output[source..<source + count]))
                end += count
            }
        }
        guard end == output.count else { throw invalid }
    }

    /// Reads the rest of a copy, and updates `offset` unless the copy repeats it.
    private static func copyLength(
        _ tag: Int,
        _ reader: inout ByteReader,
        offset: inout Int
    ) throws(SnapshotError) -> Int {
        guard tag & 3 == 1 else {
            offset = try reader.number(size: tag & 3 == 2 ? 2 : 4)
            return tag >> 2 + 1
        }
        let (length, new) = (tag >> 2 & 7 + 4, (tag >> 5) << 8 | (try reader.number(size: 1)))
        if new > 0 { offset = new }
        guard new == 0, length >= 9 else { return length }
        return try reader.number(size: length - 8) + (length == 9 ? 8 : length == 10 ? 260 : 65_540)
    }

    /// Appends `input` as a block that uses only the elements of Snappy.
    ///
    /// - Precondition: `input` has at most ``compressedLengthMax`` bytes.
    static func compress(_ input: UnsafeRawBufferPointer, into block: inout [UInt8]) {
        invariant(input.count <= compressedLengthMax, "a block of \(input.count) bytes")
        func word(_ offset: Int) -> UInt32 {
            input.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
        }
        block.appendVarint(UInt64(input.count))
        // The last position of each hash of four bytes.
        var positions = [UInt16](repeating: 0, count: 1 << 13)
        var (position, literal) = (0, 0)
        while position + 4 <= input.count {
            let hash = Int((word(position) &* 0x9e37_79b1) >> 19)
            let earlier = Int(positions[hash])
            positions[hash] = UInt16(position)
            guard earlier < position, word(earlier) == word(position) else {
                // Data without matches is skipped faster.
                position += 1 + (position - literal) >> 5
                continue
            }
            var length = 4
            while position + length < input.count,
                input[earlier + length] == input[position + length]
            {
                length += 1
            }
            appendLiteral(input[literal..<position], to: &block)
            for done in stride(from: 0, to: length, by: 64) {
                block.append(UInt8((min(64, length - done) - 1) << 2 | 2))
                block.appendInteger(UInt16(position - earlier))
            }
            position += length
            literal = position
        }
        appendLiteral(input[literal...], to: &block)
    }

    private static func appendLiteral(
        _ bytes: Slice<UnsafeRawBufferPointer>,
        to block: inout [UInt8]
    ) {
        guard !bytes.isEmpty else { return }
        block.append(UInt8(bytes.count <= 60 ? bytes.count - 1 : 61) << 2)
        if bytes.count > 60 { block.appendInteger(UInt16(bytes.count - 1)) }
        block += UnsafeRawBufferPointer(rebasing: bytes)
    }
}
