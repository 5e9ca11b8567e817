import WiberBase
import WiberJetStream
import WiberShardContext

/// Lets the concurrent requests for the counts of a whole queue share one count
/// (docs/design/sqs.md#queue-features).
///
/// A request takes only a count that began after its arrival, so its response is current.
final class SharedJobCounts {
    private final class Count {
        /// The tasks with a lower number had arrived when the count began.
        let number: UInt64
        /// `nil` while the count is under way.
        var info: QueueInfo?
        var waiters: [(task: QueueTask, completion: (QueueInfo) -> Void)] = []

        init(number: UInt64) { self.number = number }
    }

    /// The newest count of each queue.
    private var counts: [GroupSlot: Count] = [:]

    /// Calls `completion` with the counts, in a step of a task without a key.
    ///
    /// If a count fails, its waiters fail too. They have the same leader, and their deadlines are near.
    func count(for task: QueueTask, completion: @escaping (QueueInfo) -> Void) {
        if let count = counts[task.slot], task.number < count.number {
            if let info = count.info { return completion(info) }
            return count.waiters.append((task, completion))
        }
        let count = Count(number: task.shard.token())
        counts[task.slot] = count
        let counter = JobCounter(task) { info in
            count.info = info
            for (waiter, completion) in count.waiters { waiter.then { completion(info) } }
            count.waiters = []
            completion(info)
        }
        counter.start()
    }
}
