import WiberBase
import WiberCluster
import WiberPeerProtocol
import WiberReplica
import WiberTopic

/// Admits the messages of a ``BatchEnvelope``, which gets one outcome
/// (docs/design/publishing.md#batches).
extension PublishAdmission {
    /// A message of an atomic batch after its headers have been applied.
    private struct Resolved {
        let place: Range<Int>
        let conditions: PublishConditions
        let key: PublishRun.Key
        let mayBeReplaced: Bool
        let replacesReadyJob: Bool
    }

    func admit(
        batch envelope: MessageBody,
        _ context: inout Context,
        _ outcomes: inout PublishOutcomes
    ) throws(PublishRefusal) {
        if let claim = envelope.internalID.flatMap(MoveClaim.init) {
            guard let jobs = BatchEnvelope.open(envelope) else { throw PublishRefusal(.tooLarge) }
            return try admit(jobs: jobs.run, under: claim, &context, &outcomes)
        }
        if let fence = envelope.internalID, let epoch = fences.refusal(of: fence, context.slot) {
            return outcomes.recordStored(Sequence(epoch), wantsStamp: false, value: "0")
        }
        guard let opened = BatchEnvelope.open(envelope) else { throw PublishRefusal(.tooLarge) }
        var run = opened.run
        _ = prepare(&run, context, mayWait: false)
        if run.keys.isEmpty { run.keys = Array(repeating: PublishRun.Key(), count: run.count) }
        guard !opened.isAtomic else { return try admitAtomically(run, &context, &outcomes) }
        guard let fence = envelope.internalID.flatMap(Fence.init) else {
            _ = admitInOrder(run, countMax: run.count, behind: nil, &context, &outcomes)
            return
        }
        let late = lateReadings.screen(run, from: fence.resource, at: context.now, context.slot) {
            admitInOrder(run, countMax: $0, behind: fence, &context, &outcomes)
        }
        if late > 0 { outcomes.recordStored(.zero, wantsStamp: false, value: "\(late)") }
    }

    /// Stores messages up to the first one that fails, whose error counts only if it is the first.
    ///
    /// - Returns: The number of stored messages.
    private func admitInOrder(
        _ run: PublishRun,
        countMax: Int,
        behind fence: Fence?,
        _ context: inout Context,
        _ outcomes: inout PublishOutcomes
    ) -> Int {
        let listsUnwanted: Bool = fence != nil && meta.level >= .release05
        var (stored, single) = (StoredBatch(), PublishOutcomes())
        for (var publish, key) in zip(run.publishes.prefix(countMax), run.keys) {
            if fence != nil { publish.body.eventTime = nil }  // It is the time of receipt.
            let unwantedCount: Int = context.unwantedCount
            single.removeAll()
            do {
                try admit(publish, key, &context, &single)
            } catch {
                single.record(error)
            }
            guard let result = single.runs.first, [.stored, .duplicate].contains(result.outcome)
            else { break }
            if result.outcome == .stored { stored.last = result.first }
            if single.isRead { outcomes.isRead = true }
            if listsUnwanted, context.unwantedCount > unwantedCount {
                stored.unwanted.insert(stored.count)
            }
            stored.count += 1
        }
        if stored.count == 0 {
            outcomes.append(single)
        } else if fence?.defersCommit == true,
            !groups.withTopic(context.slot, { $0.isBuilderEmpty })
        {
            commits.deferred.add(stored.count, context.slot)
            outcomes.recordDeferred(stored.last, value: stored.value)
        } else {
            outcomes.recordStored(stored.last, wantsStamp: false, value: stored.value)
        }
        return stored.count
    }

    private func admitAtomically(
        _ run: PublishRun,
        _ context: inout Context,
        _ outcomes: inout PublishOutcomes
    ) throws(PublishRefusal) {
        if let jobs = context.rules.dedup.jobs {
            return try admitJobs(run, jobs, &context, &outcomes)
        }
        guard let stored = try storeAtomically(run, &context, &outcomes) else { return }
        outcomes.recordStored(
            stored.last,
            wantsStamp: run.publishes.contains { $0.options.hasWiberHeader },
            value: "\(run.count)"
        )
    }

    /// Checks all messages first, and then adds them to one chunk, where nothing can refuse them.
    ///
    /// - Returns: `nil` if it has recorded a failure instead.
    func storeAtomically(
        _ run: PublishRun,
        _ context: inout Context,
        _ outcomes: inout PublishOutcomes
    ) throws(PublishRefusal) -> (last: Sequence, replacedCount: Int)? {
        var bytes: [UInt8] = []
        let resolved = try resolveAll(run, into: &bytes, &context)
        let (slot, now) = (context.slot, context.now)
        return try bytes.withUnsafeBufferPointer {
            buffer throws(PublishRefusal) -> (last: Sequence, replacedCount: Int)? in
            var batch = AtomicBatch()
            for message in resolved {
                let encoded = UnsafeRawBufferPointer(
                    rebasing: UnsafeRawBufferPointer(buffer)[message.place]
                )
                guard let body = try? MessageBody.decode(encoded) else {
                    throw PublishRefusal(.tooLarge)
                }
                guard case .known(let earlier) = message.key.older else {
                    throw PublishRefusal(.idsUnavailable)
                }
                batch.messages.append(
                    BatchMessage(
                        body,
                        message.conditions,
                        digest: message.key.digest,
                        earlier: earlier
                    )
                )
            }
            if !topics.update(slot, { batch.fits(&$0, wall: now) }) { commits.finishChunk(slot) }
            switch topics.update(slot, { batch.obstacle(in: &$0, wall: now) }) {
            case nil:
                let (count, allowance) = (resolved.count, context.allowance)
                if hasSpace(forMessages: count, length: buffer.count, within: allowance, slot) {
                    return add(batch, resolved, &context)
                }
                try record(.refused(.accountFull), wantsStamp: false, context, &outcomes)
            case .duplicate: outcomes.recordConflict(PublishRefusal(.atomicDuplicate), last: .zero)
            case let other?: try record(other, wantsStamp: false, context, &outcomes)
            }
            return nil
        }
    }

