import WiberBase
import WiberSubject

/// Quotas, which make the leader refuse a publish instead of deleting old messages.
///
/// Usage is measured at the end of the log, including uncommitted entries and the open chunk. It
/// excludes messages that the leader has decided to delete, that the publish itself replaces, or
/// that the retention limits on messages and bytes will delete. Dead jobs, schedules and results
/// do not count either.
extension TopicState {
    /// Throws the refusal for a publish that exceeds a quota.
    ///
    /// A publish can replace earlier messages of its subject only if it `isIndexed`.
    mutating func checkQuota(
        _ body: MessageBody,
        _ rollup: PublishConditions.Rollup?,
        isIndexed: Bool
    ) throws(AdmissionRefusal) {
        if Mutant.quotaIgnored.isOn { return }
        if configuration.stream.discardsNewPerSubject, rollup == nil, isIndexed,
            try !CachedSubject(of: body, in: self).replaced(by: nil, in: &self).isEmpty
        {
            throw .quotaOfSubject
        }
        guard !configuration.quota.isUnlimited else { return }
        var usage = rollup == .all ? Usage(messages: 0, bytes: 0) : openUsage
        usage.messages &+= 1
        usage.bytes &+= UInt64(body.encodedLength)
        // The exact count below is expensive, and only needed near the quota.
        guard let refusal = excess(usage) else { return }
        guard rollup != .all else { throw refusal }
        let subject = CachedSubject(of: body, in: self)
        let rows = isIndexed ? try subject.replaced(by: rollup, in: &self) : []
        if let refusal = excess(usage, replacing: rows) { throw refusal }
    }

    /// Like ``excess(_:)``, without `rows` and the other messages that are about to be deleted.
    mutating func excess(
        _ total: Usage,
        replacing rows: [MessageIndex.Row]
    ) -> AdmissionRefusal? {
        var usage = total
        let queued = removals.queuedTotals(from: openFirst)
        usage.messages -= min(usage.messages, queued.messages)
        usage.bytes -= min(usage.bytes, queued.bytes)
        let floor = floor
        let replaced = rows.filter { $0.sequence < floor }
        usage.remove(replaced)
        removeHead(&usage, except: Set(replaced.map(\.sequence)))
        return excess(usage)
    }

    /// Subtracts the oldest messages that the limits on messages and bytes will delete.
    private func removeHead(_ usage: inout Usage, except gone: Set<Sequence>) {
        guard configuration.keepFrom == nil, !limitsWait else { return }
        let limits = configuration.retention
        for position in 0..<head.count {
            guard
                usage.messages > limits.maxMessages ?? .max
                    || usage.size(in: configuration) > limits.maxBytes ?? .max
            else { return }
            let row = head[position]
            guard isLive(row.sequence), !gone.contains(row.sequence) else { continue }
            usage.remove([MessageIndex.Row(sequence: row.sequence, length: row.length)])
        }
    }

    /// The number of messages and their counted size, once the open chunk is stored.
    public var admittedUsage: (messages: UInt64, bytes: UInt64) {
        (openUsage.messages, openUsage.size(in: configuration))
    }

    /// The usage once the open chunk is stored, without subtracting queued deletions.
    var openUsage: Usage {
        guard let (first, bytesBefore) = openChunk.rollup else {
            return Usage(
                messages: tail.liveMessages &+ UInt64(openChunk.count),
                bytes: tail.liveBytes &+ openChunk.bodyBytes
            )
        }
        return Usage(
            messages: openChunk.next.rawValue - first.rawValue,
            bytes: openChunk.bodyBytes - bytesBefore
        )
    }

    func excess(_ usage: Usage) -> AdmissionRefusal? {
        forms.counted(usage).excess(in: configuration, limitsWait: limitsWait)
    }

    /// Whether the dead jobs that stay in a queue would leave no space in its quota, if they counted.
    public var deadJobsFillQuota: Bool {
        let usage = Usage(messages: forms.dead.count &+ 1, bytes: forms.dead.bytes)
        return usage.excess(in: configuration, limitsWait: limitsWait) != nil
    }

    /// Returns whether the quota has space for another message of `length` bytes.
    public mutating func hasQuota(forLength length: Int) -> Bool {
        let more = Usage(
            messages: openUsage.messages &+ 1,
            bytes: openUsage.bytes &+ UInt64(length)
        )
        return excess(more, replacing: []) == nil
    }
}
