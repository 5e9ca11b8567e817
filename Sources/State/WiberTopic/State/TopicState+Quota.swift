import WiberBase
import WiberSubject

/// Quotas, which make the leader refuse a publish instead of deleting old messages.
///
/// Usage is measured at the end of the log, including uncommitted entries and the open chunk. It
/// excludes messages that the leader has decided to delete, that the publish itself replaces, or
/// that the retention limits on messages and bytes will delete.
extension TopicState {
    /// The refusal for a publish that exceeds a quota, or `nil` if it fits.
    ///
    /// A publish can replace earlier messages of its subject only if it `isIndexed`.
    mutating func overQuota(
        _ body: MessageBody,
        _ rollup: PublishConditions.Rollup?,
        isIndexed: Bool
    ) -> AdmissionRefusal? {
        if Mutant.quotaIgnored.isOn { return nil }
        if configuration.stream.discardsNewPerSubject, rollup == nil, isIndexed,
            !replacedMessages(by: body, nil).isEmpty
        {
            return .quotaOfSubject
        }
        guard !configuration.quota.isUnlimited else { return nil }
        let length = UInt64(body.encodedLength)
        if rollup == .all { return excess(Usage(messages: 1, bytes: length)) }
        var usage = openUsage
        usage.messages &+= 1
        usage.bytes &+= length
        // The exact count below is expensive, and only needed near the quota.
        guard excess(usage) != nil else { return nil }
        return excess(usage, replacing: isIndexed ? replacedMessages(by: body, rollup) : [])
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
        usage.excess(in: configuration, limitsWait: limitsWait)
    }

    /// The earlier messages of the same subject that `count` publishes delete.
    mutating func replacedMessages(
        by body: MessageBody,
        _ rollup: PublishConditions.Rollup?,
        adding count: UInt64 = 1
    ) -> [MessageIndex.Row] {
        guard let number = number(of: body) else { return [] }
        let end = openChunk.next
        if rollup == .subject {
            return decide { index, isGone in
                index.oldest(number, before: end, keep: 0, most: .max, isGone: isGone)
            }
        }
        guard let limit = configuration.retention.maxPerSubject, !limitsWait else { return [] }
        return decide { index, isGone in
            index.excess(
                number,
                limit: limit - min(limit, count),
                most: Self.excessMax,
                isGone: isGone
            )
        }
    }
}
