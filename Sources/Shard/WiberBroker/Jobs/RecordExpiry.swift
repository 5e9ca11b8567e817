import WiberBase
import WiberReplica
import WiberShardContext
import WiberTopic

/// Deletes the oldest records of a queue's history and of its schedules' runs, as its leader
/// (docs/design/jobs.md#history).
///
/// The stored records alone tell which of them are too many, so any new leader goes on.
final class RecordExpiry: TopicComponent {
    /// The facts of which a change can make records of runs superfluous.
    private struct Mark {
        /// The end of the examined messages.
        let end: Sequence
        let scheduleCount: UInt64
        let time: Instant
    }

    /// One pass over the records of all schedules of a queue.
    private final class Pass {
        let mark: Mark
        var records = SubjectScan(pattern: JobForm.run.subject("*".utf8), for: .all)
        var schedules = SubjectScan(pattern: JobForm.schedule.subject("*".utf8), for: .newest)
        /// The records by the names of their schedules, oldest first.
        var found: [ByteString: [Sequence]] = [:]
        /// The records to delete, once both scans are done.
        var excess: ArraySlice<Sequence>?

        init(_ mark: Mark) { self.mark = mark }
    }

    /// The number of records that one step deletes.
    private static let batchMax: Int = 8_192
    /// The least time between two passes, each of which visits all schedules.
    private static let pause: Instant.Span = .seconds(1)

    private let shard: ShardContext
    private let groups: GroupTable
    private let consumerLog: ConsumerLog
    private let scanner: IndexScanner
    private let store: JobStore
    private var marks: [GroupSlot: Mark] = [:]
    private var passes: [GroupSlot: Pass] = [:]

    init(_ lower: BrokerDependencies, _ admission: PublishAdmission, _ store: JobStore) {
        shard = lower.shard
        groups = lower.replicas.groups
        consumerLog = admission.consumerLog
        scanner = IndexScanner(lower, admission)
        self.store = store
    }

    func sweep(_ slot: GroupSlot) {
        guard groups[slot].isLeader,
            groups.withTopic(slot, { $0.forms.history.count + $0.forms.runs.count }) > 0,
            groups.withSettings(slot, { $0.isJobQueue && !$0.isInert && !$0.isRestoring })
        else { return }
        trimHistory(ifOverBy: 1, slot)
        beginPass(slot)
    }

    /// Keeps up with a queue in which jobs end faster than the sweeps delete their records.
    func advance(_ slot: GroupSlot) {
        if groups.withTopic(slot, { $0.forms.history.count }) >= Self.batchMax {
            trimHistory(ifOverBy: Self.batchMax, slot)
        }
        if !passes.isEmpty, let pass = passes[slot] { advance(pass, slot) }
    }

    /// Returns whether records may be deleted, which a retention hold prevents.
    private func mayDelete(_ slot: GroupSlot) -> Bool {
        groups.withSettings(slot) { !$0.isInert && !$0.isRestoring && $0.keepFrom == nil }
            && !groups.withTopic(slot) { $0.limitsWait } && !consumerLog.awaitsJobRepair(slot)
    }

    // MARK: The history

    private func trimHistory(ifOverBy least: Int, _ slot: GroupSlot) {
        let kept: Int = groups.withSettings(slot) { Int($0.stream.queue?.history ?? 0) }
        let excess: Int = groups.withTopic(slot) { Int($0.forms.history.count) } - kept
        guard excess >= least, mayDelete(slot) else { return }
        groups.markActive(slot)
        let oldest: [Sequence] = groups.withTopic(slot) { topic in
            // The set has the records of the last step until their removal is committed.
            guard let first = topic.forms.history.first(from: .zero), topic.isLive(first) else {
                return []
            }
            return topic.forms.history.first(min(excess, Self.batchMax), in: first..<Sequence(.max))
        }
        if !oldest.isEmpty { _ = store.remove(results: oldest[...], slot) }
    }

    // MARK: The runs of schedules

    private func beginPass(_ slot: GroupSlot) {
        let last: Mark? = marks[slot]
        let isDue: Bool = groups.withTopic(slot) { topic in
            let hasChanged: Bool = topic.forms.schedules.count != last?.scheduleCount
            return topic.forms.runs.first(from: hasChanged ? .zero : last?.end ?? .zero) != nil
        }
        guard isDue, passes[slot] == nil, mayDelete(slot) else { return }
        if let last, shard.now < last.time + Self.pause { return groups.requestSweep(of: slot) }
        let now: Instant = shard.now
        passes[slot] = Pass(
            groups.withTopic(slot) {
                Mark(
                    end: $0.appliedNextSequence,
                    scheduleCount: $0.forms.schedules.count,
                    time: now
                )
            }
        )
        groups.markDirty(slot)
    }

    private func advance(_ pass: Pass, _ slot: GroupSlot) {
        guard mayDelete(slot) else { return reset(slot) }
        guard let excess = pass.excess ?? findExcess(pass, slot) else {
            return groups.retryLater(slot)
        }
        let batch: ArraySlice<Sequence> = excess.prefix(Self.batchMax)
        let isLogged: Bool = batch.isEmpty || store.remove(results: batch, slot)
        pass.excess = excess.dropFirst(isLogged ? batch.count : 0)
        guard pass.excess?.isEmpty == true else { return groups.retryLater(slot) }
        passes[slot] = nil
        marks[slot] = pass.mark
    }

    /// Continues the scans, and returns the records that no schedule keeps once those are known.
    private func findExcess(_ pass: Pass, _ slot: GroupSlot) -> ArraySlice<Sequence>? {
        let hasRecords: Bool = scanner.advance(&pass.records, in: .zero..<pass.mark.end, slot) {
            records in
            let name = ByteString(bytes: JobForm.run.name(in: records.subject))
            records.forEachSequence { pass.found[name, default: []].append($0) }
        }
        guard hasRecords else { return nil }
        // The range has no end, because each run replaces the message of its schedule.
        let isDone: Bool = scanner.advance(&pass.schedules, in: .zero..<Sequence(.max), slot) {
            let name = ByteString(bytes: JobForm.schedule.name(in: $0.subject))
            let kept: Int = min(pass.found[name]?.count ?? 0, ScheduledRun.keptCount)
            pass.found[name]?.removeLast(kept)
        }
        return isDone ? pass.found.values.joined().sorted()[...] : nil
    }

    func stopLeading(_ slot: GroupSlot) { reset(slot) }

    func reset(_ slot: GroupSlot) {
        if !marks.isEmpty { marks[slot] = nil }
        if !passes.isEmpty { passes[slot] = nil }
    }
}
