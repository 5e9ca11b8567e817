import WiberBase
import WiberLog
import WiberReplica
import WiberShardContext
import WiberTopic

/// Finds the readings that would replace a value that the leader admitted after their receipt.
///
/// A *reading* is a message in a fenced batch that nobody acknowledges. Its event time is the time
/// at which its node received it. The leader remembers when each subject got its last other
/// message, and assumes the worst where it does not know (docs/design/publishing.md#late-readings).
///
/// All times are nanoseconds of the hybrid logical clock.
final class LateReadings {
    /// The number of subjects in each of the two generations, over all topics.
    private static let subjectsMax = 1 << 15
    /// The delay from which a reading must be later than a write by more than ``clockErrorMax``.
    private static let delayMin: UInt64 = 500_000_000
    /// The difference between the cluster times of two nodes that the comparison allows for.
    private static let clockErrorMax: UInt64 = 100_000_000
    /// The age that a reading gets if its time is in the future, and so says nothing.
    private static let unknownAge: UInt64 = 60_000_000_000

    private struct Write {
        let time: UInt64
        /// The ``Fence/resource`` of the sender.
        let writer: UInt64
    }

    private struct Topic {
        /// The latest time at which the topic got a message that this table has not seen.
        var unseenTime: UInt64
        /// The sequence that follows the last message that this table has seen.
        var next: Sequence
    }

    private let shard: ShardContext
    private let groups: GroupTable
    private var topics: [GroupSlot: Topic] = [:]
    private var recent: [UInt64: Write] = [:]
    private var older: [UInt64: Write] = [:]
    /// The time of the last write in each generation, and of the last one that neither has.
    private var newest: (recent: UInt64, older: UInt64, forgotten: UInt64) = (0, 0, 0)

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
    }

    /// Decides on the first messages of a batch, and lets `store` admit them unless they are late.
    ///
    /// `store` gets the number of messages that it may admit, and returns how many it has admitted.
    /// `topicTime` is the timestamp for the topic's next message.
    ///
    /// - Returns: The number of late readings at the start. If there are any, `store` is not called.
    func screen(
        _ run: PublishRun,
        from writer: UInt64,
        at topicTime: Timestamp,
        _ slot: GroupSlot,
        store: (_ countMax: Int) -> Int
    ) -> Int {
        guard groups.withSettings(slot, { $0.retention.maxPerSubject == 1 }) else {
            _ = store(run.count)
            return 0
        }
        let now: UInt64 = shard.clock.stampEvent().rawValue
        if now < newest.recent {  // Cluster time has stepped back.
            (recent, older, newest) = ([:], [:], (now, now, now))
        }
        let unseenTime: UInt64 = min(now, unseenTime(of: slot, now: now, topicTime.rawValue))
        func isLate(_ publish: PublishRun.Publish) -> Bool {
            if Mutant.lateReadingStored.isOn { return false }
            guard let stamp = publish.body.eventTime else { return false }
            let receipt: UInt64 = Self.earliestReceipt(stamp.rawValue, now: now)
            guard receipt < max(unseenTime, newest.recent) else { return false }
            let key: UInt64 = key(of: publish.body, slot)
            guard let write = recent[key] ?? older[key], write.time >= unseenTime else {
                return receipt < max(unseenTime, newest.forgotten)
            }
            // The messages of one sender arrive in their order.
            return write.writer != writer && receipt < write.time
        }
        let freshCount: Int = run.publishes.firstIndex(where: isLate) ?? run.count
        let storedCount: Int = freshCount > 0 ? store(freshCount) : 0
        for publish in run.publishes.prefix(storedCount)
        where publish.body.eventTime == nil || publish.body.payload.isEmpty {
            remember(Write(time: now, writer: writer), for: key(of: publish.body, slot))
        }
        topics[slot] = Topic(unseenTime: unseenTime, next: nextSequence(slot))
        return freshCount > 0 ? 0 : run.publishes.prefix(while: isLate).count
    }

    /// Forgets a topic, to which another leader may add messages.
    func drop(_ slot: GroupSlot) { topics[slot] = nil }

    private static func earliestReceipt(_ stamp: UInt64, now: UInt64) -> UInt64 {
        guard stamp <= now + clockErrorMax else { return now - min(now, unknownAge) }
        return stamp + delayMin < now ? stamp - min(stamp, clockErrorMax) : stamp
    }

    private func nextSequence(_ slot: GroupSlot) -> Sequence {
        groups.withTopic(slot) { $0.admittedNextSequence }
    }

    /// Returns the latest time at which an earlier leader, or a publish without a fence, has written.
    private func unseenTime(of slot: GroupSlot, now: UInt64, _ topicTime: UInt64) -> UInt64 {
        let next: Sequence = nextSequence(slot)
        if let topic = topics[slot], topic.next == next { return topic.unseenTime }
        guard next > Sequence(1) else { return 0 }
        let time: UInt64 =
            if let last = groups[slot].lastMessage, last.sequence.next == next {
                last.time.rawValue
            } else {
                groups.withTopic(slot) { $0.newestTime.rawValue }
            }
        // The timestamps of a topic can be ahead of cluster time.
        let lead: UInt64 = topicTime - min(topicTime, now)
        return time - min(time, lead)
    }

    private func key(of body: MessageBody, _ slot: GroupSlot) -> UInt64 {
        (body.subject.map { shard.digester($0).low } ?? 0) ^ groups[slot].id.rawValue
    }

    private func remember(_ write: Write, for key: UInt64) {
        if recent.count >= Self.subjectsMax {
            (older, recent) = (recent, [:])
            (newest.forgotten, newest.older) = (newest.older, newest.recent)
        }
        recent[key] = write
        newest.recent = write.time
    }
}
