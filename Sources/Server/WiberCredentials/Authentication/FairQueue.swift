import WiberBase

/// A bounded queue that serves its sources in rotation, so that a flood delays mostly its source.
///
/// Each operation takes amortized constant time.
struct FairQueue<Element> {
    private let capacity: Int
    /// The elements of each source that has any, oldest first.
    private var lines: [String: RingBuffer<Element>] = [:]
    /// Each key of `lines` once, in the order of their turns.
    private var rotation = RingBuffer<String>()
    /// The keys of `lines`, by their number of elements.
    private var sourcesOfLength: [Int: Set<String>] = [:]
    /// The highest key of `sourcesOfLength`, or 0 if the queue is empty.
    private var longest = 0
    private var count = 0

    init(capacity: Int) { self.capacity = capacity }

    /// Adds an element, and returns the oldest one of the busiest source if the queue overflows.
    mutating func append(_ element: Element, from source: String) -> Element? {
        let length = lines[source]?.count ?? 0
        if length == 0 { rotation.append(source) }
        lines[source, default: RingBuffer<Element>()].append(element)
        noteChange(of: source, from: length, to: length + 1)
        return count > capacity ? evict() : nil
    }

    /// Removes the oldest element of the source whose turn it is.
    mutating func popFirst() -> Element? {
        guard let source = rotation.popFirst() else { return nil }
        let element = removeFirst(of: source)
        if lines[source] != nil { rotation.append(source) }
        return element
    }

    /// Removes the oldest element of the busiest source.
    mutating func evict() -> Element? {
        // Only the source whose turn it is can leave the rotation without a search.
        guard longest > 1, let source = sourcesOfLength[longest]?.first else { return popFirst() }
        return removeFirst(of: source)
    }

    private mutating func removeFirst(of source: String) -> Element? {
        guard let length = lines[source]?.count else { return nil }
        let element = lines[source]?.popFirst()
        if length == 1 { lines[source] = nil }
        noteChange(of: source, from: length, to: length - 1)
        return element
    }

    /// Records that a source has one element more, or one less.
    private mutating func noteChange(of source: String, from old: Int, to new: Int) {
        count += new - old
        sourcesOfLength[old]?.remove(source)
        if sourcesOfLength[old]?.isEmpty == true { sourcesOfLength[old] = nil }
        if new > 0 { sourcesOfLength[new, default: []].insert(source) }
        if new > longest || sourcesOfLength[longest] == nil { longest = new }
    }
}
