/// A first-in, first-out queue in a circular buffer.
///
/// The capacity doubles when the buffer is full. A buffer with more than 4,096 slots shrinks to a
/// quarter when it is less than an eighth full. The owner must bound the queue's length.
public struct RingBuffer<Element> {
    @usableFromInline var slots: [Element?]
    @usableFromInline var head = 0
    @usableFromInline var length = 0
    /// The number of elements.
    @inlinable public var count: Int { length }

    /// Creates an empty queue.
    @inlinable
    public init() { slots = [] }

    /// Whether the queue has no elements.
    @inlinable
    public var isEmpty: Bool { count == 0 }
    /// The oldest element.
    @inlinable
    public var first: Element? { count == 0 ? nil : slots[head] }
    /// The newest element.
    @inlinable
    public var last: Element? { count == 0 ? nil : slots[position(count - 1)] }

    /// The element at `index`, where 0 is the oldest.
    ///
    /// - Precondition: `index` is in `0 ..< count`.
    @inlinable
    public subscript(index: Int) -> Element {
        get {
            precondition(index >= 0 && index < count, "index \(index) of \(count)")
            guard let element = slots[position(index)] else { fatalError("an empty slot") }
            return element
        }
        _modify {
            precondition(index >= 0 && index < count, "index \(index) of \(count)")
            let slot = position(index)
            // Keep the element uniquely referenced, to avoid a copy.
            guard var element = slots[slot].take() else { fatalError("an empty slot") }
            defer { slots[slot] = element }
            yield &element
        }
    }

    /// Adds an element at the end, in amortized O(1).
    @inlinable
    public mutating func append(_ element: consuming Element) {
        if count == slots.count { grow() }
        slots[position(count)] = consume element
        length += 1
    }

    /// Removes and returns the oldest element.
    @inlinable
    @discardableResult
    public mutating func popFirst() -> Element? {
        guard count > 0 else { return nil }
        defer {
            head = position(1)
            length -= 1
            let isLarge = slots.count > Self.keptCount
            if isLarge, length < slots.count / 8 { resize(to: slots.count / 4) }
        }
        return slots[head].take()
    }

    /// Removes and returns the newest element.
    @inlinable
    @discardableResult
    public mutating func popLast() -> Element? {
        guard count > 0 else { return nil }
        length -= 1
        return slots[position(count)].take()
    }

    /// Removes all elements, and keeps at most 4,096 slots of capacity.
    @inlinable
    public mutating func removeAll() {
        while popFirst() != nil {}
    }

    @inlinable func position(_ index: Int) -> Int { (head + index) & (slots.count - 1) }

    /// The capacity up to which the buffer never shrinks.
    @usableFromInline static var keptCount: Int { 4_096 }

    @inlinable mutating func grow() { resize(to: max(8, slots.count * 2)) }

    @inlinable
    mutating func resize(to size: Int) {
        var resized: [Element?] = []
        resized.reserveCapacity(size)
        for index in 0..<count { resized.append(slots[position(index)].take()) }
        for _ in count..<size { resized.append(nil) }
        slots = resized
        head = 0
    }
}

extension RingBuffer: Sendable where Element: Sendable {}
