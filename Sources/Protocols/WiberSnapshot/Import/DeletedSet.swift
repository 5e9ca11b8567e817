import WiberBase

/// Sequences of deleted messages: long ranges, and single ones in bitmaps.
struct DeletedSet {
    /// The number of sequences in a page, whose first is a multiple of this number.
    static let pageSize: UInt64 = 2_048
    /// The most pages and ranges in a set, which then needs about 50 MiB.
    private static let partsMax = 1 << 17

    private var pages: [UInt64: [UInt64]] = [:]
    /// Sorted and disjoint.
    private var ranges: ArraySlice<Range<UInt64>> = []
    /// The numbers of the pages that are not taken yet, sorted; `nil` before the first take.
    private var order: ArraySlice<UInt64>?
    /// The sequence before which all have been taken.
    private var position: UInt64 = 1

    /// Adds the sequences whose bits are set, counting from the multiple of 64 `start`.
    mutating func insert(_ bits: UInt64, from start: UInt64) throws(SnapshotError) {
        guard bits != 0 else { return }
        pages[start / Self.pageSize, default: Array(repeating: 0, count: 32)][
            Int(start / 64 % 32)
        ] |=
            bits
        try checkSize()
    }

    mutating func insert(_ sequence: UInt64) throws(SnapshotError) {
        try insert(1 << (sequence % 64), from: sequence - sequence % 64)
    }

    /// Adds the sequences in `start..<end` that follow all earlier ranges.
    mutating func append(from start: UInt64, to end: UInt64) throws(SnapshotError) {
        let start = max(start, ranges.last?.upperBound ?? 0)
        if start < end { ranges.append(start..<end) }
        try checkSize()
    }

    private func checkSize() throws(SnapshotError) {
        guard pages.count + ranges.count > Self.partsMax else { return }
        throw .unsupported(
            "The snapshot lists too many deleted messages. Restore it into nats-server 2.15, and"
                + " take a new snapshot there."
        )
    }

    /// Returns the next ranges before `end`, in order, after which nothing may be added.
    mutating func takeRanges(before end: Sequence, most: Int, work: inout Int) -> [Range<Sequence>]
    {
        if order == nil {
            order = pages.keys.sorted()[...]
            work += 256 * pages.count
        }
        var taken: [Range<Sequence>] = []
        while taken.count < most, let run = nextRun(before: end.rawValue) {
            taken.append(Sequence(run.lowerBound)..<Sequence(run.upperBound))
            position = run.upperBound
            work += 512
        }
        return taken
    }

    private mutating func nextRun(before end: UInt64) -> Range<UInt64>? {
        while let range = ranges.first, range.upperBound <= position { ranges.removeFirst() }
        var run = ranges.first.map { max($0.lowerBound, position)..<$0.upperBound }
        if let bits = nextBits(before: end), bits.lowerBound < run?.lowerBound ?? .max {
            run = bits
        }
        guard let run, run.lowerBound < end else { return nil }
        return run.lowerBound..<min(run.upperBound, end)
    }

    /// Returns the first run of set bits from ``position`` on, up to the end of its page.
    private mutating func nextBits(before end: UInt64) -> Range<UInt64>? {
        while let number = order?.first, let words = pages[number], number * Self.pageSize < end {
            let base = number * Self.pageSize
            let first = Self.firstBit(true, in: words, from: position - min(position, base))
            if first < Self.pageSize {
                return base + first..<base + Self.firstBit(false, in: words, from: first)
            }
            order?.removeFirst()
        }
        return nil
    }

    /// Returns the first bit from `start` on that has this value, or ``pageSize``.
    private static func firstBit(_ isSet: Bool, in words: [UInt64], from start: UInt64) -> UInt64 {
        var bit = start
        while bit < pageSize {
            let word = (isSet ? words[Int(bit / 64)] : ~words[Int(bit / 64)]) >> (bit % 64)
            if word != 0 { return bit + UInt64(word.trailingZeroBitCount) }
            bit += 64 - bit % 64
        }
        return pageSize
    }
}
