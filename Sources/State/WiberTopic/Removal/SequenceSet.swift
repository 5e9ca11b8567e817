import WiberBase

/// A set of mostly clustered sequences, in blocks of 4,096.
///
/// Only a block that is partly filled has a bitmap. Full blocks are kept as ranges, so a run of any
/// length takes constant memory and time. A block that lacks only a few sequences lists those.
struct SequenceSet {
    private static let shift: UInt64 = 12
    private static let size = SequenceBlock.size

    /// The blocks that are neither empty nor full, by number.
    private var partial: [UInt64: SequenceBlock] = [:]
    /// The number of those blocks that have a bitmap.
    private var bitmapCount = 0
    /// The numbers of the full blocks.
    private var full = Ranges()
    /// The set contains no sequence before this one.
    private var floor = Sequence.zero
    private(set) var count: UInt64 = 0

    var isEmpty: Bool { count == 0 }
    /// The approximate memory in use, in bytes.
    var byteCount: Int { partial.count * 64 + bitmapCount * (Self.size / 8) + full.count * 16 }

    func contains(_ sequence: Sequence) -> Bool {
        guard !isEmpty else { return false }
        let key = sequence.rawValue >> Self.shift
        return partial[key]?.contains(Self.bit(sequence.rawValue)) ?? full.contains(key)
    }

    /// The members among the 64 sequences from `64 * word` on, as bits.
    func bits(inWord word: UInt64) -> UInt64 {
        guard !isEmpty else { return 0 }
        let key = word >> (Self.shift - 6)
        return partial[key]?.word(at: Self.bit(word << 6)) ?? (full.contains(key) ? .max : 0)
    }

    /// Adds a sequence, and returns whether it is new.
    @discardableResult
    mutating func insert(_ sequence: Sequence) -> Bool {
        guard sequence >= floor else { return false }
        let before = count
        setInBlock(sequence.rawValue..<sequence.rawValue + 1, isMember: true)
        return count > before
    }

    mutating func insert(_ removal: Removal) { insert(removal.first..<removal.end) }

    mutating func insert(_ range: Range<Sequence>) {
        guard range.upperBound > floor else { return }
        set(max(range.lowerBound, floor).rawValue..<range.upperBound.rawValue, isMember: true)
    }

    mutating func remove(_ sequence: Sequence) {
        guard contains(sequence) else { return }
        setInBlock(sequence.rawValue..<sequence.rawValue + 1, isMember: false)
    }

    mutating func remove(_ removal: Removal) { remove(removal.first..<removal.end) }

    mutating func remove(_ range: Range<Sequence>) {
        guard !isEmpty else { return }
        set(range.lowerBound.rawValue..<range.upperBound.rawValue, isMember: false)
    }

    /// Removes the sequences before `first`, and ignores later attempts to insert them.
    mutating func drop(before first: Sequence) {
        guard first > floor else { return }
        remove(floor..<first)
        floor = first
    }

    /// The first sequence from `start` on that is not in the set.
    func firstAbsent(from start: Sequence) -> Sequence {
        guard !isEmpty else { return start }
        var value = start.rawValue
        while true {
            let key = value >> Self.shift
            if let bitmap = partial[key] {
                if let bit = bitmap.first(from: Self.bit(value), isMember: false) {
                    return Sequence(key << Self.shift | UInt64(bit))
                }
                value = (key + 1) << Self.shift
            } else if let keys = full.range(containing: key) {
                value = keys.upperBound << Self.shift
            } else {
                return Sequence(value)
            }
        }
    }

    /// The first `most` ranges of consecutive members within `start..<end`, in order.
    func runs(from start: Sequence, to end: Sequence, most: Int) -> [Range<Sequence>] {
        guard !isEmpty, start < end else { return [] }
        let keys = Self.keys(start, end)
        let firstOfFull = full.overlapping(keys).map { max($0.lowerBound, keys.lowerBound) }
        var runs: [Range<Sequence>] = []
        var next = start.rawValue
        for key in (partialKeys(in: keys) + firstOfFull).sorted() {
            next = max(next, key << Self.shift)
            while next < end.rawValue, next >> Self.shift == key {
                let from = Self.bit(next)
                guard let bit = partial[key].map({ $0.first(from: from, isMember: true) }) ?? from
                else { break }
                let first = Sequence(key << Self.shift | UInt64(bit))
                guard runs.count < most, first < end else { return runs }
                let after = min(end, firstAbsent(from: first))
                runs.append(first..<after)
                next = after.rawValue
            }
        }
        return runs
    }

