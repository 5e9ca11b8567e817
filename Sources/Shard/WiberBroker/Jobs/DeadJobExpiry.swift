import WiberBase
import WiberReplica
import WiberShardContext
import WiberTopic

/// Deletes the dead jobs that are older than their queue's `dead_max_age`, as its leader.
///
/// Dead jobs are stored in the order of their deaths, so only the oldest one needs to be watched.
final class DeadJobExpiry: TopicComponent {
    /// The number of jobs that one sweep deletes.
    private static let batchMax = 1_024

    private let shard: ShardContext
    private let groups: GroupTable
    private let topics: TopicWriter
    private let clocks: TopicClocks
    private let consumerLog: ConsumerLog
    private let recent: RecentMessages
    private let retention: Retention
    /// The oldest dead job of each queue, and the time of its death.
    private var oldest: [GroupSlot: (sequence: Sequence, time: Timestamp)] = [:]

    init(
        _ lower: BrokerDependencies,
        _ consumerLog: ConsumerLog,
        _ recent: RecentMessages,
        _ retention: Retention
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        topics = lower.topics
        clocks = lower.replicas.clocks
        self.consumerLog = consumerLog
        self.recent = recent
        self.retention = retention
    }

    func sweep(_ slot: GroupSlot) {
        guard groups[slot].isLeader, groups.withTopic(slot, { $0.forms.dead.count }) > 0,
            let age = groups[slot].configuration.stream.queue?.deadMaxAge, age > 0,
            !groups[slot].configuration.isInert, !groups[slot].configuration.isRestoring
        else { return reset(slot) }
        guard consumerLog.mayAppend(slot), !groups.withTopic(slot, { $0.limitsWait }) else {
            return groups.requestSweep(of: slot)
        }
        let end = Sequence(groups[slot].configuration.keepFrom ?? .max)
        guard let first = dead(1, before: end, slot).first else { return }
        if let known = oldest[slot], known.sequence == first, waits(known.time, for: age, slot) {
            return
        }
        expire(dead(Self.batchMax, before: end, slot)[...], olderThan: age, slot)
        retention.logRemovals(slot)
    }

    private func dead(_ limit: Int, before end: Sequence, _ slot: GroupSlot) -> [Sequence] {
        groups.withTopic(slot) { $0.forms.dead.first(limit, in: .zero..<end) }
    }

    private func expire(_ jobs: ArraySlice<Sequence>, olderThan age: UInt64, _ slot: GroupSlot) {
        var rest = jobs
        var hasExpired = false
        while let sequence = rest.popFirst() {
            guard groups.withTopic(slot, { $0.isLive(sequence) }) else { continue }
            guard let job = recent.message(sequence, slot) else {
                if hasExpired { recent.prefetch(rest, slot) }
                break
            }
            shard.work.charge(bytes: 512 + job.body.length)
            recent.forget(sequence, slot)
            guard !waits(job.time, for: age, slot) else {
                oldest[slot] = (sequence, job.time)
                return
            }
            topics[slot].removeAtOnce(sequence, length: UInt32(clamping: job.body.length))
            hasExpired = true
        }
        groups.markActive(slot)
    }

    /// Returns whether a job that died at `time` is too young, and then asks for a later sweep.
    private func waits(_ time: Timestamp, for age: UInt64, _ slot: GroupSlot) -> Bool {
        let now = clocks.agingTime(of: time, slot)
        let elapsed = now.rawValue - min(now, time).rawValue
        guard elapsed < age else { return false }
        groups.requestSweep(of: slot, after: Instant.Span(nanoseconds: age - elapsed))
        return true
    }

    func stopLeading(_ slot: GroupSlot) { reset(slot) }

    func reset(_ slot: GroupSlot) { if !oldest.isEmpty { oldest[slot] = nil } }
}
