import WiberBase

/// Actions ordered by time.
///
/// Actions with the same time keep their insertion order.
struct EventQueue<Action> {
    private struct Item {
        let at: Instant
        let order: UInt64
        let action: Action

        func isBefore(_ other: Item) -> Bool { (at, order) < (other.at, other.order) }
    }

    private var heap: [Item] = []
    private var added: UInt64 = 0

    /// The time at which the first action is due.
    var nextTime: Instant? { heap.first?.at }

    mutating func add(_ action: Action, at time: Instant) {
        heap.append(Item(at: time, order: added, action: action))
        added += 1
        var index = heap.count - 1
        while index > 0, heap[index].isBefore(heap[(index - 1) / 2]) {
            heap.swapAt(index, (index - 1) / 2)
            index = (index - 1) / 2
        }
    }

    mutating func popFirst() -> (at: Instant, action: Action)? {
        guard let first = heap.first else { return nil }
        let last = heap.removeLast()
        guard !heap.isEmpty else { return (first.at, first.action) }
        heap[0] = last
        var index = 0
        while true {
            var least = index
            for child in [2 * index + 1, 2 * index + 2]
            where child < heap.count && heap[child].isBefore(heap[least]) {
                least = child
            }
            guard least != index else { break }
            heap.swapAt(index, least)
            index = least
        }
        return (first.at, first.action)
    }
}
