/// A position in one kind of table, which cannot be mistaken for a position in another kind.
public protocol TypedIndex: Hashable, Strideable, Sendable, CustomStringConvertible
where Stride == Int {
    /// The position, starting at 0.
    var offset: Int { get }
    /// Creates the index of a position.
    init(offset: Int)
}

extension TypedIndex {
    /// The offset in decimal.
    public var description: String { String(offset) }

    /// Returns the number of positions from this index to `other`.
    @inlinable public func distance(to other: Self) -> Int { other.offset - offset }

    /// Returns the index that is `count` positions further.
    @inlinable public func advanced(by count: Int) -> Self { Self(offset: offset + count) }

    /// Whether two indices have the same offset.
    @inlinable public static func == (one: Self, other: Self) -> Bool { one.offset == other.offset }

    /// Whether `one` comes before `other`.
    @inlinable public static func < (one: Self, other: Self) -> Bool { one.offset < other.offset }

    // swift-format-ignore: NoLeadingUnderscores
    /// Hashes the value as an `AssignedNumber`.
    @inlinable public func _rawHashValue(seed: Int) -> Int {
        AssignedNumber.hash(UInt64(truncatingIfNeeded: offset), seed: seed)
    }
}

/// An array that accepts only one type of index.
public struct TypedArray<Index: TypedIndex, Element>: RandomAccessCollection, MutableCollection {
    @usableFromInline var elements: ContiguousArray<Element> = []

    /// Creates an empty array.
    @inlinable public init() {}

    /// The index with offset 0.
    @inlinable public var startIndex: Index { Index(offset: 0) }
    /// The index that the next appended element gets.
    @inlinable public var endIndex: Index { Index(offset: elements.count) }

    /// Accesses an element in place.
    @inlinable public subscript(index: Index) -> Element {
        get { elements[index.offset] }
        _modify { yield &elements[index.offset] }
    }

    /// Adds an element at ``endIndex``.
    @inlinable public mutating func append(_ element: Element) { elements.append(element) }

    /// Replaces the element at `index`, or appends it if `index` is ``endIndex``.
    @inlinable public mutating func store(_ element: Element, at index: Index) {
        if index == endIndex { append(element) } else { self[index] = element }
    }

    /// Removes the last element, which must exist.
    @inlinable public mutating func removeLast() { elements.removeLast() }
}