    private func add(
        _ batch: AtomicBatch,
        _ resolved: [Resolved],
        _ context: inout Context
    ) -> (last: Sequence, replacedCount: Int) {
        var (last, replacedCount): (Sequence, Int) = (.zero, 0)
        for (message, facts) in zip(batch.messages, resolved) {
            var conditions = PublishConditions()
            conditions.isExempt = true
            conditions.rollup = message.conditions.rollup
            conditions.replaced = message.conditions.replaced
            if conditions.replaced != nil { replacedCount += 1 }
            if Mutant.batchInTwoChunks.isOn, last > .zero { commits.finishChunk(context.slot) }
            let admission = add(publish: message.body, conditions, facts.key, &context)
            guard case .accepted(let sequence, let time) = admission else { continue }
            last = sequence
            if facts.replacesReadyJob { context.hasReplacedReadyJob = true }
            if facts.mayBeReplaced {
                rewriter.recent.remember(message.body, sequence, at: time, context.slot)
            }
        }
        return (last, replacedCount)
    }

    /// Encodes the messages as they will be stored.
    private func resolveAll(
        _ run: PublishRun,
        into bytes: inout [UInt8],
        _ context: inout Context
    ) throws(PublishRefusal) -> [Resolved] {
        var resolved: [Resolved] = []
        var jobs: Set<JobIdentity> = []
        defer { rewriter.batch = [:] }
        for (publish, key) in zip(run.publishes, run.keys) {
            try checkSize(of: publish, context)
            let rewrite: Rewrite
            do throws(PublishRefusal) {
                rewrite = try rewriter.rewrite(publish, after: resolved.count, context)
            } catch var refusal {
                refusal.position = resolved.count
                throw refusal
            }
            try rewrite.apply(to: publish.body) { rewritten throws(PublishRefusal) in
                var body = rewritten
                let start = bytes.count
                let conditions = try resolve(&body, PublishOptions(body.headers), rewrite, &context)
                if context.rules.uuids == nil,
                    let job = context.rules.dedup.jobs?.identity(of: body),
                    !jobs.insert(job).inserted
                {
                    throw PublishRefusal(
                        .atomicDuplicate,
                        String(decoding: job.id.prefix(256), as: UTF8.self)
                    )
                }
                let subject = rewriter.subject(of: body, context.slot)
                try checkOrder(conditions, subject, after: resolved.count, context.slot)
                body.encode(into: &bytes)
                resolved.append(
                    Resolved(
                        place: start..<bytes.count,
                        conditions: conditions,
                        key: key,
                        mayBeReplaced: rewrite.mayBeReplaced,
                        replacesReadyJob: rewrite.replacesReadyJob
                    )
                )
                guard context.rules.dedup.jobs == nil else { return }  // Jobs have no conditions.
                // Only a counter needs more than the fact that the subject has a message.
                if rewrite.value.isEmpty {
                    body = MessageBody(payload: .init(start: nil, count: 0))
                }
                rewriter.batch[subject] = OwnedBody(body)
            }
            guard bytes.count <= 2 * BatchEnvelope.lengthMax else {
                throw PublishRefusal(.atomicTooLarge, "\(BatchEnvelope.lengthMax) bytes")
            }
        }
        return resolved
    }

    /// Refuses the conditions and rollups that would involve an earlier message of the batch.
    private func checkOrder(
        _ conditions: PublishConditions,
        _ subject: [UInt8],
        after count: Int,
        _ slot: GroupSlot
    ) throws(PublishRefusal) {
        let earlier = rewriter.batch
        guard conditions.lastID == nil else {
            throw PublishRefusal(.atomicHeaderUnsupported, Header.expectedID.description)
        }
        if let expected = conditions.lastSequence, count > 0 {
            let next = topics.update(slot) { $0.admittedNextSequence }
            let last = next.previous.rawValue &+ UInt64(count)
            throw expected == last
                ? PublishRefusal(.conditionInBatch) : PublishRefusal(last: Sequence(last))
        }
        if conditions.lastSubjectSequence != nil, earlier[conditions.subject ?? subject] != nil {
            throw PublishRefusal(.conditionInBatch)
        }
        if conditions.rollup == .all, !earlier.isEmpty {
            throw PublishRefusal(.rollupInBatch, "all invalid")
        }
        if conditions.rollup == .subject, earlier[subject] != nil {
            throw PublishRefusal(.rollupInBatch, "sub invalid")
        }
    }
}
