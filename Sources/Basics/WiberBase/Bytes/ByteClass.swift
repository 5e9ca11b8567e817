/// The bytes that interrupt a run of plain text, and a search that tests sixteen at once.
package struct ByteClass: Sendable {
    private typealias Block = SIMD16<UInt8>

    private let bound: UInt8
    private let members: SIMD4<UInt8>

    /// Creates the class of all bytes below `bound`, and of one to four others.
    package init(below bound: UInt8 = 0, _ first: UInt8, _ rest: UInt8...) {
        var members: SIMD4<UInt8> = SIMD4(repeating: first)
        for (lane, byte) in rest.enumerated() { members[lane + 1] = byte }
        (self.bound, self.members) = (bound, members)
    }

    /// Returns the offset of the first member from `start` on, or else the end of `bytes`.
    package func endOfRun(in bytes: UnsafeRawBufferPointer, from start: Int) -> Int {
        var offset: Int = start
        while offset + Block.scalarCount <= bytes.count {
            let halves: SIMD2<UInt64> = find(
                in: bytes.loadUnaligned(fromByteOffset: offset, as: Block.self)
            )
            if halves.x != 0 { return offset + halves.x.littleEndian.trailingZeroBitCount / 8 }
            if halves.y != 0 { return offset + 8 + halves.y.littleEndian.trailingZeroBitCount / 8 }
            offset += Block.scalarCount
        }
        if offset + 4 <= bytes.count {
            let halves: SIMD2<UInt64> = find(in: Self.rest(of: bytes, from: offset))
            if halves.x | halves.y == 0 { return bytes.count }
        }
        while offset < bytes.count, !contains(bytes[offset]) { offset += 1 }
        return offset
    }

    /// Appends `text` to `output`, and lets `replace` append what stands for each member.
    package func copy(
        _ text: UnsafeRawBufferPointer,
        to output: inout [UInt8],
        replace: (UInt8, inout [UInt8]) -> Void
    ) {
        var start: Int = 0
        while start < text.count {
            let end: Int = endOfRun(in: text, from: start)
            if end > start {
                output.append(contentsOf: UnsafeRawBufferPointer(rebasing: text[start..<end]))
            }
            if end < text.count { replace(text[end], &output) }
            start = end + 1
        }
    }

    /// Returns a block with ones in place of the members, and zeros elsewhere.
    @inline(__always)
    private func find(in block: Block) -> SIMD2<UInt64> {
        var found: SIMDMask<SIMD16<Int8>> = block .< Block(repeating: bound)
        for lane in 0..<4 { found .|= block .== Block(repeating: members[lane]) }
        return unsafeBitCast(found, to: SIMD2<UInt64>.self)
    }

    /// Fills a block with the last 4 to 15 bytes, some of which it has more than once.
    @inline(__always)
    private static func rest(of bytes: UnsafeRawBufferPointer, from start: Int) -> Block {
        guard bytes.count - start >= 8 else {
            let first: UInt32 = bytes.loadUnaligned(fromByteOffset: start, as: UInt32.self)
            let last: UInt32 = bytes.loadUnaligned(fromByteOffset: bytes.count - 4, as: UInt32.self)
            return unsafeBitCast(SIMD4<UInt32>(first, last, first, last), to: Block.self)
        }
        let first: UInt64 = bytes.loadUnaligned(fromByteOffset: start, as: UInt64.self)
        let last: UInt64 = bytes.loadUnaligned(fromByteOffset: bytes.count - 8, as: UInt64.self)
        return unsafeBitCast(SIMD2<UInt64>(first, last), to: Block.self)
    }

    private func contains(_ byte: UInt8) -> Bool {
        byte < bound || byte == members.x || byte == members.y || byte == members.z
            || byte == members.w
    }
}
