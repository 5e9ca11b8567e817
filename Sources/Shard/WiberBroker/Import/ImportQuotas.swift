import WiberAuth
import WiberBackup
import WiberBase
import WiberCluster
import WiberConsumer
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Applies the limits of an account and of the node to imported data, for the ``ImportValidator``.
///
/// A few bytes of an import can describe much state, such as a gap of a billion sequences or
/// thousands of unacknowledged messages. That state counts, and not the size of its description.
struct ImportQuotas {
    /// The size up to which a topic's state is not added to that of its account, in bytes.
    private static let negligibleBytes = 64 << 10
    /// The bytes for gaps that every account may use, however little storage it has.
    private static let gapBytesMin: UInt64 = 16 << 20
    /// The number of sequences that share one bitmap of deletions, and its size in bytes.
    private static let bitmap: (sequences: UInt64, bytes: UInt64) = (4_096, 576)
    /// The `max_ack_pending` of the consumer that a node creates for a copy.
    private static let copyAckPendingMax: UInt64 = 1_000

    private let shard: ShardContext
    private let groups: GroupTable
    private let quotas: AccountQuotas
    private let consumerLog: ConsumerLog

    init(_ lower: BrokerDependencies, _ consumerLog: ConsumerLog) {
        shard = lower.shard
        groups = lower.replicas.groups
        quotas = lower.cluster.quotas
        self.consumerLog = consumerLog
    }

    // MARK: Messages

    func checkStorage(adding added: BackupTotals, _ slot: GroupSlot) throws(ImportRefusal) {
        guard let allowance = quotas.allowance(slot) else { return }
        guard added.messages > 0 else {
            // Remnants are no messages, but their digests take space.
            if quotas.space(slot)?.isOverfull == true { throw storageRefusal("data", slot) }
            return
        }
        let (messages, bytes) = groups.withTopic(slot) { $0.importTotals }
        let size = groups[slot].configuration.stream.size(
            messages: messages &+ added.messages,
            bodies: bytes &+ added.bytes
        )
        guard allowance.admits(size: size) else { throw storageRefusal("data", slot) }
    }

    /// Refuses any block of a restore if the account's files are far beyond its limit.
    ///
    /// A block can grow the log without adding anything that counts, for example by repeating a
    /// consumer.
    func checkFiles(_ slot: GroupSlot) throws(ImportRefusal) {
        if quotas.space(slot)?.refusesRestores == true { throw storageRefusal("data", slot) }
    }

    func didGrow(_ slot: GroupSlot) { quotas.didGrow(slot) }

    /// Refuses rising sequences if the record of the account's gaps would exceed its storage limit.
    func checkGaps(before sequences: [Sequence], _ slot: GroupSlot) throws(ImportRefusal) {
        guard let limit = quotas.sizeLimit(slot), let first = sequences.first else { return }
        // An empty topic only moves its head.
        var previous = groups.withTopic(slot) {
            $0.importTotals.messages == 0 ? first : $0.importNext.previous
        }.rawValue
        var added: UInt64 = 0
        for next in sequences.lazy.map(\.rawValue) where next > previous {
            if next > previous + 1, next / Self.bitmap.sequences > previous / Self.bitmap.sequences
            {
                added += Self.bitmap.bytes + Self.logBytes(ofGap: next - previous)
            }
            previous = next
        }
        guard added > 0, added + gapBytes(slot) > Self.negligibleBytes else { return }
        let slots = quotas.slots(of: groups[slot].account)
        shard.work.charge(steps: slots.count)
        guard slots.reduce(added, { $0 + gapBytes($1) }) > max(limit, Self.gapBytesMin) else {
            return
        }
        throw storageRefusal("record of the deleted messages", slot)
    }

    private func gapBytes(_ slot: GroupSlot) -> UInt64 {
        groups.withTopic(slot) {
            UInt64($0.removalByteCount) + Self.logBytes(ofGap: $0.removedCount)
        }
    }

    private static func logBytes(ofGap count: UInt64) -> UInt64 {
        count / UInt64(Removal.countMax) * UInt64(Removal.size)
    }

    private func storageRefusal(_ noun: String, _ slot: GroupSlot) -> ImportRefusal {
        shard.tenancy.noteRefusal(by: .storage, in: groups[slot].account)
        return ImportRefusal(
            "The \(noun) exceeds the account's limit on storage. Free space, or raise max_disk or"
                + " max_memory. Then try again.",
            problem: .full
        )
    }

    // MARK: Consumers

    /// Checks the consumers that a topic has after a piece, which replaces those in a `range`.
    ///
    /// A limit refuses only growth, so that a standby at its limit still learns of acknowledgements.
    func check(
        _ piece: CheckpointPiece,
        of source: String,
        _ slot: GroupSlot,
        range: (start: OutlinePosition, end: OutlinePosition)?
    ) throws(ImportRefusal) {
        let start = "The \(source)'s consumers"
        let present = consumerLog.consumers(slot)?.all ?? []
        let defined = Set(piece.configurations.map(\.name))
        let kept = present.filter {
            let name = $0.definition.configuration.name
            return !defined.contains(name)
                && range.map { $0.start.covers(name, before: $0.end) } != true
        }
        let count = kept.count + defined.count
        let ackPendingMax = quotas.limits(slot)?.ackPending ?? 0
        // The node creates the consumers of copies and delay queues itself, whatever the limits are.
        let exempt = groups[slot].configuration.intended.delayTarget == nil ? 0 : 1
        guard count <= max(present.count, exempt) || quotas.admits(consumers: count, slot) else {
            throw ImportRefusal(
                "\(start) exceed the account's max_consumers. Raise it to \(count)."
            )
        }
        for new in piece.configurations where ackPendingMax > 0 && new.ackPendingMax > ackPendingMax
        {
            let old = consumerLog.consumers(slot)?[new.name]?.definition.configuration.ackPendingMax
            guard new.ackPendingMax > max(old ?? 0, new.servesCopy ? Self.copyAckPendingMax : 0)
            else { continue }
            throw ImportRefusal(
                "\(start) exceed the account's max_ack_pending. Raise it to \(new.ackPendingMax)."
            )
        }
        let outside =
            range.flatMap { consumerLog.consumers(slot)?.bytesOutside(from: $0.start, to: $0.end) }
            ?? 0
        let bytes = piece.configurations.reduce(size(of: kept) + outside + piece.memoryBytes) {
            $0 + $1.storedBytes
        }
        guard bytes > size(of: present) else { return }
        if quotas.space(slot)?.isOverfull == true {
            throw storageRefusal("state of the consumers", slot)
        }
        guard hasMemory(for: bytes, slot) else {
            throw ImportRefusal(
                "\(start) need more than consumer_memory, or than the account's share of it."
            )
        }
    }

    /// Whether a topic's consumers fit beside those of the account's other topics on this leader.
    private func hasMemory(for bytes: Int, _ slot: GroupSlot) -> Bool {
        let limit = shard.configuration.memory.consumers
        guard shard.tenancy.hasTenants, bytes > Self.negligibleBytes else { return bytes <= limit }
        let own = quotas.slots(of: groups[slot].account).filter {
            $0 != slot && groups[$0].isLeader
        }
        .reduce(bytes) { $0 + size(of: consumerLog.consumers($1)?.all ?? []) }
        return own <= limit && shard.tenancy.isFair(own: own, free: limit - own)
    }

    private func size(of consumers: [StoredConsumer]) -> Int {
        shard.work.charge(steps: 1 + 2 * consumers.count)
        return consumers.reduce(0) {
            $0 + $1.memoryBytes + $1.definition.configuration.storedBytes
        }
    }
}
