import WiberBase
import WiberBroker
import WiberCluster
import WiberCopies
import WiberDelivery
import WiberJSON
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Answers `STREAM.INFO` on the leader.
final class StreamInspector {
    private struct Inspection {
        let request: APIRequest
        let group: GroupID
        let listsDeleted: Bool
        /// Whether the response has the digest that an edit names.
        let isForEdit: Bool
        var subjects: SubjectListing
        /// The number of all subjects, if the listing or a count of the index files has found it.
        var subjectCount: Int?
    }

    private static let deletedMax = 65_536

    private let shard: ShardContext
    private let groups: GroupTable
    private let lookups: TopicLookups
    private let reports: TopicReports
    private let messages: MessageReader
    private let copies: CopyService
    private let responder: Responder
    private let describer: StreamDescriber
    private let scans: SubjectScans
    private let counts: SubjectCounts
    private var bookmarks = SubjectBookmarks()

    init(
        _ lower: JetStreamDependencies,
        _ responder: Responder,
        _ describer: StreamDescriber,
        _ scans: SubjectScans
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        lookups = lower.cluster.lookups
        reports = lower.cluster.reports
        messages = lower.broker.messages
        copies = lower.copies
        self.responder = responder
        self.describer = describer
        self.scans = scans
        counts = SubjectCounts(lower, scans)
    }

    func describe(_ request: APIRequest, _ query: StreamInfoRequest, _ slot: GroupSlot) {
        guard query.needsCurrentSettings else { return inspect(request, query, slot) }
        // A filter can be large, and no budget counts it during the lookup.
        guard query.filter.isEmpty else { return responder.fail(request, .badRequest) }
        let group = groups[slot].id
        lookups.lookUp { [unowned self] result in
            guard let slot = groups.slotOfGroup[group] else {
                return responder.fail(request, .streamNotFound)
            }
            switch result {
            case .current where groups[slot].isLeader: inspect(request, query, slot)
            case .current, .late: responder.fail(request, .unavailable)
            case .busy: responder.fail(request, .tooManyRequests)
            }
        }
    }

    private func inspect(_ request: APIRequest, _ query: StreamInfoRequest, _ slot: GroupSlot) {
        let offset = max(0, Int(query.offset))
        let pattern = SubjectPattern(query.filter)
        let key = SubjectBookmarks.Key(
            group: groups[slot].id,
            filter: pattern.isValid ? pattern.bytes : []
        )
        let start = bookmarks.start(for: offset, key, now: shard.now)
        var inspection = Inspection(
            request: request,
            group: key.group,
            listsDeleted: query.listsDeleted,
            isForEdit: query.needsCurrentSettings,
            subjects: SubjectListing(offset: offset, skipped: start?.offset ?? 0)
        )
        guard !query.filter.isEmpty else {
            return scans.awaitCheapIndex(slot) { [unowned self] in
                countSubjects(inspection, .recent, $0)
            }
        }
        let scan = SubjectScan(pattern: key.filter, for: .count, from: start?.subject)
        let all = Sequence.zero..<Sequence(.max)
        scans.run(scan, in: all, within: IndexDeadline.readTimeMax, slot, for: request.reply) {
            inspection.subjects.add($0)
            return !inspection.subjects.hasEnough
        } completion: { [unowned self] result in
            bookmarks.note(inspection.subjects, key, now: shard.now)
            if query.filter == ">", start == nil, !inspection.subjects.hasEnough {
                inspection.subjectCount = inspection.subjects.total
            }
            // `wiber migrate` asks for a page beyond the end, and compares the two numbers.
            countSubjects(
                inspection,
                offset > inspection.subjects.total ? .exact : .exactIfQuick,
                result
            )
        }
    }

    /// Answers the requests that have waited long enough for a count.
    func sweep() { counts.sweep() }

    /// Counts the subjects if some of them are only in files, and then goes on to respond.
    private func countSubjects(
        _ inspection: Inspection,
        _ need: SubjectCounts.Need,
        _ scanned: Result<GroupSlot, APIError>
    ) {
        let slot: GroupSlot
        do { slot = try scanned.get() } catch { return responder.fail(inspection.request, error) }
        let needsCount = groups.withTopic(slot) {
            !$0.isIndexInMemory || $0.isIndexComplete && $0.subjectCount == nil
        }
        guard inspection.subjectCount == nil, needsCount else {
            return readFirstTime(inspection, slot)
        }
        counts.count(slot, need) { [unowned self] count in
            guard let slot = groups.slotOfGroup[inspection.group] else {
                return responder.fail(inspection.request, .streamNotFound)
            }
            guard groups[slot].isLeader, count != nil || need != .exact else {
                return responder.fail(inspection.request, .unavailable)
            }
            var inspection = inspection
            inspection.subjectCount = count
            readFirstTime(inspection, slot)
        }
    }

    /// Reads the oldest message if its time is not in memory, and then responds.
    private func readFirstTime(_ inspection: Inspection, _ slot: GroupSlot) {
        guard groups[slot].topic.liveMessages > 0, reports.firstTime(slot) == nil else {
            return respond(inspection, slot)
        }
        messages.find(.at(groups[slot].topic.firstSequence), slot) { [unowned self] result in
            guard let slot = groups.slotOfGroup[inspection.group] else {
                return responder.fail(inspection.request, .streamNotFound)
            }
            if case .found(let cursor, _) = result {
                cursor.withMessage(of: slot, in: groups) { reports.noteTime(of: $0, slot) }
            }
            respond(inspection, slot)
        }
    }

    private func respond(_ inspection: Inspection, _ slot: GroupSlot) {
        responder.scheduler.submit(inspection.request, keeping: inspection.subjects.byteCount) {
            [unowned self] isAdmitted in
            guard isAdmitted else { return responder.fail(inspection.request, .tooManyRequests) }
            guard groups.slotOfGroup[inspection.group] == slot else {
                return responder.fail(inspection.request, .streamNotFound)
            }
            write(inspection, slot)
        }
    }

    private func write(_ inspection: Inspection, _ slot: GroupSlot) {
        var info = describer.info(slot)
        info.subjectCount = inspection.subjectCount ?? subjectCount(slot)
        info.standby = copies.standbyStatus(slot)
        info.subjects = inspection.subjects.page[...]
        if inspection.listsDeleted { info.deleted = deletedSequences(slot) }
        let condition =
            inspection.isForEdit ? EditCondition(allOf: groups[slot].configuration) : nil
        responder.respond(to: inspection.request) { json in
            if let condition { json.field(EditCondition.reportedField, condition.digest) }
            StreamResponse.writePage(
                total: inspection.subjects.total,
                offset: inspection.subjects.total == 0 ? 0 : inspection.subjects.offset,
                limit: inspection.subjects.total == 0 ? 0 : StreamInfo.subjectsPerPage,
                into: &json
            )
            describer.write(info, into: &json)
        }
    }

    /// Returns the number of subjects, or 0 unless all of the index is in memory.
    ///
    /// In a large index, a subject whose last message was deleted still counts for a moment.
    private func subjectCount(_ slot: GroupSlot) -> Int {
        guard let indexed = groups[slot].topic.subjectCount else { return 0 }
        guard indexed <= SubjectScan.stepMax else { return indexed }
        var scan = SubjectScan(pattern: Array(">".utf8), for: .newest)
        var count = 0
        let steps = scan.advance(in: groups[slot].topic, .zero..<Sequence(.max)) { _ in
            count += 1
        }
        shard.work.charge(steps: steps)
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
