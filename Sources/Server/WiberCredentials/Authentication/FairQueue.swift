/// A bounded queue that serves its sources in rotation, so that a flood delays mostly its source.
struct FairQueue<Element> {
    private let capacity: Int
    private var lines: [(source: String, elements: [Element])] = []
    private var count = 0

    init(capacity: Int) { self.capacity = capacity }

    /// Adds an element, and returns the oldest one of the busiest source if the queue overflows.
    mutating func append(_ element: Element, from source: String) -> Element? {
        if let index = lines.firstIndex(where: { $0.source == source }) {
            lines[index].elements.append(element)
        } else {
            lines.append((source, [element]))
        }
        count += 1
        guard count > capacity else { return nil }
        return lines.indices.max { lines[$0].elements.count < lines[$1].elements.count }
            .map { removeFirst(of: $0) }
    }

    /// Removes the oldest element of the source whose turn it is.
    mutating func popFirst() -> Element? {
        guard !lines.isEmpty else { return nil }
        lines.append(lines.removeFirst())
        return removeFirst(of: lines.count - 1)
    }

    private mutating func removeFirst(of index: Int) -> Element {
        count -= 1
        let element = lines[index].elements.removeFirst()
        if lines[index].elements.isEmpty { lines.remove(at: index) }
        return element
    }
}
