extension ContiguousArray {
    /// Replaces the element at `slot`, or appends it if `slot` equals `count`.
    package mutating func store(_ element: Element, at slot: Int) {
        if slot == count { append(element) } else { self[slot] = element }
    }
}
