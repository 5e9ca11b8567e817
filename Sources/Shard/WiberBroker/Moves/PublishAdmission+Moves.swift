import WiberBase
import WiberConsumer
import WiberPeerProtocol
import WiberReplica
import WiberTopic

/// Admits the jobs that another queue sends (docs/design/jobs.md#dead-letter-queues).
extension PublishAdmission {
    /// The number of sources whose positions a queue keeps, beside those of its marks and erasures.
    private static let sourcesMax = 768

    /// Stores the first jobs of a batch in one chunk, together with the position after them.
    ///
    /// Only the quota and the account's limit apply, because the jobs were checked when they were
    /// published.
    func admit(
        jobs run: PublishRun,
        under claim: MoveClaim,
        _ context: inout Context,
        _ outcomes: inout PublishOutcomes
    ) throws(PublishRefusal) {
        let slot = context.slot
        guard context.rules.uuids != nil, let first = JobArrival(run.publishes[0].body) else {
            throw PublishRefusal(.headerRefused, "The topic takes no jobs of other queues.")
        }
        commits.finishChunk(slot)
        guard consumerLog.mayAppend(slot) else { throw PublishRefusal(.messageLoading) }
        let key = CopyPosition.key(ofSource: first.source)
        let old = consumerLog.appendedPositions(slot)[key] ?? CopyPosition()
        var reply = MoveReply(.outdated, old)
        if old == claim.expected {
            if old == CopyPosition() { makeRoomForSource(slot) }
            reply = store(run, after: old.with(attempt: claim.attempt), &context)
            if reply.position != old { consumerLog.append(reply.position, for: key, slot) }
            commits.finishChunk(slot)
        }
        outcomes.recordStored(.zero, wantsStamp: false, value: reply.text)
    }

    private func store(
        _ run: PublishRun,
        after start: CopyPosition,
        _ context: inout Context
    ) -> MoveReply {
        // The user who has set up the move needed the permission only for the default subjects.
        guard groups.withSettings(context.slot, { $0.refusalOfMovedSubjects }) == nil else {
            return MoveReply(.otherSubjects, start)
        }
        var position = start
        var outcome = MoveReply.Outcome.refused
        for publish in run.publishes {
            guard let arrival = JobArrival(publish.body) else { break }
            let admission = add(arrived: publish.body, &context)
            guard case .accepted = admission else {
                if case .refused(.accountFull) = admission { outcome = .accountFull }
                if case .refused(.quotaOfMessages) = admission { outcome = .queueFull }
                if case .refused(.quotaOfBytes) = admission { outcome = .queueFull }
                break
            }
            position = CopyPosition(after: arrival, attempt: start.attempt)
        }
        return MoveReply(groups[context.slot].topic.isBuilderEmpty ? outcome : .stored, position)
    }

    /// Adds a job that keeps the time of its creation, which its UUID has.
    private func add(arrived job: MessageBody, _ context: inout Context) -> Admission? {
        let sequence = groups.withTopic(context.slot) { $0.admittedNextSequence }
        let id = NATSHeaders.bytes(of: .jobID, in: job.headers) ?? []
        let created = JobUUID(text: id)?.created ?? context.now
        return MessageBody.withMoveID(origin: sequence, created: created) { moveID in
            var body = job
            body.internalID = moveID
            return add(body, PublishConditions(), PublishRun.Key(), &context)
        }
    }

    /// Forgets the source that has been silent for the longest time, if there are too many.
    ///
    /// Only its last batch could be repeated, and only if its leader has not learned the outcome yet.
    private func makeRoomForSource(_ slot: GroupSlot) {
        let positions = consumerLog.appendedPositions(slot)
        let keys = positions.keys.filter { $0 < DeparturesMark.key }
        guard keys.count >= Self.sourcesMax else { return }
        let oldest = keys.min {
            positions[$0]?.lastTime ?? .zero < positions[$1]?.lastTime ?? .zero
        }
        if let oldest { consumerLog.append(nil, for: oldest, slot) }
    }
}
