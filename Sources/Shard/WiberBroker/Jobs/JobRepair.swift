import WiberBase
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Deletes the forms that later messages have replaced, once a standby has become a job queue.
///
/// A standby gets deletions later than messages, so it can have several forms of one job. The queue's
/// own leader repairs that before it does anything else, so no kind of promotion can skip the repair
/// (docs/design/jobs.md#one-log). The repair is due for as long as the queue has an
/// ``OutlineMark``.
final class JobRepair: TopicComponent {
    /// The search for the earlier forms of one message.
    private struct Search {
        /// The scans that are not done, of which the last is under way.
        var scans: [SubjectScan]
        /// The job's first sequence; `nil` for a schedule or a list of tasks, which replaces all earlier ones.
        let origin: Sequence?
        /// The job with the same ID that had to end before this one could start.
        var predecessor: Sequence?
        var found: [(sequence: Sequence, length: UInt32)] = []
    }

    private final class Progress {
        /// The message that is being examined.
        var next: Sequence
        var search: Search?
        /// The last job so far that has come from each other queue.
        var arrivals: [ByteString: JobArrival] = [:]
        /// Whether the standby has skipped a deleted message, which may have been such a job.
        ///
        /// A position after it would make the source delete the job's only form.
        var hasGap = false

        init(from start: Sequence) { next = start }
    }

    private static let readAhead = 1_024

    private let shard: ShardContext
    private let groups: GroupTable
    private let topics: TopicWriter
    private let consumerLog: ConsumerLog
    private let admission: PublishAdmission
    private let retention: Retention
    private var repairs: [GroupSlot: Progress] = [:]

    init(
        _ lower: BrokerDependencies,
        _ consumerLog: ConsumerLog,
        _ admission: PublishAdmission,
        _ retention: Retention
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        topics = lower.topics
        self.consumerLog = consumerLog
        self.admission = admission
        self.retention = retention
    }

    func sweep(_ slot: GroupSlot) {
        if groups[slot].isLeader, consumerLog.awaitsJobRepair(slot) { groups.markDirty(slot) }
    }

    /// Continues the repair as the topic's leader, if one is due.
    func advance(_ slot: GroupSlot) {
        guard consumerLog.awaitsJobRepair(slot) else { return }
        groups.retryLater(slot)
        guard consumerLog.mayAppend(slot), let reader = JobReader(groups[slot].configuration),
            let mark = consumerLog.appendedPositions(slot)[OutlineMark.key]?.next
        else { return }
        let end = groups.withTopic(slot) { $0.appliedNextSequence }
        let progress = repairs[slot] ?? Progress(from: mark)
        repairs[slot] = progress
        if Mutant.replacedFormsKept.isOn { progress.next = end }
        while let sequence = groups.withTopic(
            slot,
            { $0.firstLive(in: min(progress.next, end)..<end) }
        ) {
            guard !shard.work.isExhausted else { return groups.markDirty(slot) }
            if sequence != progress.next {
                progress.search = nil
                progress.hasGap = true
            }
            progress.next = sequence
            guard examine(progress, reader, before: end, slot) else { return }
            progress.next = sequence.next
        }
        finish(hasTail: mark < end, slot)
    }

    /// Queues the removals of one message's earlier forms, or returns `false` to wait for the disk.
    private func examine(
        _ progress: Progress,
        _ reader: JobReader,
        before end: Sequence,
        _ slot: GroupSlot
    ) -> Bool {
        shard.work.charge(steps: 16)
        if progress.search == nil {
            guard let message = admission.rewriter.recent.message(progress.next, slot) else {
                let count = min(end.rawValue - progress.next.rawValue, UInt64(Self.readAhead))
                let ahead = (0..<count).map { Sequence(progress.next.rawValue + $0) }
                admission.rewriter.recent.prefetch(ahead, slot)
                return false
            }
            shard.work.charge(bytes: message.body.length)
            progress.search = message.body.withBody { Self.search(for: $0, reader) }
            message.body.withBody { body in
                guard !progress.hasGap, body.jobOrigin == progress.next,
                    let arrival = JobArrival(body)
                else {
                    return
                }
                progress.arrivals[arrival.source] = arrival
            }
            admission.rewriter.recent.forget(progress.next, slot)
        }
        guard var search = progress.search.take() else { return true }
        guard find(&search, before: progress.next, slot), remove(&search, slot) else {
            progress.search = search
            return false
        }
        return true
    }

