/// A binary min-heap.
///
/// Insertion and removal take O(log n).
public struct Heap<Element: Comparable> {
    /// The elements in heap order, which is not sorted order.
    @usableFromInline var storage: [Element] = []

    /// Creates an empty heap.
    @inlinable public init() {}

    /// The number of elements.
    @inlinable public var count: Int { storage.count }
    /// Whether the heap has no elements.
    @inlinable public var isEmpty: Bool { storage.isEmpty }
    /// The smallest element.
    @inlinable public var first: Element? { storage.first }
    /// All elements, in no particular order.
    @inlinable public var unordered: [Element] { storage }

    /// Adds an element.
    @inlinable public mutating func insert(_ element: Element) {
        storage.append(element)
        var index = storage.count - 1
        while index > 0, element < storage[(index - 1) / 2] {
            storage.swapAt(index, (index - 1) / 2)
            index = (index - 1) / 2
        }
    }

    /// Removes and returns the smallest element.
    @discardableResult
    @inlinable public mutating func popFirst() -> Element? {
        guard let first = storage.first, let last = storage.popLast() else { return nil }
        if !storage.isEmpty {
            storage[0] = last
            sink(from: 0)
        }
        return first
    }

    /// Removes the matching elements, in O(n).
    @inlinable public mutating func removeAll(where isRemoved: (Element) -> Bool) {
        storage.removeAll(where: isRemoved)
        for index in (0..<storage.count / 2).reversed() { sink(from: index) }
    }

    /// Moves the hole down to a leaf, then the element back up.
    ///
    /// A sinking element usually belongs near the leaves, so this saves half of the comparisons.
    @inlinable mutating func sink(from start: Int) {
        storage.withUnsafeMutableBufferPointer { elements in
            var index = start
            let element = elements[index]
            while 2 * index + 1 < elements.count {
                let left = 2 * index + 1
                let right = min(left + 1, elements.count - 1)
                let child = left &+ (elements[right] < elements[left] ? 1 : 0)
                elements[index] = elements[child]
                index = child
            }
            while index > start, element < elements[(index - 1) / 2] {
                elements[index] = elements[(index - 1) / 2]
                index = (index - 1) / 2
            }
            elements[index] = element
        }
    }
}

extension Heap: Sendable where Element: Sendable {}
