/// Values by sequence, in sorted pages.
///
/// Messages are mostly added and removed in the order of their sequences, so the pages in use stay
/// in the processor's cache. A dictionary of a million would miss it each time, and pause to grow.
@usableFromInline
package struct SequenceMap<Value> {
    @usableFromInline
    struct Page {
        /// The sequences in ascending order, including some whose values are removed.
        @usableFromInline var sequences: [UInt64] = []
        @usableFromInline var values: [Value?] = []
        @usableFromInline var count: Int = 0

        @inlinable init() {}
    }

    @usableFromInline static var pageMax: Int { 256 }

    @usableFromInline var pages: [Page] = []
    /// For each page, a sequence that none of its own is below, and that all earlier ones are.
    @usableFromInline var starts: [UInt64] = []
    @usableFromInline var total: Int = 0

    /// Creates an empty map.
    @inlinable package init() {}

    /// The number of values.
    @inlinable package var count: Int { total }

    /// The value of a sequence, if it has one.
    @inlinable
    package subscript(sequence: Sequence) -> Value? {
        position(of: sequence.rawValue).flatMap { pages[$0.page].values[$0.index] }
    }

    /// Adds or replaces a value, which is fastest for a sequence above all others.
    @inlinable
    package mutating func insert(_ value: Value, for sequence: Sequence) {
        let key: UInt64 = sequence.rawValue
        var page: Int = max(0, starts.partitionPoint { $0 <= key } - 1)
        if pages.isEmpty {
            pages.append(Page())
            starts.append(key)
        }
        starts[page] = min(starts[page], key)
        var index: Int = pages[page].sequences.partitionPoint { $0 < key }
        if index < pages[page].sequences.count, pages[page].sequences[index] == key {
            if pages[page].values[index] == nil { didAdd(to: page) }
            pages[page].values[index] = value
            return
        }
        if pages[page].sequences.count >= Self.pageMax, index > 0 {
            split(page, at: index, start: key)
            (page, index) = (page + 1, 0)
        }
        pages[page].sequences.insert(key, at: index)
        pages[page].values.insert(value, at: index)
        didAdd(to: page)
    }

    /// Removes and returns the value of a sequence.
    @inlinable
    package mutating func remove(_ sequence: Sequence) -> Value? {
        guard let (page, index) = position(of: sequence.rawValue),
            let value = pages[page].values[index].take()
        else { return nil }
        total -= 1
        pages[page].count -= 1
        if pages[page].count == 0 {
            pages.remove(at: page)
            starts.remove(at: page)
        } else if 4 * pages[page].count < pages[page].sequences.count {
            compact(page)
        }
        return value
    }

    @inlinable
    func position(of key: UInt64) -> (page: Int, index: Int)? {
        let page: Int = starts.partitionPoint { $0 <= key } - 1
        guard page >= 0 else { return nil }
        let index: Int = pages[page].sequences.partitionPoint { $0 < key }
        let isListed: Bool =
            index < pages[page].sequences.count && pages[page].sequences[index] == key
        return isListed ? (page, index) : nil
    }

    @inlinable
    mutating func didAdd(to page: Int) {
        pages[page].count += 1
        total += 1
    }

    /// Moves the sequences of a page from a position on into a new page, which may thus be empty.
    @inlinable
    mutating func split(_ page: Int, at index: Int, start: UInt64) {
        var rest = Page()
        rest.sequences = Array(pages[page].sequences[index...])
        rest.values = Array(pages[page].values[index...])
        rest.count = rest.values.count { $0 != nil }
        pages[page].sequences.removeSubrange(index...)
        pages[page].values.removeSubrange(index...)
        pages[page].count -= rest.count
        pages.insert(rest, at: page + 1)
        starts.insert(start, at: page + 1)
    }

    @inlinable
    mutating func compact(_ page: Int) {
        var kept = Page()
        for (key, value) in zip(pages[page].sequences, pages[page].values) where value != nil {
            kept.sequences.append(key)
            kept.values.append(value)
        }
        kept.count = kept.values.count
        pages[page] = kept
    }
}