    /// The number of members in `start..<end`.
    func count(from start: Sequence, to end: Sequence) -> UInt64 {
        guard !isEmpty, start < end else { return 0 }
        let (keys, wanted) = (Self.keys(start, end), start.rawValue..<end.rawValue)
        var found: UInt64 = 0
        for blocks in full.overlapping(keys) {
            let values = Self.values(of: blocks).clamped(to: wanted)
            found += values.upperBound - values.lowerBound
        }
        func add(_ key: UInt64) {
            let values = Self.values(of: key..<key + 1).clamped(to: wanted)
            found += UInt64(partial[key]?.count(in: Self.bits(values)) ?? 0)
        }
        if keys.count <= partial.count + 8 {
            for key in keys { add(key) }
        } else {
            for key in partialKeys(in: keys) { add(key) }
        }
        return found
    }

    // MARK: Changing blocks

    private mutating func set(_ values: Range<UInt64>, isMember: Bool) {
        guard !values.isEmpty else { return }
        let (first, last) = (values.lowerBound >> Self.shift, (values.upperBound - 1) >> Self.shift)
        guard first < last else { return setInBlock(values, isMember: isMember) }
        setInBlock(values.lowerBound..<(first + 1) << Self.shift, isMember: isMember)
        setBlocks(first + 1..<last, isMember: isMember)
        setInBlock(last << Self.shift..<values.upperBound, isMember: isMember)
    }

    /// Adds or removes values that all lie in one block.
    private mutating func setInBlock(_ values: Range<UInt64>, isMember: Bool) {
        let key = values.lowerBound >> Self.shift
        var position = partial.index(forKey: key)
        if position == nil {
            let isFull = full.contains(key)
            guard isFull != isMember else { return }
            if isFull { full.remove(key..<key + 1) }
            partial[key] = SequenceBlock(isFull: isFull)
            if !isFull { bitmapCount += 1 }
            position = partial.index(forKey: key)
        }
        guard let position else { return }
        // One access in place, because each read of the dictionary would copy the block.
        func change(_ block: inout SequenceBlock) -> (Int, members: Int, had: Bool, has: Bool) {
            let hadBitmap: Bool = block.hasBitmap
            let changed: Int = block.set(Self.bits(values), isMember: isMember)
            return (changed, block.count, hadBitmap, block.hasBitmap)
        }
        let (changed, members, hadBitmap, hasBitmap) = change(&partial.values[position])
        if hadBitmap { bitmapCount -= 1 }
        if isMember { count += UInt64(changed) } else { count -= UInt64(changed) }
        if members == 0 || members == Self.size {
            partial[key] = nil
        } else if hasBitmap {
            bitmapCount += 1
        }
        if members == Self.size { full.insert(key..<key + 1) }
    }

    /// Adds or removes whole blocks.
    private mutating func setBlocks(_ keys: Range<UInt64>, isMember: Bool) {
        guard !keys.isEmpty else { return }
        let values = Self.values(of: keys)
        count -= count(from: Sequence(values.lowerBound), to: Sequence(values.upperBound))
        for key in partialKeys(in: keys) where partial.removeValue(forKey: key)?.hasBitmap == true {
            bitmapCount -= 1
        }
        guard isMember else { return full.remove(keys) }
        full.insert(keys)
        count += values.upperBound - values.lowerBound
    }

    // MARK: Block numbers

    /// The numbers of the partly filled blocks among `keys`, in any order.
    private func partialKeys(in keys: Range<UInt64>) -> [UInt64] {
        keys.upperBound - keys.lowerBound > UInt64(partial.count)
            ? partial.keys.filter { keys.contains($0) } : keys.filter { partial[$0] != nil }
    }

