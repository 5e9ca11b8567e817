import WiberBase

/// An ordered map whose copies share all nodes that a change does not touch.
///
/// It is a B+ tree, so no choice of keys makes it slow. A node is freed when it is empty and is
/// never merged, which keeps the height logarithmic in the number of insertions.
struct NameTree<Value: Equatable & Sendable>: Equatable, Sendable {
    private static var widthMax: Int { 32 }

    /// The keys of a leaf, or else the lower bounds of all children but the first.
    private var keys: [ByteString] = []
    private var values: [Value] = []
    private var children: [NameTree] = []

    init() {}

    var isEmpty: Bool { values.isEmpty && children.isEmpty }

    subscript(key: ByteString) -> Value? {
        let end = position(after: key)
        guard children.isEmpty else { return children[end][key] }
        return end > 0 && keys[end - 1] == key ? values[end - 1] : nil
    }

    /// Adds or replaces the value of a key, or removes it if `value` is `nil`.
    mutating func set(_ value: Value?, for key: ByteString) {
        update(value, for: key)
        if let (bound, right) = splitIfFull() {
            let left = self
            (keys, values, children) = ([bound], [], [left, right])
        }
        while children.count == 1, let only = children.first { self = only }
    }

    /// Visits the entries after `key` in order, until `body` returns `false`.
    ///
    /// - Returns: whether `body` accepted every entry.
    @discardableResult
    func visit(after key: ByteString?, _ body: (ByteString, Value) -> Bool) -> Bool {
        let start = key.map { position(after: $0) } ?? 0
        if children.isEmpty {
            for index in start..<keys.count where !body(keys[index], values[index]) { return false }
            return true
        }
        for index in start..<children.count {
            guard children[index].visit(after: index == start ? key : nil, body) else {
                return false
            }
        }
        return true
    }

    /// Compares the entries, whatever the order in which they were added.
    static func == (left: Self, right: Self) -> Bool {
        left.hasShape(of: right)
            || left.visit(after: nil, { right[$0] == $1 })
                && right.visit(after: nil, { key, _ in left[key] != nil })
    }

    private func hasShape(of other: Self) -> Bool {
        keys == other.keys && values == other.values
            && children.elementsEqual(other.children) { $0.hasShape(of: $1) }
    }

    private mutating func update(_ value: Value?, for key: ByteString) {
        var end = position(after: key)
        if children.isEmpty {
            if end > 0, keys[end - 1] == key {
                end -= 1
                keys.remove(at: end)
                values.remove(at: end)
            }
            guard let value else { return }
            keys.insert(key, at: end)
            return values.insert(value, at: end)
        }
        children[end].update(value, for: key)
        if children[end].isEmpty {
            children.remove(at: end)
            if !keys.isEmpty { keys.remove(at: max(0, end - 1)) }
        } else if let (bound, right) = children[end].splitIfFull() {
            keys.insert(bound, at: end)
            children.insert(right, at: end + 1)
        }
    }

    /// Moves the upper half of a full node to a new one, and returns that with its lower bound.
    private mutating func splitIfFull() -> (ByteString, NameTree)? {
        guard keys.count >= Self.widthMax else { return nil }
        let middle = keys.count / 2
        let bound = keys[middle]
        var right = NameTree()
        if children.isEmpty {
            right.keys = Array(keys[middle...])
            right.values = Array(values[middle...])
            values = Array(values[..<middle])
        } else {
            right.keys = Array(keys[(middle + 1)...])
            right.children = Array(children[(middle + 1)...])
            children = Array(children[...middle])
        }
        keys = Array(keys[..<middle])
        return (bound, right)
    }

    /// The number of this node's keys that are not greater than `key`.
    private func position(after key: ByteString) -> Int {
        var (low, high) = (0, keys.count)
        while low < high {
            let middle = (low + high) / 2
            if key < keys[middle] { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
