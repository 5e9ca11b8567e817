import WiberBase
import WiberReplica
import WiberTopic

/// Admits the publishes to a queue with `ids: uuid` (docs/design/sqs.md#queue-features).
extension PublishAdmission {
    /// Passes a rewritten publish to the topic's state, with a UUID if its queue gives those.
    ///
    /// The UUID has the job's timestamp, which is certain only directly before the admission.
    @inline(__always)
    func add(
        publish body: MessageBody,
        _ conditions: PublishConditions,
        _ key: PublishRun.Key,
        _ context: inout Context
    ) -> Admission? {
        guard let source = context.rules.uuids else { return add(body, conditions, key, &context) }
        return add(job: body, source, conditions, key, &context)
    }

    private func add(
        job: MessageBody,
        _ source: JobUUID.Source,
        _ conditions: PublishConditions,
        _ key: PublishRun.Key,
        _ context: inout Context
    ) -> Admission? {
        var time = topics[context.slot].nextTime(at: context.now)
        if Mutant.uuidFromClock.isOn { time = context.now }
        return JobRules.withUUID(JobUUID(created: time, in: source), in: job) {
            add($0, conditions, key, &context)
        }
    }

    /// Gives each publish to a FIFO queue the key under which the queue has last stored its ID.
    ///
    /// The setting `dedup_scope` can change, and each ID keeps the scope that it was stored in
    /// (docs/design/sqs.md#fifo-queues).
    ///
    /// - Returns: `false` if IDs must first be read from disk.
    func findKeysInBothScopes(
        _ run: inout PublishRun,
        _ context: Context,
        _ digester: Digester,
        find: (Digest128) -> PublishRun.Key
    ) -> Bool {
        var isKnown = true
        for index in run.keys.indices {
            let body = run.publishes[index].body
            guard let own = run.keys[index].digest.map(find),
                let other = context.rules.dedup.digestInOtherScope(of: body, digester).map(find)
            else { continue }
            guard let ownTime = timeOfOriginal(own, context),
                let otherTime = timeOfOriginal(other, context)
            else {
                run.keys[index].older = .unknown
                isKnown = false
                continue
            }
            run.keys[index] = otherTime > ownTime ? other : own
        }
        return isKnown
    }

    /// Returns the time of the job that has a key; zero if none has, and `nil` if that is unknown.
    private func timeOfOriginal(_ key: PublishRun.Key, _ context: Context) -> Timestamp? {
        guard case .known(let earlier) = key.older else { return nil }
        let record = topics[context.slot].ids.original(of: key.digest, earlier, at: context.now)
        return record?.time ?? .zero
    }

    /// Returns the UUID of the job that a publish has stored or repeats, if its queue gives those.
    @inline(__always)
    func uuid(
        after admission: Admission?,
        _ key: PublishRun.Key,
        originalTime: Timestamp?,
        _ context: Context
    ) -> JobUUID? {
        guard let source = context.rules.uuids else { return nil }
        if let originalTime { return JobUUID(created: originalTime, in: source) }
        if case .accepted(_, let time) = admission { return JobUUID(created: time, in: source) }
        guard case .duplicate = admission, let digest = key.digest,
            case .known(let earlier) = key.older,
            let first = topics[context.slot].ids.newestRecord(of: digest, onDisk: earlier)
        else { return nil }
        if Mutant.duplicateGetsOwnUUID.isOn { return JobUUID(created: context.now, in: source) }
        return JobUUID(created: first.time, in: source)
    }
}
