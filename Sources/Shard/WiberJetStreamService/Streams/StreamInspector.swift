import WiberBase
import WiberBroker
import WiberCluster
import WiberDelivery
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Answers `STREAM.INFO` on the leader.
final class StreamInspector {
    private struct Job {
        let request: APIRequest
        let group: GroupID
        let offset: Int
        let listsDeleted: Bool
        /// The subjects that match the filter, in order, with their numbers of messages.
        var subjects: [(subject: [UInt8], count: Int)] = []
    }

    /// The maximum number of subjects that a filter may match, which bounds the memory.
    private static let subjectsMax = 250_000
    private static let deletedMax = 65_536

    private let work: WorkMeter
    private let groups: GroupTable
    private let reports: TopicReports
    private let messages: MessageReader
    private let copies: CopyService
    private let responder: Responder
    private let describer: StreamDescriber
    private let scans: SubjectScans

    init(
        _ lower: JetStreamDependencies,
        _ responder: Responder,
        _ describer: StreamDescriber,
        _ scans: SubjectScans
    ) {
        work = lower.shard.work
        groups = lower.replicas.groups
        reports = lower.cluster.reports
        messages = lower.broker.messages
        copies = lower.copies
        self.responder = responder
        self.describer = describer
        self.scans = scans
    }

    func describe(_ request: APIRequest, _ query: StreamInfoRequest, _ slot: GroupSlot) {
        var job = Job(
            request: request,
            group: groups[slot].id,
            offset: max(0, Int(query.offset)),
            listsDeleted: query.listsDeleted
        )
        guard !query.filter.isEmpty else {
            return scans.awaitCheapIndex(slot) { [unowned self] in readFirstTime(job, $0) }
        }
        // The scan visits the subjects in byte order.
        let pattern = SubjectPattern(query.filter)
        scans.scan(pattern, in: .zero..<Sequence(.max), for: .count, slot) { found in
            guard job.subjects.count <= Self.subjectsMax, case let count = found.count, count > 0
            else { return }
            if job.subjects.last?.subject != found.subject {
                job.subjects.append((found.subject, 0))
            }
            job.subjects[job.subjects.count - 1].count += count
        } completion: { [unowned self] result in
            guard job.subjects.count <= Self.subjectsMax else {
                return responder.fail(request, .tooManySubjects)
            }
            readFirstTime(job, result)
        }
    }

    /// Reads the oldest message if its time is not in memory, and then responds.
    private func readFirstTime(_ job: Job, _ scanned: Result<GroupSlot, APIError>) {
        let slot: GroupSlot
        do { slot = try scanned.get() } catch { return responder.fail(job.request, error) }
        guard groups[slot].topic.liveMessages > 0, reports.firstTime(slot) == nil else {
            return respond(job, slot)
        }
        messages.find(.at(groups[slot].topic.firstSequence), slot) { [unowned self] result in
            guard let slot = groups.slotOfGroup[job.group] else {
                return responder.fail(job.request, .streamNotFound)
            }
            if case .found(let chunk, _) = result { reports.noteFirstTime(in: chunk, slot) }
            respond(job, slot)
        }
    }

    private func respond(_ job: Job, _ slot: GroupSlot) {
        responder.scheduler.submit(job.request, keeping: 64 * job.subjects.count) {
            [unowned self] isAdmitted in
            guard isAdmitted else { return responder.fail(job.request, .tooManyRequests) }
            guard groups.slotOfGroup[job.group] == slot else {
                return responder.fail(job.request, .streamNotFound)
            }
            write(job, slot)
        }
    }

    private func write(_ job: Job, _ slot: GroupSlot) {
        var info = describer.info(slot)
        info.subjectCount = subjectCount(slot)
        info.standby = copies.standbyStatus(slot)
        info.subjects = job.subjects.dropFirst(job.offset)
        if job.listsDeleted { info.deleted = deletedSequences(slot) }
        responder.respond(to: job.request) { json in
            StreamResponse.writePage(
                total: job.subjects.count,
                offset: job.subjects.isEmpty ? 0 : job.offset,
                limit: job.subjects.isEmpty ? 0 : StreamInfo.subjectsPerPage,
                into: &json
            )
            describer.write(info, into: &json)
        }
    }

    /// Returns the number of subjects, or 0 without an index.
    ///
    /// In a large index, a subject whose last message was deleted still counts for a moment.
    private func subjectCount(_ slot: GroupSlot) -> Int {
        let indexed = groups[slot].topic.subjectCount ?? 0
        guard indexed <= SubjectScan.stepMax else { return indexed }
        var scan = SubjectScan(pattern: Array(">".utf8), for: .ends)
        var count = 0
        let steps = scan.advance(in: groups[slot].topic, .zero..<Sequence(.max)) {
            if $0.oldest != nil { count += 1 }
        }
        work.charge(steps: steps)
        return scan.isDone ? count : indexed
    }

    private func deletedSequences(_ slot: GroupSlot) -> [Sequence] {
        let runs = groups[slot].topic.contents.removedRuns(from: .zero, most: Self.deletedMax)
        let all = runs.lazy.flatMap { $0.lowerBound.rawValue..<$0.upperBound.rawValue }
        var sequences: [Sequence] = []
        for value in all {
            guard sequences.count < Self.deletedMax else { break }
            sequences.append(Sequence(value))
        }
        return sequences
    }
}
