/// Estimates the capacity of an array from the most elements that it has held.
///
/// `Array.capacity` depends on the block that `malloc` happened to return. A memory budget that
/// used it would differ between two simulations of the same seed.
struct CapacityEstimate: Sendable {
    private var peakCount = 0

    /// Records the array's count before elements are removed in place.
    mutating func willShrink(from count: Int) { peakCount = max(peakCount, count) }

    /// The number of slots of an array that has `count` elements now, and grows by doubling.
    func slots(for count: Int) -> Int {
        let needed = max(peakCount, count)
        return needed == 0 ? 0 : 1 << (Int.bitWidth - (needed - 1).leadingZeroBitCount)
    }
}
