import WiberBase
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Deletes the dead jobs that are older than their queue's `dead_max_age`, as its leader.
///
/// Dead jobs are stored in the order of their deaths, so only the oldest one needs to be watched. The
/// expired messages of an SQS queue go earlier if space is short (docs/design/jobs.md#a-full-disk).
final class DeadJobExpiry: TopicComponent {
    /// The number of jobs that one sweep deletes.
    private static let batchMax = 1_024

    private let shard: ShardContext
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let consumerLog: ConsumerLog
    private let recent: RecentMessages
    private let discarder: JobDiscarder
    /// The oldest dead job of each queue, and the time of its death.
    private var oldest: [GroupSlot: (sequence: Sequence, time: Timestamp)] = [:]
    /// For each SQS queue, the sequence before which no dead job has expired.
    private var firstUnread: [GroupSlot: Sequence] = [:]

    init(
        _ lower: BrokerDependencies,
        _ consumerLog: ConsumerLog,
        _ recent: RecentMessages,
        _ discarder: JobDiscarder
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        self.consumerLog = consumerLog
        self.recent = recent
        self.discarder = discarder
    }

    func sweep(_ slot: GroupSlot) {
        guard groups[slot].isLeader, groups.withTopic(slot, { $0.forms.dead.count }) > 0,
            let age = groups[slot].configuration.stream.queue?.deadMaxAge,
            age > 0 || discarder.isForSQS(slot),
            !groups[slot].configuration.isInert, !groups[slot].configuration.isRestoring
        else { return reset(slot) }
        guard consumerLog.mayAppend(slot), !groups.withTopic(slot, { $0.limitsWait }) else {
            return groups.requestSweep(of: slot)
        }
        let end = Sequence(groups[slot].configuration.keepFrom ?? .max)
        if discarder.isForSQS(slot) { dropExpired(before: end, slot) }
        if age > 0 { expire(before: end, olderThan: age, slot) }
        discarder.logRemovals(slot)
    }

    private func dead(_ limit: Int, in range: Range<Sequence>, _ slot: GroupSlot) -> [Sequence] {
        groups.withTopic(slot) { $0.forms.dead.first(limit, in: range) }
    }

    private func expire(before end: Sequence, olderThan age: UInt64, _ slot: GroupSlot) {
        guard let first = dead(1, in: .zero..<end, slot).first else { return }
        if let known = oldest[slot], known.sequence == first, waits(known.time, for: age, slot) {
            return
        }
        read(in: .zero..<end, slot) { sequence, job in
            guard !waits(job.time, for: age, slot) else {
                oldest[slot] = (sequence, job.time)
                return false
            }
            discarder.remove(sequence, length: job.body.length, givesWay: false, slot)
            return true
        }
    }

    private func dropExpired(before end: Sequence, _ slot: GroupSlot) {
        let range = min(firstUnread[slot] ?? .zero, end)..<end
        guard !dead(1, in: range, slot).isEmpty else { return }
        guard discarder.dropsExpired(slot) else { return groups.requestSweep(of: slot) }
        read(in: range, slot) { sequence, job in
            firstUnread[slot] = sequence.next
            if job.body.withBody(DeathCause.isExpiry(of:)) {
                discarder.remove(sequence, length: job.body.length, givesWay: true, slot)
            }
            return true
        }
    }

    /// Shows `visit` the first dead jobs in a range, and sweeps again soon unless it returns `false`.
    private func read(
        in range: Range<Sequence>,
        _ slot: GroupSlot,
        visit: (Sequence, RecentMessages.Found) -> Bool
    ) {
        var rest = dead(Self.batchMax, in: range, slot)[...]
        var hasRead = false
        while let sequence = rest.popFirst() {
            guard groups.withTopic(slot, { $0.isLive(sequence) }) else { continue }
            guard let job = recent.message(sequence, slot) else {
                if hasRead { recent.prefetch(rest, slot) }
                break
            }
            shard.work.charge(steps: 8)
            recent.forget(sequence, slot)
            guard visit(sequence, job) else { return }
            hasRead = true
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

    func reset(_ slot: GroupSlot) {
        if !oldest.isEmpty { oldest[slot] = nil }
        if !firstUnread.isEmpty { firstUnread[slot] = nil }
    }
}