    private static func search(for body: MessageBody, _ reader: JobReader) -> Search? {
        if body.jobForm == .schedule || body.jobForm == .tasks, let subject = body.subject {
            return Search(scans: [SubjectScan(literal: Array(subject))], origin: nil)
        }
        // The record of a workflow's job is its last form, because later steps may have started.
        let recorded: JobIdentity? = JobRecord.job(of: body)
        if Mutant.recordedJobKept.isOn, recorded != nil { return nil }
        guard let origin = body.jobOrigin, let job = reader.identity(of: body) ?? recorded else {
            return nil
        }
        let names = [job.indexName, job.deadIndexName] + (recorded == nil ? [] : [job.resultName])
        var search = Search(scans: names.map { SubjectScan(literal: $0) }, origin: origin)
        if body.jobForm != .blocked { search.predecessor = body.jobPredecessor }
        return search
    }

    private func find(_ search: inout Search, before end: Sequence, _ slot: GroupSlot) -> Bool {
        while var scan = search.scans.last {
            groups.askForIndex(slot)
            guard admission.prepareIndex(slot), scan.pendingRead?.hasEnded != false else {
                return false
            }
            var found = search.found
            let range = min(search.predecessor ?? end, search.origin ?? .zero, end)..<end
            let steps = groups.withTopic(slot) { topic in
                scan.advance(in: topic, range) { $0.forEachRow { found.append(($0, $1)) } }
            }
            shard.work.charge(steps: steps)
            search.found = found
            search.scans.removeLast()
            guard scan.isDone else {
                scan.pendingRead?.onEnd = { [groups] in groups.markDirty(slot) }
                search.scans.append(scan)
                return false
            }
        }
        return true
    }

    private func remove(_ search: inout Search, _ slot: GroupSlot) -> Bool {
        while let (sequence, length) = search.found.last {
            var isReplaced =
                search.origin == nil || search.origin == sequence || search.predecessor == sequence
            // Another job can have the same ID, if one of the two was finished or dead.
            if !isReplaced, groups.withTopic(slot, { $0.isLive(sequence) }) {
                guard let old = admission.rewriter.recent.message(sequence, slot) else {
                    return false
                }
                isReplaced = old.body.withBody { $0.jobOrigin } == search.origin
            }
            if isReplaced { topics[slot].removeAtOnce(sequence, length: length) }
            search.found.removeLast()
        }
        return true
    }

    /// Logs the removals, and then the end of the repair.
    private func finish(hasTail: Bool, _ slot: GroupSlot) {
        retention.logRemovals(slot)
        admission.commits.finishChunk(slot)
        guard groups.withTopic(slot, { $0.removalQueueCount }) == 0, consumerLog.mayAppend(slot)
        else { return }
        logArrivals(slot)
        // The standby may have a schedule's run, and lack the schedule that was stored with it.
        let known = ScheduleMark.time(in: consumerLog.appendedPositions(slot))
        if hasTail, let time = groups[slot].lastMessageTime, time > known {
            return consumerLog.append(ScheduleMark.position(at: time), for: ScheduleMark.key, slot)
        }
        repairs[slot] = nil
        consumerLog.append(nil, for: OutlineMark.key, slot)
    }

    /// Moves the positions past the jobs that have arrived, so that their sources do not repeat them.
    private func logArrivals(_ slot: GroupSlot) {
        let arrivals = repairs[slot]?.arrivals.sorted { $0.key < $1.key } ?? []
        for (source, arrival) in arrivals {
            let key = CopyPosition.key(ofSource: source)
            guard consumerLog.appendedPositions(slot)[key]?.covers(arrival) != true else {
                continue
            }
            consumerLog.append(CopyPosition(after: arrival, attempt: 0), for: key, slot)
        }
    }

    func stopLeading(_ slot: GroupSlot) { reset(slot) }

    func reset(_ slot: GroupSlot) { if !repairs.isEmpty { repairs[slot] = nil } }
}
