import WiberBase

/// A set of mostly clustered sequences, stored as bitmaps of 4,096 sequences each.
///
/// A block that is completely full needs no bitmap.
struct SequenceSet {
    fileprivate struct Block {
        /// The bitmap, which is empty if the block is empty or full.
        var words: [UInt64] = []
        var count = 0

        func contains(_ bit: Int) -> Bool {
            words.isEmpty ? count > 0 : words[bit / 64] & (1 << (bit % 64)) != 0
        }

        /// The first bit from `bit` on that has the wanted value, or `nil` if the block has none.
        func first(from bit: Int, isMember: Bool = true) -> Int? {
            guard !words.isEmpty else { return (count > 0) == isMember ? bit : nil }
            let flip = isMember ? 0 : UInt64.max
            var wordIndex = bit / 64
            var word = (words[wordIndex] ^ flip) & (.max << (bit % 64))
            while word == 0 {
                wordIndex += 1
                guard wordIndex < words.count else { return nil }
                word = words[wordIndex] ^ flip
            }
            return wordIndex * 64 + word.trailingZeroBitCount
        }

        mutating func insert(_ bit: Int) -> Bool {
            guard !contains(bit) else { return false }
            if words.isEmpty { words = Array(repeating: 0, count: SequenceSet.size / 64) }
            words[bit / 64] |= 1 << (bit % 64)
            count += 1
            if count == SequenceSet.size { words = [] }
            return true
        }

        mutating func remove(_ bit: Int) {
            if words.isEmpty { words = Array(repeating: .max, count: SequenceSet.size / 64) }
            words[bit / 64] &= ~(1 << (bit % 64))
            count -= 1
        }
    }

    private static let shift: UInt64 = 12
    fileprivate static let size = 1 << 12
    private var blocks: [UInt64: Block] = [:]
    /// The set contains no sequence before this one.
    private var floor = Sequence.zero
    private(set) var count: UInt64 = 0

    var isEmpty: Bool { count == 0 }
    /// The approximate memory in use, in bytes.
    var byteCount: Int { blocks.count * (64 + Self.size / 8) }

    func contains(_ sequence: Sequence) -> Bool {
        guard !isEmpty, let block = blocks[sequence.rawValue >> Self.shift] else { return false }
        return block.contains(Self.bit(sequence))
    }

    /// Adds a sequence, and returns whether it is new.
    @discardableResult
    mutating func insert(_ sequence: Sequence) -> Bool {
        guard sequence >= floor else { return false }
        let key = sequence.rawValue >> Self.shift
        let isNew = blocks[key, default: Block()].insert(Self.bit(sequence))
        if isNew { count += 1 }
        return isNew
    }

    mutating func insert(_ removal: Removal) {
        var next = max(removal.first.rawValue, floor.rawValue)
        let end = removal.end.rawValue
        while next < end {
            let key = next >> Self.shift
            let blockEnd = (key + 1) << Self.shift
            if next & UInt64(Self.size - 1) == 0, end >= blockEnd {
                count += UInt64(Self.size - (blocks[key]?.count ?? 0))
                blocks[key] = Block(words: [], count: Self.size)
                next = blockEnd
            } else {
                insert(Sequence(next))
                next += 1
            }
        }
    }

    mutating func remove(_ sequence: Sequence) {
        guard contains(sequence) else { return }
        let key = sequence.rawValue >> Self.shift
        blocks[key, default: Block()].remove(Self.bit(sequence))
        count -= 1
        if blocks[key]?.count == 0 { blocks[key] = nil }
    }

    mutating func remove(_ removal: Removal) {
        var next = removal.first.rawValue
        let end = removal.end.rawValue
        while next < end, !isEmpty {
            let key = next >> Self.shift
            let blockEnd = (key + 1) << Self.shift
            guard let block = blocks[key] else {
                next = blockEnd
                continue
            }
            if next & UInt64(Self.size - 1) == 0, end >= blockEnd {
                count -= UInt64(block.count)
                blocks[key] = nil
                next = blockEnd
            } else {
                remove(Sequence(next))
                next += 1
            }
        }
    }

    /// Removes the sequences before `first`, and ignores later attempts to insert them.
    mutating func drop(before first: Sequence) {
        guard first > floor else { return }
        defer { floor = first }
        guard !isEmpty else { return }
        let key = first.rawValue >> Self.shift
        if key > floor.rawValue >> Self.shift {
            for old in blocks.keys where old < key {
                count -= UInt64(blocks[old]?.count ?? 0)
                blocks[old] = nil
            }
        }
        guard blocks[key] != nil else { return }
        for value in max(floor.rawValue, key << Self.shift)..<first.rawValue {
            remove(Sequence(value))
        }
    }

    /// The first sequence from `start` on that is not in the set.
    func firstAbsent(from start: Sequence) -> Sequence {
        var value = start.rawValue
        while let block = blocks[value >> Self.shift] {
            let blockStart = value - value % UInt64(Self.size)
            if let bit = block.first(from: Self.bit(Sequence(value)), isMember: false) {
                return Sequence(blockStart + UInt64(bit))
            }
            value = blockStart + UInt64(Self.size)
        }
        return Sequence(value)
    }

    /// The first `most` ranges of consecutive members within `start..<end`, in order.
    func runs(from start: Sequence, to end: Sequence, most: Int) -> [Range<Sequence>] {
        var runs: [Range<Sequence>] = []
        var next = start.rawValue
        for key in blocks.keys.sorted() where key >= start.rawValue >> Self.shift {
            next = max(next, key << Self.shift)
            while next < end.rawValue, next >> Self.shift == key,
                let bit = blocks[key]?.first(from: Self.bit(Sequence(next)))
            {
                guard runs.count < most else { return runs }
                let first = Sequence(key << Self.shift | UInt64(bit))
                guard first < end else { return runs }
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
        var found: UInt64 = 0
        var value = start.rawValue
        while value < end.rawValue {
            let blockEnd = min(end.rawValue, ((value >> Self.shift) + 1) << Self.shift)
            if let block = blocks[value >> Self.shift] {
                found +=
                    block.count == Self.size
                    ? blockEnd - value : block.ones(from: value, to: blockEnd)
            }
            value = blockEnd
        }
        return found
    }

    private static func bit(_ sequence: Sequence) -> Int {
        Int(sequence.rawValue & UInt64(size - 1))
    }
}

extension SequenceSet.Block {
    /// The number of members in `start..<end`, which must lie within this block.
    fileprivate func ones(from start: UInt64, to end: UInt64) -> UInt64 {
        var found: UInt64 = 0
        var value = start
        while value < end {
            let bit = Int(value & UInt64(SequenceSet.size - 1))
            let wordEnd = min(end, (value | 63) + 1)
            var word = words[bit / 64] >> (bit % 64)
            let length = wordEnd - value
            if length < 64 { word &= (1 << length) - 1 }
            found += UInt64(word.nonzeroBitCount)
            value = wordEnd
        }
        return found
    }
}
