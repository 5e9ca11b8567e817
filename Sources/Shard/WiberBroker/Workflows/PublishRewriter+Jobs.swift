import WiberBase
import WiberCluster
import WiberMeta
import WiberPeerProtocol
import WiberReplica
import WiberTopic

/// Gives a new job its first form: ready, delayed or blocked (docs/design/jobs.md#one-log).
extension PublishRewriter {
    /// Returns the changes to a job that ``JobRules`` has accepted, apart from its ID and deadline.
    @inline(__always)
    func place(
        _ publish: PublishRun.Publish,
        after count: Int,
        _ rules: JobRules,
        _ context: borrowing PublishAdmission.Context
    ) throws(PublishRefusal) -> Rewrite {
        let (slot, now): (GroupSlot, Timestamp) = (context.slot, context.now)
        let holder: UnfinishedJobs.Holder = unfinishedJobs.holder(of: publish, rules.reader, slot)
        var rewrite: Rewrite
        if let request = try workflows.request(of: publish, rules.reader) {
            let verdict: WorkflowAdmission.Verdict = try workflows.admit(
                request,
                id: publish.body.id,
                after: count,
                slot
            )
            return try join(publish, verdict, holder: holder, rules, now: now)
        } else if publish.options.has(.replaceID) {
            rewrite = try replace(holder, by: publish, rules, now: now, slot)
            rewrite.mayBeReplaced = true
        } else {
            rewrite = try rules.schedule(publish, now: now)
            rewrite.holder = holder
        }
        if publish.body.hasID { rewrite.idsFreedThrough = unfinishedJobs.idsFreedThrough(slot) }
        return rewrite
    }

    /// Starts to load what the form of a job depends on, and returns whether it is there.
    func loadDependencies(of publish: PublishRun.Publish, _ slot: GroupSlot) -> Bool {
        if publish.options.has(.workflow) { return dependencies.table(slot) != nil }
        guard publish.options.has(.replaceID),
            let reader = groups.withSettings(slot, { JobReader($0) }),
            publish.jobID?.count ?? 0 <= JobIdentity.idLengthMax,
            case .job(let old) = unfinishedJobs.holder(of: publish, reader, slot)
        else { return true }
        guard dependencies.hasWorker(old, slot) != nil else {
            groups.retryLater(slot)
            return false
        }
        return recent.message(old, slot) != nil
    }

    // MARK: Workflows

    private func join(
        _ publish: PublishRun.Publish,
        _ verdict: WorkflowAdmission.Verdict,
        holder: UnfinishedJobs.Holder,
        _ rules: JobRules,
        now: Timestamp
    ) throws(PublishRefusal) -> Rewrite {
        var rewrite = Rewrite()
        switch verdict {
        case .duplicate(let original):
            rewrite.holder = .job(original.sequence)
            rewrite.originalTime = original.created
        case .new(let fields, let isBlocked):
            // As a duplicate, the job would be missing, and its workflow would go on without it.
            if case .job = holder {
                throw JobRules.refusal(
                    "an unfinished job outside its workflow has its ID. Make the workflow's name a"
                        + " part of the ID"
                )
            }
            if isBlocked {
                _ = try rules.due(of: publish, now: now)
                rewrite = rules.block(publish.body, adding: fields)
            } else {
                rewrite = try rules.schedule(publish, now: now)
                rewrite.add(fields, to: publish.body)
            }
            rewrite.holder = holder
        }
        rewrite.idsFreedThrough = Timestamp(.max)  // Only the workflow knows its duplicates.
        return rewrite
    }

    // MARK: Replacing jobs

    /// Lets a job take the place of the one with its ID (docs/design/workflows.md#replacing-jobs).
    private func replace(
        _ holder: UnfinishedJobs.Holder,
        by publish: PublishRun.Publish,
        _ rules: JobRules,
        now: Timestamp,
        _ slot: GroupSlot
    ) throws(PublishRefusal) -> Rewrite {
        guard meta.level >= .release05 else {
            throw JobRules.refusal(
                "\(Header.replaceID) needs version 0.5 on all nodes. Finish the upgrade first"
            )
        }
        var rewrite: Rewrite = try rules.schedule(publish, now: now)
        guard case .job(let sequence) = holder else {
            rewrite.holder = holder
            return rewrite
        }
        if Mutant.replacementDropped.isOn {
            rewrite.holder = holder
            return rewrite
        }
        // The ID is held until a removal is in the log, and that may be the job's end.
        guard groups.withTopic(slot, { $0.isLive(sequence) }) else {
            return try follow(sequence, with: publish, rules, now: now)
        }
        guard let found = recent.message(sequence, slot),
            var hasWorker = dependencies.hasWorker(sequence, slot)
        else { throw PublishRefusal(.messageLoading) }
        if Mutant.successorNotBlocked.isOn { hasWorker = false }
        return try found.body.withBody { old throws(PublishRefusal) in
            guard !WorkflowPlace.isStated(in: old) else {
                throw JobRules.refusal("the job of a workflow has its ID, and cannot be replaced")
            }
            if old.jobForm == nil, hasWorker {
                return try follow(sequence, with: publish, rules, now: now)
            }
            if old.jobForm == .blocked {
                rewrite = try follow(old.jobPredecessor ?? .zero, with: publish, rules, now: now)
            }
            rewrite.replaced = PublishConditions.Replaced(sequence, length: found.body.length)
            rewrite.replacesReadyJob = old.jobForm == nil
            rewrite.superseded = sequence
            rewrite.value = JobTally.replacedValue
            rewrite.internalID = MessageBody.withMoveID(
                origin: old.jobOrigin ?? sequence,
                created: old.jobCreated ?? found.time
            ) { Array($0) }
            return rewrite
        }
    }

    /// Blocks a job until the running one with its ID has ended; its delay counts from now.
    private func follow(
        _ predecessor: Sequence,
        with publish: PublishRun.Publish,
        _ rules: JobRules,
        now: Timestamp
    ) throws(PublishRefusal) -> Rewrite {
        let due: Timestamp = try rules.due(of: publish, now: now) ?? now
        let fields: [(name: Header, value: [UInt8])] = [
            (.predecessor, Array("\(predecessor)".utf8)), (.delay, Array(due.rfc3339.utf8)),
        ]
        return rules.block(publish.body, adding: fields)
    }
}
