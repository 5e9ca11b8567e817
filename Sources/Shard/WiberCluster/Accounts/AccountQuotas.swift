package import WiberAuth
package import WiberBase
package import WiberMeta
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Measures the topics of each account, and compares them with its limits
/// (docs/design/accounts.md#limits-and-fairness).
///
/// The meta leader decides on settings, so concurrent commands cannot exceed a limit together. Each
/// topic's leader decides on messages, and knows other leaders' topics from their reports.
package final class AccountQuotas {
    private let shard: ShardContext
    private let groups: GroupTable
    private let meta: MetaStore
    private let reports: TopicReports
    private let diskUsage: DiskUsage

    /// A leader reports at once when its topic has grown by this fraction of the account's limit.
    private static let reportsPerLimit: UInt64 = 64
    /// The time for which a measurement stays valid, in nanoseconds for each topic in it.
    ///
    /// Measuring thus takes a small, fixed part of the node's time.
    private static let validityPerTopic: UInt64 = 50_000

    /// The topics that share one limit on storage.
    private struct Pool: Hashable {
        let account: AccountName
        let isMemory: Bool
        /// The number of replicas; `nil` if the account has no tiers.
        let tier: Int?

        func copies(ofReplicas count: Int) -> Int { tier == nil ? max(1, count) : 1 }
    }

    /// The sizes of the topics of a pool, in bytes.
    private final class Measurement {
        var sizes: [GroupSlot: UInt64] = [:]
        var total: UInt64 = 0
        var expiry = Instant.zero
        var space: AccountDiskUse

        init(_ space: AccountDiskUse) { self.space = space }

        func set(_ size: UInt64, _ slot: GroupSlot) {
            total = total &- (sizes.updateValue(size, forKey: slot) ?? 0) &+ size
        }
    }

    private var index: (version: UInt64, slots: [AccountName: [GroupSlot]]) = (0, [:])
    private var measurements: [Pool: Measurement] = [:]

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ reports: TopicReports,
        _ usage: DiskUsage
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        self.meta = meta
        self.reports = reports
        diskUsage = usage
    }

    // MARK: Usage

    /// The topics, consumers and bytes of an account; the cost is linear in its topics.
    package func usage(of account: AccountName) -> AccountUsage {
        var usage = AccountUsage()
        for slot in slots(of: account) {
            let (topic, bytes) = (groups[slot].configuration, committedSize(slot))
            let consumers = reports.consumerCount(slot)
            usage.total.add(topic, bytes: bytes, consumers: consumers, copies: topic.replicas)
            usage.tiers[topic.replicas, default: TopicUsage()]
                .add(topic, bytes: bytes, consumers: consumers, copies: 1)
        }
        return usage
    }

    /// The limits that apply to a topic; `nil` if its account has none for it.
    package func limits(_ slot: GroupSlot) -> TopicLimits? {
        limits(in: groups[slot].account, replicas: groups[slot].configuration.replicas)
    }

    /// The limits for an account's topics with this number of replicas; `nil` if it has none.
    package func limits(in account: AccountName, replicas: Int) -> TopicLimits? {
        guard shard.tenancy.isEnabled else { return nil }
        return shard.accounts[account]?.jetStream?.limits(replicas: replicas)
    }

    /// Whether a topic may have `count` consumers; the metrics count a refusal.
    package func admits(consumers count: Int, _ slot: GroupSlot) -> Bool {
        guard count > limits(slot)?.consumers ?? .max else { return true }
        shard.tenancy.noteRefusal(by: .consumers, in: groups[slot].account)
        return false
    }

    /// The topics of an account.
    package func slots(of account: AccountName) -> [GroupSlot] {
        if index.version != groups.topicsVersion {
            index = (groups.topicsVersion, [:])
            measurements = [:]
            for slot in groups.indices where slot != .meta && !groups[slot].isVacant {
                index.slots[groups[slot].account, default: []].append(slot)
            }
        }
        return index.slots[account] ?? []
    }

    /// The size of the local replica, or the leader's report if that is newer.
    private func committedSize(_ slot: GroupSlot) -> UInt64 {
        let (group, report) = (groups[slot], groups[slot].isLeader ? nil : reports.received(slot))
        let own = groups.withTopic(slot) { (next: $0.appliedNextSequence, bytes: $0.countedBytes) }
        return group.raft != nil && own.next >= report?.next ?? .zero
            ? own.bytes : report?.bytes ?? 0
    }

    // MARK: Settings

    /// The reason why a command would take an account beyond its limits, or `nil`.
    package func refusal(of command: MetaCommand) -> (account: AccountName, cause: QuotaRefusal)? {
        guard shard.tenancy.isEnabled else { return nil }
        var topic: TopicConfiguration
        if case .createTopic(let new, _) = command {
            topic = new
            guard meta.state.group(named: new.qualifiedName) == nil else { return nil }
        } else if case .updateTopic(_, from: _, to: let new) = command {
            topic = new
        } else if case .resize(let group, let nodes) = command, let record = meta.state.topic(group)
        {
            topic = record.configuration
            topic.replicas = nodes.count
        } else {
            return nil
        }
        return refusal(of: topic).map { (topic.account, $0) }
    }

    /// The reason why a topic cannot be created with these settings or changed to them, or `nil`.
    ///
    /// `planned` are the new topics that are not applied yet. A change is refused only for what it
    /// adds, so that an account can get back below a limit that was lowered.
    package func refusal(
        of topic: TopicConfiguration,
        besides planned: [TopicConfiguration] = []
    ) -> QuotaRefusal? {
        guard shard.tenancy.isEnabled else { return nil }
        let slot = groups.slotOfName[topic.qualifiedName]
        let old =
            meta.isRehearsing
            ? meta.state.record(named: topic.qualifiedName)?.configuration
            : slot.map { groups[$0].configuration }
        if let old, old.replicas == topic.replicas, old.reservedBytes == topic.reservedBytes,
            old.stream.isMemory == topic.stream.isMemory
        {
            return nil
        }
        guard let all = shard.accounts[topic.account]?.jetStream else { return .noJetStream }
        guard let limits = all.limits(replicas: topic.replicas) else {
            return .noTier(replicas: topic.replicas)
        }
        guard limits != TopicLimits() else { return nil }
        let pool = Self.pool(of: topic, all)
        let isJoining = old.map { Self.pool(of: $0, all) != pool } ?? true
        if isJoining || old?.reservedBytes != topic.reservedBytes,
            let refusal = Self.refusal(ofMaxBytesOf: topic, limits)
        {
            return refusal
        }
        // The table of groups knows nothing of a plan, so all its topics count as planned.
        let planned = meta.isRehearsing ? settings(ofAllBut: topic.qualifiedName) : planned
        let others = (meta.isRehearsing ? [] : slots(of: topic.account)).filter {
            $0 != slot && (pool.tier == nil || groups[$0].configuration.replicas == pool.tier)
        }
        shard.work.charge(steps: others.count)
        let new = planned.filter {
            $0.account == topic.account && (pool.tier == nil || $0.replicas == pool.tier)
        }
        if isJoining, let most = limits.topics, others.count + new.count >= most {
            return .topics(limit: most)
        }
        guard let limit = limits.bytes(isMemory: pool.isMemory) else { return nil }
        let size = slot.map(committedSize) ?? 0
        let before = isJoining ? TopicUsage() : Self.usage(of: old ?? topic, size, pool)
        var after = Self.usage(of: topic, size, pool)
        // As in nats-server, a new topic without max_bytes needs one byte that is not reserved.
        if isJoining, topic.reservedBytes == nil, topic.owner == nil {
            after.reserved.add(1, copies: 1, isMemory: pool.isMemory)
        }
        return exceeds(limit, from: before, to: after, others, new, pool)
            ? .storage(limit: limit, isMemory: pool.isMemory) : nil
    }

    /// Like ``refusal(of:besides:)``, for a topic that a publish creates, unless it is configured.
    package func refusal(
        ofImplicit topic: TopicConfiguration,
        besides planned: [TopicConfiguration] = []
    ) -> QuotaRefusal? {
        guard let refusal = refusal(of: topic, besides: planned) else { return nil }
        return shard.configuration.topics.contains { $0.qualifiedName == topic.qualifiedName }
            ? nil : refusal
    }

    private func settings(ofAllBut topic: TopicName) -> [TopicConfiguration] {
        meta.state.topics(of: topic.account, withSupervisor: true).compactMap {
            $0.configuration.name == topic.name ? nil : $0.configuration
        }
    }

    private static func refusal(
        ofMaxBytesOf topic: TopicConfiguration,
        _ limits: TopicLimits
    ) -> QuotaRefusal? {
        guard let bytes = topic.reservedBytes else {
            return limits.requiresMaxBytes && topic.owner == nil ? .needsMaxBytes : nil
        }
        let most = (topic.stream.isMemory ? limits.memoryTopicBytes : limits.diskTopicBytes) ?? .max
        return bytes > most ? .maxBytes(limit: most) : nil
    }

    /// Whether a topic's reservation or its stored bytes grow, and take the pool beyond `limit`.
    private func exceeds(
        _ limit: UInt64,
        from before: TopicUsage,
        to after: TopicUsage,
        _ others: [GroupSlot],
        _ planned: [TopicConfiguration],
        _ pool: Pool
    ) -> Bool {
        func grows(_ part: (TopicUsage) -> TopicUsage.Storage) -> Bool {
            part(after)[isMemory: pool.isMemory] > part(before)[isMemory: pool.isMemory]
        }
        let (reservesMore, storesMore) = (grows(\.reserved), grows(\.used))
        guard reservesMore || storesMore else { return false }
        var total = after
        func add(_ topic: TopicConfiguration, _ bytes: UInt64) {
            total.add(
                topic,
                bytes: bytes,
                consumers: 0,
                copies: pool.copies(ofReplicas: topic.replicas)
            )
        }
        for slot in others { add(groups[slot].configuration, committedSize(slot)) }
        for topic in planned {
            add(topic, groups.slotOfName[topic.qualifiedName].map(committedSize) ?? 0)
        }
        return reservesMore && total.reserved[isMemory: pool.isMemory] > limit
            || storesMore && total.used[isMemory: pool.isMemory] > limit
    }

    private static func usage(
        of topic: TopicConfiguration,
        _ bytes: UInt64,
        _ pool: Pool
    ) -> TopicUsage {
        var usage = TopicUsage()
        usage.add(
            topic,
            bytes: bytes,
            consumers: 0,
            copies: pool.copies(ofReplicas: topic.replicas)
        )
        return usage
    }

    private static func pool(
        of topic: borrowing TopicConfiguration,
        _ limits: JetStreamLimits
    ) -> Pool {
        Pool(
            account: topic.account,
            isMemory: topic.stream.isMemory,
            tier: limits.tiers.isEmpty ? nil : topic.replicas
        )
    }

    // MARK: Messages

    /// How far a topic that this node leads may grow; `nil` if its account's storage has no limit.
    package func allowance(_ slot: GroupSlot) -> StorageAllowance? {
        guard let (pool, limit) = storageLimit(slot) else { return nil }
        let measurement = measure(pool, limit: limit)
        let others = measurement.total &- (measurement.sizes[slot] ?? 0)
        let copies = UInt64(pool.copies(ofReplicas: groups[slot].configuration.replicas))
        func share(of limit: UInt64) -> UInt64 { (limit - min(limit, others)) / copies }
        let extended = share(of: min(limit, .max / 2) * 2)
        // The IDs of a mirror or a standby expire only while it goes on importing.
        let follows = groups.withSettings(slot) { $0.importsMessages && !$0.isRestoring }
        guard !(follows ? measurement.space.isOverfull : measurement.space.isFull) else {
            let most = measurement.space.isOverfull ? 0 : extended
            return StorageAllowance(sizeMax: 0, extendedSizeMax: most, replacingSize: .max)
        }
        return StorageAllowance(
            sizeMax: share(of: limit),
            extendedSizeMax: extended,
            replacingSize: groups[slot].configuration.replacingSize
        )
    }

    /// The disk space of the topics that share a topic's limit; `nil` without a limit.
    package func space(_ slot: GroupSlot) -> AccountDiskUse? {
        storageLimit(slot).map { measure($0.pool, limit: $0.bytes).space }
    }

    /// Like ``space(_:)``, for a topic of a plan, which need not exist yet.
    package func space(of topic: TopicConfiguration) -> AccountDiskUse? {
        storageLimit(of: topic).map { measure($0.pool, limit: $0.bytes).space }
    }

    /// The size that a topic could reach if it were its account's only one; `nil` without a limit.
    package func sizeLimit(_ slot: GroupSlot) -> UInt64? {
        storageLimit(slot).map {
            $0.bytes / UInt64($0.pool.copies(ofReplicas: groups[slot].configuration.replicas))
        }
    }

    /// Updates the account's total, after messages were admitted within an ``allowance(_:)``.
    package func didGrow(_ slot: GroupSlot) {
        guard let (pool, _) = storageLimit(slot) else { return }
        measurements[pool]?.set(size(slot, in: pool), slot)
    }

    /// Reports a topic early if it has grown much, so that the other leaders know the space left.
    package func didCommit(in slot: GroupSlot) {
        guard shard.tenancy.isEnabled, slot != .meta else { return }
        shard.tenancy.noteWork(for: groups[slot].account, at: shard.now)
        guard groups[slot].isLeader, let (pool, limit) = storageLimit(slot) else { return }
        let copies = UInt64(pool.copies(ofReplicas: groups[slot].configuration.replicas))
        let step = limit / Self.reportsPerLimit / copies
        if committedSize(slot) > (reports.lastSent(slot)?.bytes ?? 0) &+ step {
            reports.sendNow(slot)
        }
    }

    private func storageLimit(_ slot: GroupSlot) -> (pool: Pool, bytes: UInt64)? {
        shard.tenancy.isEnabled ? storageLimit(of: groups[slot].configuration) : nil
    }

    private func storageLimit(
        of topic: borrowing TopicConfiguration
    ) -> (pool: Pool, bytes: UInt64)? {
        guard shard.tenancy.isEnabled, let account = shard.accounts[topic.account] else {
            return nil
        }
        let pool = Self.pool(of: topic, account.jetStream ?? JetStreamLimits())
        guard let limits = account.jetStream?.limits(replicas: topic.replicas) else {
            // The account has lost JetStream or the tier, unless the operator has declared the topic.
            let name = topic.qualifiedName
            return shard.configuration.topics.contains { $0.qualifiedName == name }
                ? nil : (pool, 0)
        }
        return limits.bytes(isMemory: pool.isMemory).map { (pool, $0) }
    }

    private func measure(_ pool: Pool, limit: UInt64) -> Measurement {
        let slots = slots(of: pool.account)
        if let known = measurements[pool], shard.now < known.expiry { return known }
        let slack = shard.configuration.cleanup.reclaimBytesMin
        let measurement = Measurement(AccountDiskUse(limit: limit, reclaimBytesMin: slack))
        for slot in slots
        where groups[slot].configuration.stream.isMemory == pool.isMemory
            && (pool.tier == nil || groups[slot].configuration.replicas == pool.tier)
        {
            measurement.set(size(slot, in: pool), slot)
            let copies = pool.copies(ofReplicas: groups[slot].configuration.replicas)
            measurement.space.add(diskUse(slot), copies: copies)
        }
        shard.work.charge(steps: 4 * slots.count)
        measurement.expiry =
            shard.now + Instant.Span(nanoseconds: Self.validityPerTopic * UInt64(slots.count))
        measurements[pool] = measurement
        return measurement
    }

    /// The space that a topic takes on its leader, as far as this node knows.
    private func diskUse(_ slot: GroupSlot) -> DiskUse {
        guard !groups[slot].isLeader, let report = reports.received(slot) else {
            return diskUsage.local(slot)
        }
        return report.disk
    }

    /// The bytes that a topic adds to its pool, with the messages that are not committed yet.
    private func size(_ slot: GroupSlot, in pool: Pool) -> UInt64 {
        let bytes =
            groups[slot].isLeader
            ? groups.withTopic(slot) { $0.admittedUsage.bytes } : committedSize(slot)
        let copies = pool.copies(ofReplicas: groups[slot].configuration.replicas)
        return min(bytes, groups[slot].configuration.replacingSize) &* UInt64(copies)
    }
}

extension JetStreamLimits {
    /// The limits for topics with this number of replicas; `nil` if no tier allows that number.
    fileprivate func limits(replicas: Int) -> TopicLimits? { tiers.isEmpty ? all : tiers[replicas] }
}

extension TopicLimits {
    /// Topics with memory storage are on disk too, so they get the disk's limit if they have none.
    fileprivate func bytes(isMemory: Bool) -> UInt64? {
        isMemory ? memoryBytes ?? diskBytes : diskBytes
    }
}
