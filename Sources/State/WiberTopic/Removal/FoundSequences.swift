import WiberBase

/// A set of sequences that are added in any order and taken in ascending order, without a sort.
///
/// It takes at most a sixth of a byte for each sequence in its range, and less if it is sparse.
struct FoundSequences {
    /// The members among 64 words of 64 sequences each.
    private struct Block {
        /// Has a bit for each word with members.
        var present: UInt64 = 0
        /// These words, last one first, so that taking the first one moves no other.
        var words: [UInt64] = []

        /// Sets bits in a word, and returns the previous values of that word and of `present`.
        mutating func insert(
            _ bits: UInt64,
            inWord place: UInt64
        ) -> (word: UInt64, present: UInt64) {
            let index = (present >> (place + 1)).nonzeroBitCount
            if present & (1 << place) == 0 { words.insert(0, at: index) }
            let old = (words[index], present)
            words[index] |= bits
            present |= 1 << place
            return old
        }
    }

    /// The blocks with members, by their first sequence divided by 4,096.
    private var blocks: [UInt64: Block] = [:]
    private var keys = Heap<UInt64>()
    private var wordCount = 0
    private(set) var count = 0

    var byteCount: Int { 112 * blocks.count + 8 * wordCount }

    mutating func insert(_ sequence: Sequence) {
        let value = sequence.rawValue
        let bit = UInt64(1) << (value & 63)
        let old = blocks[value >> 12, default: Block()].insert(bit, inWord: (value >> 6) & 63)
        if old.present == 0 { keys.insert(value >> 12) }
        if old.word == 0 { wordCount += 1 }
        if old.word & bit == 0 { count += 1 }
    }

    mutating func popWord() -> (word: UInt64, bits: UInt64)? { pop { $0 } }

    mutating func popFirst() -> Sequence? {
        guard let (word, bits) = pop({ 1 << $0.trailingZeroBitCount }) else { return nil }
        return Sequence(word << 6 | UInt64(bits.trailingZeroBitCount))
    }

    /// Takes the members of the first word that `choose` selects from its bits.
    private mutating func pop(_ choose: (UInt64) -> UInt64) -> (word: UInt64, bits: UInt64)? {
        guard let key = keys.first, var block = blocks.removeValue(forKey: key) else { return nil }
        let word = key << 6 | UInt64(block.present.trailingZeroBitCount)
        let all = block.words.removeLast()
        let bits = choose(all)
        count -= bits.nonzeroBitCount
        if bits == all {
            block.present &= block.present - 1
            wordCount -= 1
        } else {
            block.words.append(all ^ bits)
        }
        if block.present == 0 { keys.popFirst() } else { blocks[key] = block }
        return (word, bits)
    }
}