    private static func keys(_ start: Sequence, _ end: Sequence) -> Range<UInt64> {
        start.rawValue >> shift..<(end.rawValue - 1) >> shift + 1
    }

    private static func values(of keys: Range<UInt64>) -> Range<UInt64> {
        keys.lowerBound << shift..<keys.upperBound << shift
    }

    private static func bit(_ value: UInt64) -> Int { Int(value & UInt64(size - 1)) }

    private static func bits(_ values: Range<UInt64>) -> Range<Int> {
        bit(values.lowerBound)..<bit(values.lowerBound) + values.count
    }
}

/// The encoding in a ``TopicCheckpoint``.
extension SequenceSet {
    init(from reader: inout ByteReader) throws(CodecError) {
        self.init()
        let first = try reader.sequence()
        let keyEnd = UInt64.max >> (Self.shift + 1)
        for _ in 0..<(try reader.integer(UInt32.self)) {
            let start = try reader.integer(UInt64.self)
            let end = try reader.integer(UInt64.self)
            guard start < end, end <= keyEnd else { throw .invalid(field: "blocks", value: end) }
            setBlocks(start..<end, isMember: true)
        }
        for _ in 0..<(try reader.integer(UInt32.self)) {
            let key = try reader.integer(UInt64.self)
            let bitmap = try SequenceBlock(from: &reader)
            guard key < keyEnd, (1..<Self.size).contains(bitmap.count), !full.contains(key),
                partial.updateValue(bitmap, forKey: key) == nil
            else { throw .invalid(field: "block", value: key) }
            count += UInt64(bitmap.count)
            if bitmap.hasBitmap { bitmapCount += 1 }
        }
        drop(before: first)
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(floor.rawValue)
        bytes.appendInteger(UInt32(full.count))
        for keys in full.overlapping(0..<UInt64.max) {
            bytes.appendInteger(keys.lowerBound)
            bytes.appendInteger(keys.upperBound)
        }
        bytes.appendInteger(UInt32(partial.count))
        for key in partial.keys.sorted() {
            bytes.appendInteger(key)
            partial[key]?.encode(into: &bytes)
        }
    }
}

/// A set of numbers, stored as sorted ranges that do not touch.
private struct Ranges {
    private var list: [Range<UInt64>] = []

    /// The number of ranges.
    var count: Int { list.count }

    func contains(_ value: UInt64) -> Bool { range(containing: value) != nil }

    func range(containing value: UInt64) -> Range<UInt64>? {
        let position = position { $0.upperBound <= value }
        return position < list.count && list[position].lowerBound <= value ? list[position] : nil
    }

    func overlapping(_ range: Range<UInt64>) -> ArraySlice<Range<UInt64>> {
        let start = position { $0.upperBound <= range.lowerBound }
        return list[start..<position { $0.lowerBound < range.upperBound }]
    }

    mutating func insert(_ range: Range<UInt64>) {
        let start = position { $0.upperBound < range.lowerBound }
        let end = position { $0.lowerBound <= range.upperBound }
        guard start < end else { return list.insert(range, at: start) }
        let lower = min(range.lowerBound, list[start].lowerBound)
        let upper = max(range.upperBound, list[end - 1].upperBound)
        list.replaceSubrange(start..<end, with: [lower..<upper])
    }

    mutating func remove(_ range: Range<UInt64>) {
        let positions = overlapping(range).indices
        guard let first = positions.first, let last = positions.last else { return }
        let (lower, upper) = (list[first].lowerBound, list[last].upperBound)
        var rest: [Range<UInt64>] = []
        if lower < range.lowerBound { rest.append(lower..<range.lowerBound) }
        if upper > range.upperBound { rest.append(range.upperBound..<upper) }
        list.replaceSubrange(positions, with: rest)
    }

    private func position(after isBefore: (Range<UInt64>) -> Bool) -> Int {
        list.partitionPoint(isBefore)
    }
}
