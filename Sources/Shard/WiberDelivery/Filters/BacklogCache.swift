import WiberBase

/// Keeps the bitmaps of all filtered consumers within a part of `consumer_memory`
/// (docs/design/consumers.md#shrinking-backlogs).
///
/// Sizes are in words, which are the groups of 64 sequences that have a match.
final class BacklogCache: Routine {
    private let scheduler: Scheduler
    private let limit: Int

    /// The memory for one word, including the unused capacity of its array, in bytes.
    private static let wordBytes = 32

    /// The consumers that have spare words, by their number.
    private var members: [UInt64: ConsumerRunner] = [:]
    private var words = 0
    /// The number of words that all consumers together may have.
    private var allowance: Int
    /// The consumers that the present round has yet to shrink, by their number.
    private var queue: [UInt64] = []
    /// The number of times that a bitmap has shrunk.
    private(set) var shrinkCount: UInt64 = 0

    init(limit: Int, _ scheduler: Scheduler) {
        self.scheduler = scheduler
        self.limit = limit
        allowance = limit / 2 / Self.wordBytes
    }

    /// The number of words that one review should cover.
    ///
    /// A search for a wildcard reads whole index files, so a few large refills cost the least.
    var reviewWords: Int { min(max(share, (allowance - words) / 4), allowance / 16) }

    /// The size to which bitmaps shrink, which frees at least half of the allowance.
    private var share: Int { allowance / 2 / max(1, members.count) }

    /// Records a change of a consumer's spare words.
    func update(_ consumer: ConsumerRunner, from old: Int, to new: Int) {
        words += new - old
        if (old == 0) != (new == 0) { members[consumer.number] = new == 0 ? nil : consumer }
    }

    /// Starts to shrink bitmaps if the consumers, which use `used` bytes in all, are short of memory.
    func check(used: Int) {
        let others = max(0, used - words * Self.wordBytes)
        // Without a minimum, other uses of the memory could force a search for every few messages.
        allowance = max(limit / 16, limit / 2 - others) / Self.wordBytes
        if words > allowance { scheduler.wake(self) }
    }

    override func run() {
        if queue.isEmpty, words > allowance {
            queue = members.keys.sorted()
            scheduler.charge(steps: queue.count)
        }
        let share = share
        while let number = queue.popLast() {
            guard let consumer = members[number] else { continue }
            if consumer.shrinkBacklog(toWords: share) { shrinkCount += 1 }
            guard scheduler.hasBudget else { return scheduler.yield(self) }
        }
    }

    /// Checks the members and their words against the running consumers.
    func checkConsistency(with running: [ConsumerRunner]) {
        let spare = running.filter { $0.charged.spareWords != 0 }
        checkCount("backlogs", kept: Set(members.keys), found: Set(spare.map(\.number)))
        let found = spare.reduce(0) { $0 + $1.charged.spareWords }
        checkCount("spare words of backlogs", kept: words, found: found)
    }
}
