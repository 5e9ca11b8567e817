import WiberBase
import WiberBroker
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Finds the time of each consumer's oldest unfinished message, when Prometheus asks
/// (docs/design/monitoring.md#queue-health).
///
/// A scrape never waits for the disk. It gets the last known time, while the meter reads the new one.
final class LagMeter: Routine {
    private struct Oldest {
        let sequence: Sequence
        /// `nil` if the consumer has finished all messages.
        let time: Timestamp?
    }

    /// The number of times that the meter asks for a message, before it turns to the next consumer.
    private static let triesMax = 3

    private let context: DeliveryContext
    /// The results by the consumers' numbers.
    private var results: [UInt64: Oldest] = [:]
    /// The consumers whose message must be read from disk, from the last to the first.
    private var unread: [ConsumerRunner] = []
    private var tries = 0

    init(_ context: DeliveryContext) {
        self.context = context
        super.init()
    }

    /// Measures these consumers, and forgets all others.
    func measure(_ consumers: [ConsumerRunner]) {
        let old = exchange(&results, with: [:])
        for consumer in consumers { results[consumer.number] = old[consumer.number] }
        let missing = consumers.filter { !update($0) }
        guard unread.isEmpty, !missing.isEmpty else { return }
        unread = missing.reversed()
        context.scheduler.wake(self)
    }

    /// Returns the age of a consumer's oldest unfinished message in seconds, if it is known.
    func lag(of consumer: ConsumerRunner) -> UInt64? {
        guard let oldest = results[consumer.number] else { return nil }
        let now = context.shard.clock.estimate
        return (now.rawValue - min(now, oldest.time ?? now).rawValue) / 1_000_000_000
    }

    override func run() {
        while let consumer = unread.last {
            tries += 1
            guard consumer.isCancelled || update(consumer) || tries >= Self.triesMax else { return }
            unread.removeLast()
            tries = 0
            guard context.scheduler.hasBudget else { return context.scheduler.yield(self) }
        }
    }

    /// Returns `false` if the message must first be read from disk, which then wakes the meter.
    private func update(_ consumer: ConsumerRunner) -> Bool {
        guard let sequence = consumer.oldestUnfinished() else {
            // A search may still find a match.
            let isDone = consumer.scanPosition == nil
            results[consumer.number] = isDone ? Oldest(sequence: .zero, time: nil) : nil
            return true
        }
        guard results[consumer.number]?.sequence != sequence else { return true }
        if results[consumer.number]?.time == nil { results[consumer.number] = nil }
        let (slot, groups) = (consumer.topic.slot, context.lower.replicas.groups)
        guard var cursor = context.cache.cursor(at: sequence, slot, readsAhead: false, for: self)
        else { return false }
        context.scheduler.charge(bytes: 4_096)
        guard cursor.contains(sequence) else { return true }
        cursor.move(to: sequence)
        _ = cursor.withMessage(of: slot, in: groups) { message in
            results[consumer.number] = Oldest(sequence: sequence, time: message.time)
        }
        return true
    }
}

extension ConsumerRunner {
    /// Returns the first committed message that is undelivered or unacknowledged.
    fileprivate func oldestUnfinished() -> Sequence? {
        forgetMissedDeletions()
        let unread = pendingCount > 0 ? dispatcher.firstFound ?? cursor : nil
        guard let first = progress.firstUnfinished ?? unread, first < host.nextSequence else {
            return nil
        }
        let kept = host.firstKept(from: first)
        return kept < host.nextSequence ? kept : nil
    }
}
