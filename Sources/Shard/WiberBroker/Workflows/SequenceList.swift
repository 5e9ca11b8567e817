import WiberBase

/// Sequences in ascending order, which stay listed for a while after their messages are removed.
///
/// A removal thereby takes constant time, however long the list is.
struct SequenceList {
    private var sequences: [Sequence] = []
    private var staleCount: Int = 0

    /// Adds a sequence; one that is not the highest must be followed by ``sort()``.
    mutating func append(_ sequence: Sequence) { sequences.append(sequence) }

    mutating func sort() { sequences.sort() }

    /// Notes that one sequence is outdated, and drops all of those once they are the majority.
    mutating func didRemove(keeping isCurrent: (Sequence) -> Bool) {
        staleCount += 1
        guard 2 * staleCount > sequences.count + 8 else { return }
        sequences = sequences.filter(isCurrent)
        staleCount = 0
    }

    /// Returns the sequences from `start` on, of which some may be outdated.
    func suffix(from start: Sequence) -> ArraySlice<Sequence> {
        sequences[sequences.partitionPoint { $0 < start }...]
    }
}
