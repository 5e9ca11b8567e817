package import WiberBase

/// New sequences for the messages of a topic, which keep their order.
package struct Renumbering: Sendable {
    /// No new sequence is lower than this one.
    private let start: Sequence
    private var moves: [(old: Sequence, new: Sequence)] = []

    /// Creates an empty table, whose new sequences start at `start`.
    package init(start: Sequence) { self.start = start }

    /// Adds the next message, both of whose sequences must be higher than all earlier ones.
    package mutating func add(_ old: Sequence, as new: Sequence) { moves.append((old, new)) }

    /// Returns the position that has the same messages before it as `old` has had.
    package func position(for old: Sequence) -> Sequence {
        var low = 0
        var high = moves.count
        while low < high {
            let middle = (low + high) / 2
            if moves[middle].old < old { low = middle + 1 } else { high = middle }
        }
        return low == 0 ? min(old, start) : moves[low - 1].new.next
    }

    /// Returns a consumer with the same progress, which has finished the messages that are left out.
    package func apply(to old: StoredConsumer) -> StoredConsumer {
        var new = old
        new.definition.start = position(for: old.definition.start)
        new.definition.firstStart = position(for: old.definition.firstStart)
        new.definition.latestBefore = position(for: old.definition.latestBefore)
        new.progress = progress(for: old.progress)
        return new
    }

    private func progress(for old: ConsumerProgress) -> ConsumerProgress {
        var new = old
        new.marks.cursor = position(for: old.marks.cursor)
        new.marks.scanFrom = .zero
        new.marks.delivered.stream = position(for: old.marks.delivered.stream.next).previous
        new.marks.ackFloor.stream = position(for: old.marks.ackFloor.stream.next).previous
        new.open = OpenMessages()
        new.waiting = SequenceBitmap()
        new.exhausted = SequenceBitmap()
        new.retryTable = RetryTable()
        new.undone = nil
        for move in moves where move.old < old.marks.cursor {
            if old.waiting.contains(move.old) { new.waiting.insert(move.new) }
            if old.exhausted.contains(move.old) { new.exhausted.insert(move.new) }
            guard var run = Self.run(of: move.old, in: old) else { continue }
            run.first = move.new
            run.end = move.new.next
            // In any other order, a message that was never delivered would change to a waiting one.
            new.apply(run, inEventTimeOrder: true)
        }
        return new
    }

    private static func run(of sequence: Sequence, in progress: ConsumerProgress) -> ProgressRun? {
        if let position = progress.open.position(of: sequence) {
            return ProgressRun(progress.open[position], in: progress.open)
        }
        guard let retry = progress.retryTable[sequence] else { return nil }
        return ProgressRun(retry, in: progress.retryTable)
    }
}
