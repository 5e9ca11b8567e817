package import WiberBase
import WiberBroker
import WiberConsumer
import WiberReplica
import WiberShardContext
package import WiberTopic

/// The facts that the cancellation of some stored messages needs.
package struct Cancellations {
    /// The ends of the jobs that are not gone.
    package var ends: [Sequence: EndedJob] = [:]
    /// The sizes of the messages that are not jobs, in bytes; only an import stores such messages.
    package var otherLengths: [Sequence: UInt32] = [:]
}

/// Reads many stored jobs for the remnants that their cancellation would leave.
final class CancelReader: Routine {
    typealias Completion = (Cancellations) -> Void

    private let context: DeliveryContext
    private let groups: GroupTable
    private let slot: GroupSlot
    private let rule: EndedJob.Rule
    private let isWanted: () -> Bool
    private let completion: Completion
    private var unread: ArraySlice<Sequence>
    private var found = Cancellations()

    init(
        _ sequences: [Sequence],
        _ reader: JobReader,
        in topic: TopicConsumers,
        while isWanted: @escaping () -> Bool,
        completion: @escaping Completion
    ) {
        context = topic.context
        groups = context.lower.replicas.groups
        slot = topic.slot
        rule = context.lower.broker.jobs.outcomes.rule(for: reader, topic.slot)
        self.isWanted = isWanted
        self.completion = completion
        unread = sequences[...]
        super.init()
        owner = topic.account
    }

    override func run() {
        guard isWanted() else { return context.scheduler.cancel(self) }
        var cursor: MessageCursor?
        while let sequence = unread.first {
            guard context.scheduler.hasBudget else { return context.scheduler.yield(self) }
            guard read(sequence, &cursor) else { return }
            unread.removeFirst()
        }
        context.scheduler.cancel(self)
        completion(found)
    }

    /// Reads one job, or returns `false` and runs again once it is loaded.
    private func read(_ sequence: Sequence, _ cursor: inout MessageCursor?) -> Bool {
        guard groups.withTopic(slot, { $0.isLive(sequence) }) else { return true }
        if cursor?.contains(sequence) != true {
            cursor = context.cache.cursor(at: sequence, slot, readsAhead: isDense, for: self)
            guard cursor != nil else {
                if !isDense { context.cache.prefetch(slot) { Array(unread.prefix($0)) } }
                return false
            }
        }
        cursor?.move(to: sequence)
        let isRead: Bool? = cursor?.withMessage(of: slot, in: groups) { message in
            context.scheduler.charge(bytes: 256 + (message.body.headers?.count ?? 0))
            guard var end = EndedJob(message, outcome: .canceled, rule) else {
                found.otherLengths[sequence] = UInt32(clamping: message.length)
                return
            }
            if message.body.jobForm == .dead {
                end.summary.attempts = DeadReceipt.attempts(in: message.body.headers)
            }
            found.ends[sequence] = end
        }
        if isRead != true { context.cache.retryLater(self) }
        return isRead == true
    }

    /// Whether the remaining jobs are so close together that larger reads pay.
    private var isDense: Bool {
        guard let first = unread.first, let last = unread.last else { return false }
        return unread.count > 8 && last.rawValue - first.rawValue < 16 * UInt64(unread.count)
    }
}

extension TopicConsumers {
    /// Reads the jobs at sorted sequences, and passes on the ends that a cancel would give them.
    ///
    /// `completion` is not called if `isWanted` returns `false` first.
    package func readCancels(
        of sequences: [Sequence],
        _ reader: JobReader,
        while isWanted: @escaping () -> Bool,
        completion: @escaping (Cancellations) -> Void
    ) {
        context.scheduler.wake(
            CancelReader(sequences, reader, in: self, while: isWanted, completion: completion)
        )
    }
}
