import WiberBase
import WiberSubject

/// Enforces quotas, which make the leader refuse a publish instead of deleting old messages.
///
/// Usage is measured at the end of the log, including uncommitted entries and the open chunk. It
/// excludes messages that the leader has decided to delete, that the publish itself replaces, or
/// that the retention limits on messages and bytes will delete. Dead jobs, schedules and results
/// do not count either.
enum QuotaCheck {
    /// Throws the refusal for a publish that exceeds a quota.
    ///
    /// A publish can replace earlier messages of its subject only if it `isIndexed`.
    static func check(
        _ body: MessageBody,
        _ rollup: PublishConditions.Rollup?,
        isIndexed: Bool,
        in topic: inout TopicState
    ) throws(AdmissionRefusal) {
        if Mutant.quotaIgnored.isOn { return }
        if topic.configuration.stream.discardsNewPerSubject, rollup == nil, isIndexed,
            try !CachedSubject(of: body, in: topic).replaced(by: nil, in: &topic).isEmpty
        {
            throw .quotaOfSubject
        }
        guard !topic.configuration.quota.isUnlimited else { return }
        var usage = rollup == .all ? Usage(messages: 0, bytes: 0) : topic.openUsage
        usage.messages &+= 1
        usage.bytes &+= UInt64(body.encodedLength)
        // The exact count below is expensive, and only needed near the quota.
        guard let refusal = excess(usage, in: topic) else { return }
        guard rollup != .all else { throw refusal }
        let subject = CachedSubject(of: body, in: topic)
        let rows = isIndexed ? try subject.replaced(by: rollup, in: &topic) : []
        if let refusal = excess(usage, replacing: rows, in: &topic) { throw refusal }
    }

    /// Like ``excess(_:in:)``, without `rows` and the other messages that are about to be deleted.
    static func excess(
        _ total: Usage,
        replacing rows: [MessageIndex.Row],
        in topic: inout TopicState
    ) -> AdmissionRefusal? {
        var usage = total
        let queued = topic.removals.queuedTotals(from: topic.openFirst)
        usage.messages -= min(usage.messages, queued.messages)
        usage.bytes -= min(usage.bytes, queued.bytes)
        let floor = topic.floor
        let replaced = rows.filter { $0.sequence < floor }
        usage.remove(replaced)
        removeHead(&usage, except: Set(replaced.map(\.sequence)), in: topic)
        return excess(usage, in: topic)
    }

    static func excess(_ usage: Usage, in topic: TopicState) -> AdmissionRefusal? {
        topic.forms.counted(usage).excess(in: topic.configuration, limitsWait: topic.limitsWait)
    }

    /// Subtracts the oldest messages that the limits on messages and bytes will delete.
    private static func removeHead(
        _ usage: inout Usage,
        except gone: Set<Sequence>,
        in topic: TopicState
    ) {
        guard topic.configuration.keepFrom == nil, !topic.limitsWait else { return }
        let limits = topic.configuration.retention
        for position in 0..<topic.head.count {
            guard
                usage.messages > limits.maxMessages ?? .max
                    || usage.size(in: topic.configuration) > limits.maxBytes ?? .max
            else { return }
            let row = topic.head[position]
            guard topic.isLive(row.sequence), !gone.contains(row.sequence) else { continue }
            usage.remove([MessageIndex.Row(sequence: row.sequence, length: row.length)])
        }
    }
}
