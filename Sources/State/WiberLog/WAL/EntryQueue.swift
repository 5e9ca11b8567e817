import WiberBase

/// The entries of all groups that wait to be written to the write-ahead log.
struct EntryQueue {
    struct Entry {
        var slot: LogSlot
        var chunk: Chunk
        var tag: Term
    }

    /// The most entries that overtake in one batch.
    private static let overtakingMax = 1_024

    private var entries = RingBuffer<Entry>()
    private(set) var byteCount = 0
    /// The size of all entries that have ever entered the queue, in bytes.
    private(set) var appendedBytes: UInt64 = 0
    /// The number of entries that have ever left the queue.
    private(set) var takenTotal: UInt64 = 0

    var count: Int { entries.count }
    var isEmpty: Bool { entries.isEmpty }
    /// The number of entries that have ever entered the queue.
    var appendedTotal: UInt64 { takenTotal + UInt64(count) }

    mutating func append(_ entry: Entry) {
        byteCount += entry.chunk.bytes.count
        appendedBytes &+= UInt64(entry.chunk.bytes.count)
        entries.append(entry)
    }

    /// Measures the oldest entries that reach `target` bytes, which include at least the first.
    func prefix(reaching target: Int) -> (count: Int, bytes: Int) {
        guard byteCount >= target else { return (count, byteCount) }
        var (taken, bytes) = (0, 0)
        while taken < count, taken == 0 || bytes < target {
            bytes += entries[taken].chunk.bytes.count
            taken += 1
        }
        return (taken, bytes)
    }

    mutating func popFirst() -> Entry? {
        guard let entry = entries.popFirst() else { return nil }
        byteCount -= entry.chunk.bytes.count
        takenTotal += 1
        return entry
    }

    /// Moves the entries that no message of their own group precedes to the front of the queue.
    ///
    /// Elections, purges and the deletion of a topic need such entries, and only they can free
    /// space on a full disk. Each group's entries keep their order.
    ///
    /// - Parameter hardStates: For each group with a changed hard state, ``appendedTotal`` at the
    ///   time of the change. The group's entries stay on their side of it.
    /// - Returns: The number and size of the entries that were moved.
    mutating func advanceControlEntries(
        hardStates: inout [LogSlot: UInt64]
    ) -> (count: Int, bytes: Int) {
        var blocked: Set<LogSlot> = []
        var overtaking: [Int] = []
        for index in 0..<count where overtaking.count < Self.overtakingMax {
            let entry = entries[index]
            if entry.chunk.header.rowCount > 0 { blocked.insert(entry.slot) }
            if !blocked.contains(entry.slot) { overtaking.append(index) }
        }
        let bytes = overtaking.reduce(0) { $0 + entries[$1].chunk.bytes.count }
        guard let last = overtaking.last, last >= overtaking.count else {
            return (overtaking.count, bytes)
        }
        let moved = Set(overtaking)
        let order = overtaking + (0..<count).filter { !moved.contains($0) }
        var reordered = RingBuffer<Entry>()
        var positions = hardStates.mapValues { min($0, takenTotal) }
        for index in order {
            let entry = entries[index]
            reordered.append(entry)
            if let position = hardStates[entry.slot], takenTotal + UInt64(index) < position {
                positions[entry.slot] = takenTotal + UInt64(reordered.count)
            }
        }
        entries = reordered
        hardStates = positions
        return (overtaking.count, bytes)
    }
}
