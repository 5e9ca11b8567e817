import WiberBase

/// A part of a cursor that looks at rows before they may leave the memory.
///
/// A read covers the files that existed at its start. Without this look, each new file would force
/// another read, and a cursor in a busy topic might never move.
protocol RowWatcher: AnyObject {
    /// Takes note of the rows within the view's bounds, and returns the number of steps taken.
    func willStore(_ view: IndexView) -> Int
}

/// The watchers of one topic, which end with their cursors.
final class RowWatchers {
    private struct Entry {
        weak var watcher: (any RowWatcher)?
    }

    private var entries: [Entry] = []
    /// The number of entries after the last pruning.
    private var keptCount = 0

    func add(_ watcher: any RowWatcher) {
        if entries.count >= 2 * keptCount {
            entries.removeAll { $0.watcher == nil }
            keptCount = entries.count
        }
        entries.append(Entry(watcher: watcher))
    }

    /// Shows all watchers the rows that are in memory, just before `storedBefore` becomes `end`.
    func willStore(before end: Sequence, in topic: borrowing TopicState) {
        guard !entries.isEmpty, let view = IndexView(topic, .zero..<end, seesUncommitted: false)
        else { return }
        let steps = entries.reduce(0) { $0 + ($1.watcher?.willStore(view) ?? 0) }
        topic.subjects.count(steps: steps)
    }
}
