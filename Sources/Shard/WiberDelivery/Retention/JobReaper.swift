import WiberBase
import WiberBroker
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Replaces the jobs that a queue's consumer has finished with remnants or results
/// (docs/design/jobs.md#outcomes).
///
/// The consumer knows only sequences, so each job is read again for its identity.
final class JobReaper {
    private struct Entry: Comparable {
        let sequence: Sequence
        let outcome: JobOutcome
        let attempts: UInt32
        let runTime: UInt64

        static func < (left: Self, right: Self) -> Bool { left.sequence < right.sequence }
    }

    private static let retryPause = Instant.Span.milliseconds(20)

    private let context: DeliveryContext
    private let groups: GroupTable
    private let slot: GroupSlot
    private let reader: JobReader
    let notes: JobNotes
    private var unread = Heap<Entry>()
    private var unlogged: [EndedJob] = []

    /// Returns `nil` unless the topic is a job queue.
    init?(_ context: DeliveryContext, _ slot: GroupSlot) {
        let groups = context.lower.replicas.groups
        guard let reader = JobReader(groups[slot].configuration) else { return nil }
        self.context = context
        self.groups = groups
        self.slot = slot
        self.reader = reader
        notes = JobNotes(context, groups[slot].account)
    }

    var isIdle: Bool { unread.isEmpty && unlogged.isEmpty }

    func add(_ job: FinishedMessage, as outcome: JobOutcome) {
        unread.insert(
            Entry(
                sequence: job.sequence,
                outcome: outcome,
                attempts: job.attempts,
                runTime: job.runTime
            )
        )
    }

    /// Logs the ends of all jobs, or returns `false` and wakes `owner` later.
    func removeAll(for owner: Routine) -> Bool {
        while !isIdle {
            guard read(for: owner) else { return false }
            let jobs = unlogged
            unlogged = []
            let count = context.lower.broker.jobs.store.remove(jobs, slot)
            for job in jobs[..<count] { notes.forgetResult(of: job.sequence) }
            guard count < jobs.count else { continue }
            unlogged += jobs[count...]
            context.scheduler.wake(owner, by: context.shard.now + Self.retryPause)
            return false
        }
        return true
    }

    /// Reads the jobs for one entry, or returns `false` if that must wait for the disk.
    private func read(for owner: Routine) -> Bool {
        let rule: EndedJob.Rule = context.lower.broker.jobs.outcomes.rule(for: reader, slot)
        unlogged.reserveCapacity(min(unlogged.count + unread.count, EndedJob.countMax))
        var cursor: MessageCursor?
        while unlogged.count < EndedJob.countMax, let entry = unread.first {
            if groups.withTopic(slot, { $0.isLive(entry.sequence) }) {
                if cursor?.contains(entry.sequence) != true {
                    cursor = context.cache.cursor(
                        at: entry.sequence,
                        slot,
                        readsAhead: false,
                        for: owner
                    )
                    guard cursor != nil else { return false }
                }
                cursor?.move(to: entry.sequence)
                guard cursor?.withMessage(of: slot, in: groups, { note($0, entry, rule) }) == true
                else {
                    context.cache.retryLater(owner)
                    return false
                }
            } else {
                notes.forgetResult(of: entry.sequence)
            }
            unread.popFirst()
        }
        return true
    }

    private func note(_ message: Message, _ entry: Entry, _ rule: EndedJob.Rule) {
        let outcome = entry.outcome
        guard var ended = EndedJob(message, outcome: outcome, rule) else {
            // An imported message has not passed the checks of a publish.
            notes.forgetResult(of: message.sequence)
            let length = UInt32(clamping: message.length)
            return context.lower.broker.purger.remove(message.sequence, length: length, slot)
        }
        ended.summary.attempts = UInt64(entry.attempts)
        ended.runTime = entry.runTime
        if outcome == .done, let result = notes.result(of: message.sequence) {
            ended.add(result: result.value, releases: result.releases, of: message, reader)
        }
        unlogged.append(ended)
    }
}
