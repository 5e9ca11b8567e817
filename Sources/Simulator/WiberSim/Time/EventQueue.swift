/// A priority queue of scheduled actions.
///
/// Actions with the same time run in insertion order.
///
/// The actions are stored in a slab, so that the heap moves only small trivial values. A run adds
/// millions of them.
package struct EventQueue<Action> {
    private struct Item {
        let at: UInt64
        let order: UInt64
        let slot: Int

        func isBefore(_ other: Item) -> Bool { (at, order) < (other.at, other.order) }
    }

    private var heap: [Item] = []
    private var actions: [Action?] = []
    private var free: [Int] = []
    private var added: UInt64 = 0

    package init() {}

    /// When the first action is due, in nanoseconds.
    package var nextTime: UInt64? { heap.first?.at }

    package mutating func add(_ action: Action, at time: UInt64) {
        let slot = free.popLast() ?? actions.count
        if slot == actions.count { actions.append(action) } else { actions[slot] = action }
        heap.append(Item(at: time, order: added, slot: slot))
        added += 1
        siftUp()
    }

    package mutating func popFirst() -> (at: UInt64, action: Action)? {
        guard let first = heap.first, let action = actions[first.slot] else { return nil }
        actions[first.slot] = nil
        free.append(first.slot)
        let last = heap.removeLast()
        if !heap.isEmpty {
            heap[0] = last
            siftDown()
        }
        return (first.at, action)
    }

    private mutating func siftUp() {
        heap.withUnsafeMutableBufferPointer { heap in
            var position = heap.count - 1
            let item = heap[position]
            while position > 0, item.isBefore(heap[(position - 1) / 2]) {
                heap[position] = heap[(position - 1) / 2]
                position = (position - 1) / 2
            }
            heap[position] = item
        }
    }

    private mutating func siftDown() {
        heap.withUnsafeMutableBufferPointer { heap in
            var position = 0
            let item = heap[position]
            while 2 * position + 1 < heap.count {
                var least = 2 * position + 1
                if least + 1 < heap.count, heap[least + 1].isBefore(heap[least]) { least += 1 }
                guard heap[least].isBefore(item) else { break }
                heap[position] = heap[least]
                position = least
            }
            heap[position] = item
        }
    }
}
