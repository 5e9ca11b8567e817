import WiberBase

/// The messages of each key that are due again, in the order in which they became due.
///
/// A key has a list for each level of priority, or one list for all levels.
struct RetryLists {
    /// The number of lists for each key.
    let levelCount: Int
    private var lists: [ListPool<Sequence>.List] = []
    private var pool = ListPool<Sequence>()

    init(levelCount: Int) { self.levelCount = levelCount }

    /// The number of messages of all keys.
    var count: Int { pool.usedCount }

    var memoryBytes: Int {
        CapacityEstimate().slots(for: lists.count) * MemoryLayout<ListPool<Sequence>.List>.stride
            + pool.memoryBytes
    }

    /// Adds the lists for the next slot.
    mutating func addSlot() { lists += repeatElement(.init(), count: levelCount) }

    func hasAny(of slot: Int) -> Bool { levels(of: slot) != 0 }

    /// Returns the lists of a key that have messages, as one bit each.
    func levels(of slot: Int) -> UInt8 {
        guard count > 0 else { return 0 }
        var levels: UInt8 = 0
        for level in 0..<levelCount where !lists[index(slot, level)].isEmpty {
            levels |= 1 << level
        }
        return levels
    }

    func count(of slot: Int) -> Int {
        (0..<levelCount).reduce(0) { $0 + Int(lists[index(slot, $1)].count) }
    }

    func first(of slot: Int, level: Int) -> Sequence? { pool.first(of: lists[index(slot, level)]) }

    mutating func append(_ sequence: Sequence, to slot: Int, level: Int) {
        let list = index(slot, level)
        pool.append(sequence, to: &lists[list])
    }

    /// Removes and returns the first message of a list, if it has one.
    @discardableResult
    mutating func popFirst(of slot: Int, level: Int) -> Sequence? {
        guard let first = first(of: slot, level: level) else { return nil }
        let list = index(slot, level)
        pool.removeFirst(of: &lists[list])
        return first
    }

    mutating func removeAll(of slot: Int) {
        for level in 0..<levelCount {
            while popFirst(of: slot, level: level) != nil {}
        }
    }

    func checkConsistency() {
        checkCount("due messages", kept: count, found: lists.reduce(0) { $0 + Int($1.count) })
    }

    private func index(_ slot: Int, _ level: Int) -> Int {
        levelCount == 1 ? slot : slot * levelCount + level
    }
}
