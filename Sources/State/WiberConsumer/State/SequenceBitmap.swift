package import WiberBase

/// An ordered set of sequences, which mostly grows at its end and shrinks at its start.
///
/// It takes 16 bytes for each group of 64 sequences that has a member.
package struct SequenceBitmap: Sendable {
    private struct Word {
        /// The first sequence of the group, divided by 64.
        let key: UInt64
        var bits: UInt64
    }

    /// Sorted by key; the word at ``head`` is never empty, but later ones may be.
    private var words: [Word] = []
    private var room = CapacityEstimate()
    private var head = 0
    private var emptyCount = 0
    package private(set) var count: UInt64 = 0

    package init() {}

    package var isEmpty: Bool { count == 0 }
    var memoryBytes: Int { room.slots(for: words.count) * MemoryLayout<Word>.stride }

    var first: Sequence? {
        guard head < words.count else { return nil }
        return Sequence(words[head].key << 6 | UInt64(words[head].bits.trailingZeroBitCount))
    }

    /// The first member at or after `start`.
    package func first(from start: Sequence) -> Sequence? {
        for word in words[position(of: start.rawValue >> 6)...] {
            let bits = word.bits & Self.mask(word.key, from: start, to: Sequence(.max))
            if bits != 0 { return Sequence(word.key << 6 | UInt64(bits.trailingZeroBitCount)) }
        }
        return nil
    }

    package func contains(_ sequence: Sequence) -> Bool {
        bits(inWord: sequence.word) & sequence.bit != 0
    }

    func bits(inWord key: UInt64) -> UInt64 {
        let index = position(of: key)
        return index < words.count && words[index].key == key ? words[index].bits : 0
    }

    /// The number of members in `start..<end`.
    package func count(from start: Sequence, to end: Sequence) -> UInt64 {
        words[position(of: start.word)...].prefix { $0.key << 6 < end.rawValue }.reduce(0) {
            $0 + UInt64(($1.bits & Self.mask($1.key, from: start, to: end)).nonzeroBitCount)
        }
    }

    /// The number of words from that of `start` on, including some that have become empty.
    func wordCount(from start: Sequence) -> Int { words.count - position(of: start.word) }

    /// Keeps `kept` words with members from that of `start` on, and moves all later ones to `take`.
    mutating func truncate(
        keeping kept: Int,
        from start: Sequence,
        _ take: (_ word: UInt64, _ bits: UInt64) -> Void
    ) {
        var left = kept
        for index in position(of: start.word)..<words.count where words[index].bits != 0 {
            left -= 1
            guard left < 0 else { continue }
            take(words[index].key, words[index].bits)
            count -= UInt64(words[index].bits.nonzeroBitCount)
            words[index].bits = 0
        }
        compact()
    }

    /// Whether the `most` first members lie within `span` sequences.
    func isDense(_ most: Int, within span: UInt64) -> Bool {
        var found = 0
        for word in words[head...] {
            guard (word.key - words[head].key) << 6 < span else { return false }
            found += word.bits.nonzeroBitCount
            if found >= most { return true }
        }
        return false
    }

    package mutating func insert(_ sequence: Sequence) {
        insert(sequence.bit, inWord: sequence.word)
    }

    /// Adds all sequences in `start..<end`.
    package mutating func insert(from start: Sequence, to end: Sequence) {
        guard start < end else { return }
        for key in start.word...end.previous.word {
            insert(Self.mask(key, from: start, to: end), inWord: key)
        }
    }

    mutating func insert(_ bits: UInt64, inWord key: UInt64) {
        guard bits != 0 else { return }
        let index =
            !isEmpty && words[words.count - 1].key == key ? words.count - 1 : position(of: key)
        if index == words.count || words[index].key != key {
            words.insert(Word(key: key, bits: 0), at: index)
        } else if words[index].bits == 0 {
            emptyCount -= 1
        }
        count += UInt64((bits & ~words[index].bits).nonzeroBitCount)
        words[index].bits |= bits
    }

    /// Removes the members in `start..<end`, and returns whether there were any.
    @discardableResult
    package mutating func remove(from start: Sequence, to end: Sequence) -> Bool {
        let before = count
        _ = remove(from: start, to: end) { _ in .max }
        return count < before
    }

    /// Removes the members in `start..<end` that `chosen` lists for their word.
    ///
    /// - Returns: The number of words that this has looked at.
    mutating func remove(from start: Sequence, to end: Sequence, chosen: (UInt64) -> UInt64) -> Int
    {
        guard let first, first < end, start < end else { return 0 }
        var steps = 0
        var index = start <= first ? head : position(of: start.rawValue >> 6)
        while index < words.count, words[index].key << 6 < end.rawValue {
            let key = words[index].key
            let removed = words[index].bits & Self.mask(key, from: start, to: end) & chosen(key)
            words[index].bits ^= removed
            count -= UInt64(removed.nonzeroBitCount)
            if removed != 0, words[index].bits == 0 { emptyCount += 1 }
            (index, steps) = (index + 1, steps + 1)
        }
        while head < words.count, words[head].bits == 0 { head += 1 }
        if emptyCount > words.count / 2 { compact() }
        return steps
    }

    /// Calls `visit` for each word with members in `start..<end`, in order.
    func forEachWord(
        from start: Sequence,
        to end: Sequence,
        _ visit: (_ word: UInt64, _ bits: UInt64) -> Void
    ) {
        for word in words[position(of: start.word)...] {
            guard word.key << 6 < end.rawValue else { return }
            let bits = word.bits & Self.mask(word.key, from: start, to: end)
            if bits != 0 { visit(word.key, bits) }
        }
    }

    /// Calls `visit` for each range of consecutive members, in order.
    func forEachRun(_ visit: (_ first: Sequence, _ end: Sequence) -> Void) {
        var run: (first: UInt64, end: UInt64)?
        for word in words[head...] {
            var bits = word.bits
            while bits != 0 {
                let value = word.key << 6 | UInt64(bits.trailingZeroBitCount)
                bits &= bits - 1
                if let open = run, open.end != value {
                    visit(Sequence(open.first), Sequence(open.end))
                    run = nil
                }
                run = (run?.first ?? value, value + 1)
            }
        }
        if let run { visit(Sequence(run.first), Sequence(run.end)) }
    }

    private mutating func compact() {
        if words.count <= 16 {
            room.willShrink(from: words.count)
            words.removeAll { $0.bits == 0 }
        } else {
            (words, room) = (words.filter { $0.bits != 0 }, CapacityEstimate())
        }
        (head, emptyCount) = (0, 0)
    }

    /// The index of the first word from ``head`` on whose key is at least `key`.
    private func position(of key: UInt64) -> Int {
        guard head < words.count, words[head].key < key else { return head }
        var (low, high) = (head, words.count)
        // Without gaps, the distance between the keys is the answer.
        if case let distance = key - words[head].key, distance < high - head {
            high = head + Int(distance)
            if words[high].key == key { return high }
        }
        while low < high {
            let middle = (low + high) / 2
            if words[middle].key < key { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// The bits of a word that lie in `start..<end`.
    private static func mask(_ key: UInt64, from start: Sequence, to end: Sequence) -> UInt64 {
        let base = key << 6
        let below = start.rawValue > base ? start.rawValue - base : 0
        let through = end.rawValue > base ? end.rawValue - base : 0
        return UInt64.max << below & ~(UInt64.max << through)
    }
}

extension SequenceBitmap {
    /// Checks the order and the counts.
    func checkConsistency() {
        invariant(head == words.count || words[head].bits != 0, "the first word is empty")
        var members: UInt64 = 0
        for index in head..<words.count {
            let isSorted = index == head || words[index - 1].key < words[index].key
            invariant(isSorted, "word \(words[index].key) is out of order")
            members += UInt64(words[index].bits.nonzeroBitCount)
        }
        checkCount("members of a bitmap", kept: count, found: members)
        checkCount("empty words", kept: emptyCount, found: words.count { $0.bits == 0 })
    }
}
