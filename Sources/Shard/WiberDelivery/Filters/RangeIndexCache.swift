import WiberBase
import WiberSubject

/// Keeps the range indexes of the topics that this node leads, within one limit
/// (docs/design/consumers.md#routines-and-searches).
///
/// When the cache is full, a topic takes memory from the one that has the most.
final class RangeIndexCache {
    private struct Shelf {
        /// Sorted by their ranges, which do not overlap.
        var indexes: [RangeIndex] = []
        var byteCount = 0

        /// The position of the first index that ends after `sequence`.
        func position(of sequence: Sequence) -> Int {
            var (low, high) = (0, indexes.count)
            while low < high {
                let middle = (low + high) / 2
                let isBefore = indexes[middle].range.upperBound <= sequence
                if isBefore { low = middle + 1 } else { high = middle }
            }
            return low
        }
    }

    private let limit: Int
    /// The indexes of each topic, by slot.
    private var shelves: [GroupSlot: Shelf] = [:]
    private(set) var byteCount = 0

    init(limit: Int) { self.limit = limit }

    /// Returns the index that covers a sequence, or else the next one.
    func index(from sequence: Sequence, _ slot: GroupSlot) -> RangeIndex? {
        guard let shelf = shelves[slot] else { return nil }
        let position = shelf.position(of: sequence)
        return position < shelf.indexes.count ? shelf.indexes[position] : nil
    }

    /// Adds an index that overlaps no other, or returns `false` if there is no memory for it.
    func insert(_ index: RangeIndex, _ slot: GroupSlot) -> Bool {
        let wanted = (shelves[slot]?.byteCount ?? 0) + index.byteCount
        while byteCount + index.byteCount > limit {
            let largest = shelves.max {
                ($0.value.byteCount, $0.key) < ($1.value.byteCount, $1.key)
            }
            guard let (other, size) = largest.map({ ($0.key, $0.value.byteCount) }), size > wanted
            else { return false }
            remove(from: other) { $0.indexes.count - 1..<$0.indexes.count }
        }
        var shelf = shelves.removeValue(forKey: slot) ?? Shelf()
        shelf.indexes.insert(index, at: shelf.position(of: index.range.lowerBound))
        shelf.byteCount += index.byteCount
        shelves[slot] = shelf
        byteCount += index.byteCount
        return true
    }

    /// Drops the indexes of a topic that cover no sequence from `first` on.
    func drop(before first: Sequence, _ slot: GroupSlot) {
        remove(from: slot) { 0..<$0.position(of: first) }
    }

    private func remove(from slot: GroupSlot, positions: (Shelf) -> Range<Int>) {
        guard var shelf = shelves.removeValue(forKey: slot) else { return }
        let range = positions(shelf)
        let bytes = shelf.indexes[range].reduce(0) { $0 + $1.byteCount }
        if !range.isEmpty { shelf.indexes.removeSubrange(range) }
        shelf.byteCount -= bytes
        byteCount -= bytes
        if !shelf.indexes.isEmpty { shelves[slot] = shelf }
    }

    // MARK: Invariants

    var checkSize: Int { shelves.values.reduce(0) { $0 + $1.indexes.count } }

    /// Checks the sizes, the limit, and the order on which a lookup depends.
    func checkConsistency() {
        for shelf in shelves.values {
            let bytes = shelf.indexes.reduce(0) { $0 + $1.byteCount }
            checkCount("bytes of a topic's range indexes", kept: shelf.byteCount, found: bytes)
            for (earlier, later) in zip(shelf.indexes, shelf.indexes.dropFirst()) {
                let isBefore = earlier.range.upperBound <= later.range.lowerBound
                invariant(isBefore, "range index \(earlier.range) precedes \(later.range)")
            }
        }
        let bytes = shelves.values.reduce(0) { $0 + $1.byteCount }
        checkCount("bytes of range indexes", kept: byteCount, found: bytes)
        invariant(byteCount <= limit, "range indexes take \(byteCount) of \(limit) bytes")
    }
}
