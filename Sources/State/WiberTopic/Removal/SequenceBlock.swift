import WiberBase

/// The members of one block of a ``SequenceSet``, by their offsets.
///
/// A block that lacks at most ``gapsMax`` offsets has no bitmap. A topic with a few old messages
/// among millions of deleted ones consists of such blocks.
struct SequenceBlock {
    static let size = 1 << 12
    private static let gapsMax = 8
    private static let wordCount = size / 64

    /// The bitmap; empty if the block lists its gaps.
    private var words: [UInt64] = []
    /// Without a bitmap, the first ``gapCount`` elements are the missing offsets, in order.
    private var gaps = InlineArray<8, UInt16>(repeating: 0)
    private(set) var count: Int

    init(isFull: Bool) {
        count = isFull ? Self.size : 0
        if !isFull { words = Array(repeating: 0, count: Self.wordCount) }
    }

    var hasBitmap: Bool { !words.isEmpty }

    private var gapCount: Int { Self.size - count }

    func contains(_ bit: Int) -> Bool { word(at: bit) & (1 &<< bit) != 0 }

    /// The members among the 64 offsets around `bit`.
    func word(at bit: Int) -> UInt64 {
        guard !hasBitmap else { return words[bit >> 6] }
        var word = UInt64.max
        for index in 0..<gapCount where Int(gaps[index]) >> 6 == bit >> 6 {
            word &= ~(1 &<< gaps[index])
        }
        return word
    }

    /// The first bit from `bit` on that has the wanted value, or `nil` if the block has none.
    func first(from bit: Int, isMember: Bool) -> Int? {
        guard hasBitmap || isMember else {
            return (0..<gapCount).first { gaps[$0] >= bit }.map { Int(gaps[$0]) }
        }
        let flip = isMember ? 0 : UInt64.max
        var wordIndex = bit / 64
        var word = (self.word(at: bit) ^ flip) & (.max << (bit % 64))
        while word == 0 {
            wordIndex += 1
            guard wordIndex < Self.wordCount else { return nil }
            word = self.word(at: wordIndex << 6) ^ flip
        }
        return wordIndex * 64 + word.trailingZeroBitCount
    }

    func count(in bits: Range<Int>) -> Int {
        guard hasBitmap else {
            return bits.count - (0..<gapCount).count { bits.contains(Int(gaps[$0])) }
        }
        guard bits.count <= Self.size / 2 else {
            let after = bits.upperBound..<Self.size
            return count - count(in: 0..<bits.lowerBound) - count(in: after)
        }
        guard !bits.isEmpty else { return 0 }
        let (first, last) = (bits.lowerBound, bits.upperBound - 1)
        // A loop without masks can be vectorized.
        var found = 0
        for index in (first >> 6)..<(last >> 6) { found &+= words[index].nonzeroBitCount }
        let before = words[first >> 6] & ~(UInt64.max &<< first)
        let rest = words[last >> 6] & (UInt64.max &>> (63 - (last & 63)))
        return found - before.nonzeroBitCount + rest.nonzeroBitCount
    }

    /// Sets or clears bits, and returns how many have changed.
    mutating func set(_ bits: Range<Int>, isMember: Bool) -> Int {
        if !hasBitmap { words = (0..<Self.wordCount).map { word(at: $0 << 6) } }
        var changed = 0
        var bit = bits.lowerBound
        while bit < bits.upperBound {
            let end = min(bits.upperBound, (bit | 63) + 1)
            let mask = (UInt64.max &>> (64 - (end - bit))) &<< bit
            let flipped = (isMember ? ~words[bit >> 6] : words[bit >> 6]) & mask
            words[bit >> 6] ^= flipped
            changed += flipped.nonzeroBitCount
            bit = end
        }
        count += isMember ? changed : -changed
        if gapCount <= Self.gapsMax { listGaps() }
        return changed
    }

    private mutating func listGaps() {
        var next = 0
        for index in 0..<gapCount {
            let gap = first(from: next, isMember: false) ?? 0
            gaps[index] = UInt16(gap)
            next = gap + 1
        }
        words = []
    }
}

/// The encoding in a ``TopicCheckpoint``.
extension SequenceBlock {
    init(from reader: inout ByteReader) throws(CodecError) {
        let listed = try reader.integer(UInt8.self)
        self.init(isFull: listed > 0)
        for index in words.indices {
            words[index] = try reader.integer()
            count += words[index].nonzeroBitCount
        }
        for _ in 0..<listed {
            let gap = Int(try reader.integer(UInt16.self))
            guard gap < Self.size else { throw .invalid(field: "offset", value: UInt64(gap)) }
            _ = set(gap..<gap + 1, isMember: false)
        }
    }

    func encode(into bytes: inout [UInt8]) {
        let listed = hasBitmap ? 0 : gapCount
        bytes.append(UInt8(listed))
        for word in words { bytes.appendInteger(word) }
        for index in 0..<listed { bytes.appendInteger(gaps[index]) }
    }
}
