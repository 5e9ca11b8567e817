package import WiberBase
import WiberCluster
import WiberConsumer
import WiberJetStream
package import WiberPeerProtocol
import WiberReplica
import WiberShardContext

/// Keeps a logged consumer for each copy of a work queue or an interest topic, as its leader.
///
/// The consumer delivers nothing. It makes the topic keep messages until the copy has committed
/// them, and is deleted together with the copy. A copy may instead name a consumer that a user has
/// created, on an origin with any retention.
package final class CopyConsumers {
    private let groups: GroupTable
    private let lookups: TopicLookups
    private let consumers: ConsumerService

    private static let prefix = ConsumerConfiguration.copyPrefix
    private static let copyKey = ConsumerConfiguration.copyKey

    /// The index of the meta log at which each topic's consumers were last checked, by slot.
    private var checkedAt: [GroupSlot: LogIndex] = [:]

    package init(_ consumers: ConsumerService) {
        groups = consumers.context.lower.replicas.groups
        lookups = consumers.context.lower.cluster.lookups
        self.consumers = consumers
    }

    /// Acknowledges what the copy has committed, and returns why the request must fail, if it must.
    ///
    /// If the request names a consumer, it gets that consumer's filters and position.
    package func follow(
        _ request: inout OriginRequest,
        _ topic: TopicConsumers
    ) -> OriginStatus.Problem? {
        guard request.copy != OriginRequest.noCopy else { return nil }
        return request.consumer.isEmpty ? followKept(request, topic) : followNamed(&request, topic)
    }

    private func followNamed(
        _ request: inout OriginRequest,
        _ topic: TopicConsumers
    ) -> OriginStatus.Problem? {
        guard let consumer = topic[request.consumer] else { return .consumerMissing }
        let settings = consumer.definition.configuration
        guard settings.ackPolicy == .flowControl else { return .consumerPolicy }
        guard request.from > .zero else { return nil }
        consumer.acknowledgeUnread(before: request.committed)
        if let end = settings.pauseUntil, end > topic.context.shard.clock.estimate {
            return .consumerPaused
        }
        // A consumer from a snapshot of nats-server can have unacknowledged deliveries.
        let progress = consumer.progress
        let start = progress.unackedCount > 0 ? progress.ackFloor.stream.next : progress.cursor
        request.from = max(request.from, start)
        request.filters = settings.filters.isEmpty ? [">"] : settings.filters
        return nil
    }

    private func followKept(
        _ request: OriginRequest,
        _ topic: TopicConsumers
    ) -> OriginStatus.Problem? {
        let stream = groups[topic.slot].configuration.stream
        guard request.from > .zero, stream.retentionPolicy != .limits || topic.count > 0 else {
            return nil
        }
        guard let reader = groups.slotOfGroup[request.copy].map({ groups[$0].qualifiedName })
        else { return .unavailable }
        let copy =
            reader.account == topic.account ? reader.name : "\(reader.account)/\(reader.name)"
        // Any other copy would take delayed messages away from their topic.
        if stream.isDelayQueue,
            groups.slotOfGroup[request.copy].flatMap({ groups[$0].configuration.delayOrigin?.key })
                != request.key || groups[topic.slot].configuration.delayTarget != copy
        {
            return .consumerRefused
        }
        var settings = ConsumerConfiguration()
        settings.name = Self.name(copy: copy, key: request.key)
        if let consumer = topic[settings.name] {
            // A client can choose the name of a copy so that its hash equals that of another.
            guard consumer.definition.configuration.metadata[Self.copyKey] == copy else {
                return .consumerRefused
            }
            consumer.acknowledgeUnread(before: request.committed)
            return nil
        }
        guard stream.retentionPolicy != .limits else { return nil }
        (settings.isDurable, settings.ackPolicy) = (true, .explicit)
        (settings.ackWait, settings.ackPendingMax) = (30_000_000_000, 1_000)
        (settings.filterSubjects, settings.pull.waitingMax) = (request.filters, 512)
        settings.description = "Acknowledges the messages that topic \(copy) has copied."
        settings.metadata[Self.copyKey] = copy
        let others = topic.all.map(\.definition.configuration.filters)
        var work = 0
        defer { topic.context.shard.work.charge(bytes: work) }
        guard topic.hasMemory, stream.consumersMax == 0 || topic.count < stream.consumersMax,
            // A due message must reach its topic whatever the limits are.
            stream.isDelayQueue
                || topic.context.lower.cluster.quotas.admits(consumers: topic.count + 1, topic.slot),
            stream.retentionPolicy != .workQueue
                || (try? WorkQueueRules.check(settings, besides: others, work: &work)) != nil
        else { return .consumerRefused }
        var start = request.committed > .zero ? request.committed : request.from
        // A restored queue may have due messages that its topic has already.
        if stream.isDelayQueue { start = Sequence(1) }
        topic.create(settings, start: start, latestBefore: .zero).start()
        checkedAt[topic.slot] = nil
        return nil
    }

    /// Deletes the consumers of copies that no longer exist, after any change of the metadata.
    package func sweep(_ slot: GroupSlot) {
        guard let topic = consumers[slot], topic.count > 0, checkedAt[slot] != groups.meta.applied,
            groups[slot].configuration.stream.retentionPolicy != .limits
        else { return }
        checkedAt[slot] = groups.meta.applied
        guard !orphans(in: topic).isEmpty else { return }
        // This node may not know a new copy yet.
        lookups.lookUp { [unowned self] result in
            guard case .current = result, consumers[slot] === topic else {
                groups.requestSweep(of: slot)
                return reset(slot)
            }
            for consumer in orphans(in: topic) { topic.remove(consumer) }
        }
    }

    /// Forgets a topic that this node no longer leads.
    package func reset(_ slot: GroupSlot) { if !checkedAt.isEmpty { checkedAt[slot] = nil } }

    private func orphans(in topic: TopicConsumers) -> [ConsumerRunner] {
        topic.all.filter { consumer in
            let settings = consumer.definition.configuration
            guard settings.name.starts(with: Self.prefix),
                let copy = settings.metadata[Self.copyKey]
            else { return false }
            let origins = groups.slotOfName[TopicName(qualified: copy, default: topic.account)].map
            { groups[$0].configuration.intended.allOrigins }
            return origins?.contains { Self.name(copy: copy, key: $0.key) == settings.name } != true
        }
    }

    /// The name does not depend on the copy's group, so that it survives a restore.
    private static func name(copy: ByteString, key: UInt64) -> ByteString {
        let hash = TopicConfiguration.Origin(name: "\(copy) \(key)").key
        return "\(prefix)\(String(hash, radix: 36))"
    }
}
