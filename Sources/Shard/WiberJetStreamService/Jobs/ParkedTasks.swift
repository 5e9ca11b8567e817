import WiberBase
import WiberShardContext

/// The requests that wait for the end of a job or a workflow, on its queue's leader
/// (docs/design/jobs.md#results).
struct ParkedTasks {
    typealias Entry = (task: QueueTask, isDue: () -> Bool, step: QueueTask.Step)

    private struct List {
        var entries: [Entry] = []
        /// The position of the next entry to check.
        var cursor = 0

        mutating func takeDue(checking most: Int) -> [Entry] {
            var due: [Entry] = []
            let count = min(most, entries.count)
            entries.first?.task.shard.work.charge(steps: count)
            for _ in 0..<count {
                if cursor >= entries.count { cursor = 0 }
                let (task, isDue, _) = entries[cursor]
                if task.isActive, task.isWaiting, !isDue() {
                    cursor += 1
                } else {
                    entries.swapAt(cursor, entries.count - 1)
                    due.append(entries.removeLast())
                }
            }
            return due
        }
    }

    /// The number of a queue's requests that one turn checks; a sweep checks all.
    private static let turnChecksMax = 256

    private var lists: [GroupSlot: List] = [:]

    var isEmpty: Bool { lists.isEmpty }

    mutating func add(
        _ task: QueueTask,
        until isDue: @escaping () -> Bool,
        _ step: @escaping QueueTask.Step
    ) {
        lists[task.slot, default: List()].entries.append((task, isDue, step))
    }

    /// Checks the next requests of a queue that has changed, and returns those that must continue.
    mutating func takeSomeDue(of slot: GroupSlot) -> [Entry] {
        takeDue(of: slot, checking: Self.turnChecksMax)
    }

    /// Checks all requests, and returns those that must continue or have failed.
    mutating func takeAllDue() -> [Entry] {
        lists.keys.sorted().flatMap { slot in
            lists[slot]?.cursor = 0
            return takeDue(of: slot, checking: .max)
        }
    }

    private mutating func takeDue(of slot: GroupSlot, checking most: Int) -> [Entry] {
        let due = lists[slot]?.takeDue(checking: most) ?? []
        if !due.isEmpty, lists[slot]?.entries.isEmpty == true { lists[slot] = nil }
        return due
    }
}
