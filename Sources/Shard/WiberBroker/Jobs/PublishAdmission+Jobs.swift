import WiberBase
import WiberPeerProtocol
import WiberReplica
import WiberTopic

/// Admits an atomic batch of jobs, which may repeat an earlier one
/// (docs/design/workflows.md#many-jobs-in-one-request).
extension PublishAdmission {
    /// Stores all jobs of a run that are no duplicates, or none of them.
    func admitJobs(
        _ run: PublishRun,
        _ reader: JobReader,
        _ context: inout Context,
        _ outcomes: inout PublishOutcomes
    ) throws(PublishRefusal) {
        defer { rewriter.workflows.endBatch() }
        var tally = JobTally(count: UInt64(run.count))
        var (fresh, last): (PublishRun, Sequence) = (PublishRun(), .zero)
        var freshIndices: [Int] = []
        for (index, (publish, key)) in zip(run.publishes, run.keys).enumerated() {
            let repeated: Sequence?
            do throws(PublishRefusal) {
                try JobRules(reader: reader, group: context.group).check(publish)
                repeated = try original(of: publish, key, after: fresh.count, reader, context)
            } catch {
                throw error.naming(jobAt: index)
            }
            if let repeated {
                tally.duplicates += 1
                last = repeated
            } else {
                fresh.append(publish.body, publish.options)
                fresh.keys.append(key)
                freshIndices.append(index)
            }
        }
        if fresh.count > 0 {
            do throws(PublishRefusal) {
                guard let stored = try storeAtomically(fresh, &context, &outcomes) else { return }
                last = stored.last
                tally.replaced = UInt64(stored.replacedCount)
            } catch {
                throw error.position.map { error.naming(jobAt: freshIndices[$0]) } ?? error
            }
        }
        // A deposed leader could name a job that has long ended.
        if tally.duplicates > 0 { outcomes.isRead = true }
        countDuplicates(tally.duplicates)
        outcomes.recordStored(last, wantsStamp: false, value: tally.value)
    }

    /// Returns the job that a publish repeats, if any.
    private func original(
        of publish: PublishRun.Publish,
        _ key: PublishRun.Key,
        after count: Int,
        _ reader: JobReader,
        _ context: Context
    ) throws(PublishRefusal) -> Sequence? {
        let slot: GroupSlot = context.slot
        if let request = try rewriter.workflows.request(of: publish, reader) {
            return try rewriter.workflows.plan(request, id: publish.body.id, position: count, slot)?
                .sequence
        }
        if let digest = key.digest {
            guard case .known(let earlier) = key.older else {
                throw PublishRefusal(.idsUnavailable)
            }
            guard let freed = rewriter.unfinishedJobs.idsFreedThrough(slot) else {
                throw PublishRefusal(.subjectsUnknown)
            }
            let record: IDRecord? = groups.withTopic(slot) {
                $0.ids.original(of: digest, earlier, at: $0.nextTime(at: context.now))
            }
            if let record, record.time > freed {
                guard !context.rules.dedup.isReuse(by: publish.body, digest, stored: record.digest)
                else { throw PublishRefusal(.keyReused) }
                return record.sequence
            }
        }
        guard !publish.options.has(.replaceID),
            case .job(let sequence) = rewriter.unfinishedJobs.holder(of: publish, reader, slot)
        else { return nil }
        return sequence
    }
}
