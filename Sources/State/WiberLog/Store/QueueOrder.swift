import WiberBase

/// Lets entries without messages overtake the messages that wait for disk space.
///
/// Elections, purges and the deletion of a topic need such entries, and only they can free space.
enum QueueOrder {
    /// The most entries that overtake in one batch.
    private static let countMax = 1_024

    /// Moves the entries that no message of their own group precedes to the front of the queue.
    ///
    /// - Parameters:
    ///   - queue: The entries that wait for the log. Each group's entries keep their order.
    ///   - hardStates: For each group with a changed hard state, the number of entries that had
    ///     been queued before the change. The group's entries stay on their side of it.
    ///   - taken: The number of entries that have ever left the queue.
    /// - Returns: The number and size of the entries that were moved.
    static func advanceControlEntries(
        in queue: inout RingBuffer<LogWriter.Pending>,
        hardStates: inout [LogSlot: UInt64],
        taken: UInt64
    ) -> (count: Int, bytes: Int) {
        var blocked: Set<LogSlot> = []
        var overtaking: [Int] = []
        for index in 0..<queue.count where overtaking.count < countMax {
            let entry = queue[index]
            if entry.chunk.header.rowCount > 0 { blocked.insert(entry.slot) }
            if !blocked.contains(entry.slot) { overtaking.append(index) }
        }
        let bytes = overtaking.reduce(0) { $0 + queue[$1].chunk.bytes.count }
        guard let last = overtaking.last, last >= overtaking.count else {
            return (overtaking.count, bytes)
        }
        let moved = Set(overtaking)
        let order = overtaking + (0..<queue.count).filter { !moved.contains($0) }
        var reordered = RingBuffer<LogWriter.Pending>()
        var positions = hardStates.mapValues { min($0, taken) }
        for index in order {
            let entry = queue[index]
            reordered.append(entry)
            if let position = hardStates[entry.slot], taken + UInt64(index) < position {
                positions[entry.slot] = taken + UInt64(reordered.count)
            }
        }
        queue = reordered
        hardStates = positions
        return (overtaking.count, bytes)
    }
}
