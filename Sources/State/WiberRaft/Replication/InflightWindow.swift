import WiberBase

/// A FIFO queue of byte counts by log index, for unacknowledged appends or uncommitted proposals.
///
/// It has its own ring buffer, because every proposal and acknowledgement passes through it.
struct InflightWindow: Sendable {
    private struct Item {
        var last: LogIndex
        var bytes: Int
    }
    private var items: [Item] = []
    private var head = 0
    private(set) var count = 0
    private(set) var bytes = 0

    var isEmpty: Bool { count == 0 }

    private func position(_ offset: Int) -> Int { (head &+ offset) & (items.count &- 1) }

    /// Adds an item whose last entry is `last`.
    mutating func append(through last: LogIndex, bytes size: Int) {
        if count == items.count { grow() }
        items[position(count)] = Item(last: last, bytes: size)
        count += 1
        bytes += size
    }

    /// Removes the items that end at or before `index`.
    mutating func release(through index: LogIndex) {
        while count > 0, items[head].last <= index {
            bytes -= items[head].bytes
            head = position(1)
            count -= 1
        }
    }

    /// Removes the items that end after `index`.
    mutating func drop(after index: LogIndex) {
        while count > 0, items[position(count - 1)].last > index {
            bytes -= items[position(count - 1)].bytes
            count -= 1
        }
    }

    /// Removes all items and keeps the capacity.
    mutating func removeAll() {
        head = 0
        count = 0
        bytes = 0
    }

    /// Encodes the items, oldest first.
    func encode(into encoder: inout StateEncoder) {
        encoder.count(count)
        for offset in 0..<count {
            encoder.number(items[position(offset)].last.rawValue)
            encoder.count(items[position(offset)].bytes)
        }
    }

    private mutating func grow() {
        var larger: [Item] = []
        let capacity = max(4, items.count * 2)
        larger.reserveCapacity(capacity)
        for offset in 0..<count { larger.append(items[position(offset)]) }
        let filler = Item(last: .zero, bytes: 0)
        larger.append(contentsOf: repeatElement(filler, count: capacity - count))
        items = larger
        head = 0
    }
}
