import WiberBase
import WiberCluster
import WiberDelivery
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Keeps the standby of a mirror or a source behind the standbys of its origins
/// (docs/design/standby.md#reconciliation).
final class CopyOrder {
    /// The message of an origin from which a message of the copy was made.
    private struct Original {
        let topic: ByteString
        let sequence: Sequence
        /// The times at which the origin can have been created.
        let created: ClosedRange<Timestamp>
    }

    /// The time for which a copy waits for an origin that the primary may no longer have.
    private static let patience = Instant.Span.seconds(3)

    private let context: CopyContext
    private let groups: GroupTable
    private let slot: GroupSlot

    /// The settings for which ``origins`` was computed.
    private var copying = TopicConfiguration.Copying()
    private var origins: Set<ByteString> = []
    /// The sequence before which all messages may be stored.
    private var cleared = Sequence.zero
    /// The original of the first message that may not be stored, and the start of the wait.
    private var awaited: (original: Original, since: Instant)?
    /// The first time at which each origin was missing, or was another log.
    private var doubts: [ByteString: Instant] = [:]
    /// Whether the topic copies from itself through others, as of an entry of the meta log.
    private var cycle: (index: LogIndex, exists: Bool)?

    init(_ slot: GroupSlot, _ context: CopyContext) {
        self.context = context
        self.slot = slot
        groups = context.lower.replicas.groups
    }

    /// The time for which the next message has waited for its original; `nil` if none waits.
    var waitingTime: Instant.Span? { awaited.map { context.shard.now.since($0.since) } }

    /// Returns the sequence before which the messages of a part may be stored now.
    func limit(for messages: ArraySlice<ImportedMessage>) -> Sequence {
        followSettings()
        if origins.isEmpty { return Sequence(.max) }
        if Mutant.copyAheadOfOrigin.isOn { return Sequence(.max) }
        var ends: [ByteString: Sequence] = [:]
        if let awaited, mustWait(for: awaited.original, &ends) { return cleared }
        awaited = nil
        for message in messages where message.sequence >= cleared {
            context.scheduler.charge(steps: 8)
            if let original = original(of: message), mustWait(for: original, &ends) {
                awaited = (original, context.shard.now)
                cleared = message.sequence
                return cleared
            }
            cleared = message.sequence.next
        }
        return Sequence(.max)
    }

    private func followSettings() {
        guard let new = groups[slot].configuration.storedSettings?.stream.copying, new != copying
        else { return }
        copying = new
        origins = Set(new.localOrigins.map(\.name))
        awaited = nil
        doubts = [:]
    }

    private func original(of message: ImportedMessage) -> Original? {
        if let mirror = copying.mirror {
            return Original(
                topic: mirror.name,
                sequence: message.sequence,
                created: Timestamp.zero...message.time
            )
        }
        let header = message.body.withUnsafeBytes {
            (try? MessageBody.decode($0)).flatMap(SourceHeader.init)
        }
        guard let header, origins.contains(header.name) else { return nil }
        return Original(
            topic: header.name,
            sequence: header.sequence,
            created: header.origin...header.origin
        )
    }

    /// `ends` has the sequence of each origin before which this call of ``limit(for:)`` need not wait.
    private func mustWait(for original: Original, _ ends: inout [ByteString: Sequence]) -> Bool {
        guard original.sequence >= ends[original.topic] ?? .zero else { return false }
        let end = end(for: original)
        ends[original.topic] = end
        return original.sequence >= end
    }

    /// Returns the next sequence of an origin's standby, or the maximum if waiting would not help.
    private func end(for original: Original) -> Sequence {
        // The topics of a cycle would take turns for every few messages, and never catch up.
        guard !isInCycle else { return Sequence(.max) }
        var end = Sequence.zero
        if let origin = standby(original.topic) {
            let report = context.lower.cluster.reports.current(origin)
            if groups[origin].raft != nil {
                end = groups.withTopic(origin) { $0.appliedNextSequence }
            }
            end = max(end, report?.next ?? .zero)
            let status = report?.origins.first
            let isGone = [.missing, .recreated, .behind].contains(status?.problem)
            let created = Timestamp(groups[origin].configuration.history?.high ?? 0)
            // A restored or promoted origin also has messages from before its creation.
            let isComing = original.created.contains(created) || status?.lag ?? 0 > 0
            if original.sequence < end || isComing && !isGone {
                doubts[original.topic] = nil
                return end
            }
        }
        let since = doubts[original.topic] ?? context.shard.now
        doubts[original.topic] = since
        return context.shard.now.since(since) < Self.patience ? end : Sequence(.max)
    }

    private func standby(_ name: ByteString) -> GroupSlot? {
        groups.slotOfName[TopicName(name, in: groups[slot].account)].flatMap {
            groups[$0].configuration.isSupervised ? $0 : nil
        }
    }

    private var isInCycle: Bool {
        if let cycle, cycle.index == groups.meta.applied { return cycle.exists }
        var reached: Set<GroupSlot> = []
        var unvisited = [slot]
        while let next = unvisited.popLast() {
            let origins =
                groups[next].configuration.storedSettings?.stream.copying.localOrigins ?? []
            context.scheduler.charge(steps: 4 * origins.count)
            unvisited += origins.compactMap { standby($0.name) }.filter {
                reached.insert($0).inserted
            }
        }
        cycle = (groups.meta.applied, reached.contains(slot))
        return reached.contains(slot)
    }
}
