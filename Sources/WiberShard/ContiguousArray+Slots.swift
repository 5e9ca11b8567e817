extension ContiguousArray {
    /// Replaces the element at `slot`, or appends one if `slot` is the end.
    package mutating func store(_ element: Element, at slot: Int) {
        if slot == count { append(element) } else { self[slot] = element }
    }
}
