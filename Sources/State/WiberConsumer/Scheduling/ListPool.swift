/// Many first-in, first-out lists in one array, so that a short list needs no allocation.
struct ListPool<Element> {
    /// A list, whose elements are in the pool that has changed it.
    struct List {
        fileprivate var head: Int32 = -1
        fileprivate var tail: Int32 = -1
        fileprivate(set) var count: Int32 = 0

        var isEmpty: Bool { count == 0 }
    }

    private var elements: [Element] = []
    /// The next node of each node's list, or of the free list; -1 at the end.
    private var links: [Int32] = []
    private var firstFree: Int32 = -1
    /// The number of elements in all lists.
    private(set) var usedCount = 0

    var memoryBytes: Int {
        CapacityEstimate().slots(for: elements.count) * (MemoryLayout<Element>.stride + 4)
    }

    func first(of list: List) -> Element? { list.isEmpty ? nil : elements[Int(list.head)] }

    mutating func append(_ element: Element, to list: inout List) {
        let node = makeNode(element, next: -1)
        if list.isEmpty { list.head = node } else { links[Int(list.tail)] = node }
        (list.tail, list.count) = (node, list.count + 1)
    }

    /// Adds an element before the first one that satisfies `isLater`, or else at the end.
    mutating func insert(_ element: Element, into list: inout List, isLater: (Element) -> Bool) {
        var previous: Int32 = -1
        var next = list.isEmpty ? -1 : list.head
        while next >= 0, !isLater(elements[Int(next)]) {
            previous = next
            next = links[Int(next)]
        }
        guard next >= 0 else { return append(element, to: &list) }
        let node = makeNode(element, next: next)
        if previous < 0 { list.head = node } else { links[Int(previous)] = node }
        list.count += 1
    }

    private mutating func makeNode(_ element: Element, next: Int32) -> Int32 {
        usedCount += 1
        guard firstFree >= 0 else {
            elements.append(element)
            links.append(next)
            return Int32(elements.count - 1)
        }
        let node = Int(firstFree)
        (firstFree, elements[node], links[node]) = (links[node], element, next)
        return Int32(node)
    }

    /// - Precondition: The list is not empty.
    mutating func removeFirst(of list: inout List) {
        let node = list.head
        (list.head, list.count, usedCount) = (links[Int(node)], list.count - 1, usedCount - 1)
        (links[Int(node)], firstFree) = (firstFree, node)
        if usedCount == 0, elements.count > 4_096 { self = ListPool() }
    }
}
