import WiberBase
import WiberReplica
import WiberTopic

/// Admits the publishes to a queue with `ids: uuid` (decision 155).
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
        if JobMutant.uuidFromClock.isOn { time = context.now }
        return JobRules.withUUID(JobUUID(created: time, in: source), in: job) {
            add($0, conditions, key, &context)
        }
    }

    /// Returns the UUID of the job that a publish has stored or repeats, if its queue gives those.
    @inline(__always)
    func uuid(after admission: Admission?, _ key: PublishRun.Key, _ context: Context) -> JobUUID? {
        guard let source = context.rules.uuids else { return nil }
        if case .accepted(_, let time) = admission { return JobUUID(created: time, in: source) }
        guard case .duplicate = admission, let digest = key.digest,
            case .known(let earlier) = key.older,
            let first = topics[context.slot].ids.newestRecord(of: digest, onDisk: earlier)
        else { return nil }
        if JobMutant.duplicateGetsOwnUUID.isOn { return JobUUID(created: context.now, in: source) }
        return JobUUID(created: first.time, in: source)
    }
}
