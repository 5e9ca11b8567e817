public import WiberBase

/// A word is a group of 64 sequences, so that a set of its members fits into one integer.
extension Sequence {
    /// Creates the first sequence of a word.
    public init(word: UInt64) { self.init(word << 6) }

    /// The number of the word that contains the sequence.
    public var word: UInt64 { rawValue >> 6 }
    /// The bit that stands for the sequence in its word.
    public var bit: UInt64 { 1 << (rawValue & 63) }

    /// Returns the bits of a word that stand for this sequence and later ones.
    public func bitsOnward(inWord word: UInt64) -> UInt64 {
        word == self.word ? .max << (rawValue & 63) : word > self.word ? .max : 0
    }
}
