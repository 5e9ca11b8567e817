import WiberBackup
import WiberBase
import WiberCluster
import WiberConsumer
import WiberLog
import WiberMeta
import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Gives a standby topic the deletions and the consumers of its origin, as its leader
/// (docs/design/standby.md#following-a-primary).
///
/// It takes one page at a time, and replies once that is committed.
final class OutlineImporter: TopicComponent {
    private struct PageImport {
        let origin: CommandOrigin
        let id: UInt64
        let page: Validated<OutlineBlock>
        /// The page's consumers, until they are in the log.
        var consumers: ConsumerState?
        /// The positions of the topic's origins, until they are in the log.
        var positions: CopyPositions?
        var removed: ArraySlice<Range<Sequence>>
        var isReading = false
    }

    private let shard: ShardContext
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let topics: TopicWriter
    private let meta: MetaStore
    private let commands: CommandRouter
    private let commits: CommitQueue
    private let consumerLog: ConsumerLog
    private let retention: Retention
    private let validator: ImportValidator
    private let consensus: RaftDriver
    private let finisher: OutlineFinisher

    /// The maximum number of chunks in memory whose messages one turn deletes.
    private static let chunksPerTurn = 256

    private var tasks: [GroupSlot: PageImport] = [:]

    init(
        _ lower: BrokerDependencies,
        _ commits: CommitQueue,
        _ consumerLog: ConsumerLog,
        _ retention: Retention,
        _ validator: ImportValidator
    ) {
        self.validator = validator
        meta = lower.cluster.meta
        consensus = lower.replicas.consensus
        finisher = OutlineFinisher(lower, consumerLog, retention)
        (shard, diskReads, groups) = (lower.shard, lower.storage.diskReads, lower.replicas.groups)
        (topics, commands) = (lower.topics, lower.cluster.commands)
        (self.commits, self.consumerLog, self.retention) = (commits, consumerLog, retention)
    }

    /// Accepts an encoded page as the topic's leader, or refuses it.
    func begin(_ bytes: [UInt8], _ slot: GroupSlot, _ origin: CommandOrigin) {
        guard tasks[slot] == nil, consumerLog.mayAppend(slot), consumerLog.isSettled(slot),
            !groups.withTopic(slot, { $0.limitsWait })
        else { return commands.answer(origin, .notNow) }
        func refuse(_ text: String) { commands.refuse(origin, .badState, text) }
        shard.work.charge(bytes: 16 * bytes.count)
        guard let page = try? OutlineBlock(Block.decode(bytes[...])) else {
            return refuse("The block is not a valid outline.")
        }
        let topic = groups[slot].configuration
        // Only the pages that this cluster makes itself have no version.
        guard topic.isProvisional || page.version == 0 else { return refuse(topic.inertText) }
        guard
            page.identity
                == (topic.isProvisional ? topic.restoredFrom : meta.identity(of: groups[slot].id)),
            page.sequences.upperBound <= groups.withTopic(slot, { $0.appliedNextSequence })
                || topic.isFrozen && meta.state.role(of: topic.account).state == .promoting
        else {
            return refuse("The standby does not have the messages that this outline describes.")
        }
        let valid: Validated<OutlineBlock>
        do { valid = try validator.validate(page, slot) } catch { return refuse(error.text) }
        var task = PageImport(
            origin: origin,
            id: shard.token(),
            page: valid,
            removed: page.removed[...]
        )
        if let records = page.consumers?.records {
            task.consumers = ConsumerState()
            try? records.withUnsafeBytes { try task.consumers?.apply($0) }
        }
        task.positions = task.consumers?.positions
        commits.finishChunk(slot)
        guard finisher.begin(page, positions: task.positions, slot) else {
            return refuse("Its leader has changed between two pages of its outline.")
        }
        tasks[slot] = task
        groups.markDirty(slot)
    }

    func isImporting(_ slot: GroupSlot) -> Bool { !tasks.isEmpty && tasks[slot] != nil }

    /// Logs as much of the current page as the log accepts now.
    func advance(_ slot: GroupSlot) {
        guard isImporting(slot), groups[slot].isLeader, var task = tasks.removeValue(forKey: slot)
        else { return }
        guard groups[slot].configuration.hasStoredSettings else {
            return commands.refuse(task.origin, .badState, "The topic has been promoted.")
        }
        if consumerLog.mayAppend(slot) {
            commits.finishChunk(slot)
            guard skip(to: task.page.value.sequences.upperBound, slot) else {
                return commands.refuse(task.origin, .badState, "A mirror is too far ahead of it.")
            }
            logPositions(&task, slot)
            let first = topics[slot].purge(.purge(before: task.page.value.sequences.lowerBound))
            removeMessages(&task, slot)
            retention.logPurge(slot)
            retention.logRemovals(slot)
            let hasLoggedDeletions = groups.withTopic(slot) {
                task.removed.isEmpty && $0.tail.firstSequence >= first && $0.removalQueueCount == 0
            }
            // The consumers come last, because a promotion can end this at any entry, and nothing
            // would remove a work queue's message once its acknowledgement is in the log.
            if hasLoggedDeletions, consumerLog.mayAppend(slot) {
                logConsumers(&task, slot)
                if finisher.finish(task.page.value, slot) {
                    commits.wait(for: groups[slot].lastEntry.index, slot, answering: task.origin)
                    return commits.answerWaiters(slot)
                }
            }
        }
        tasks[slot] = task
        groups.retryLater(slot)
    }

    /// Logs a gap for the sequences that a mirror has passed, or returns `false` if it is too large.
    private func skip(to end: Sequence, _ slot: GroupSlot) -> Bool {
        while groups.withTopic(slot, { $0.importNext }) < end {
            let id = groups[slot].id
            guard let next = try? validator.validate(next: end, slot),
                let entry = groups[slot].nextEntry,
                let gap = groups.withTopic(
                    slot,
                    {
                        try? ImportChunks.importGap(
                            to: next.value,
                            for: $0,
                            group: id,
                            entry: entry
                        )
                    }
                )
            else { return false }
            consensus.propose(slot, gap)
        }
        return true
    }

    private func logConsumers(_ task: inout PageImport, _ slot: GroupSlot) {
        guard let new = task.consumers.take(), let page = task.page.value.consumers,
            let present = consumerLog.consumers(slot)
        else { return }
        shard.work.charge(steps: present.count)
        let records = present.changes(to: new, from: page.start, to: page.end)
        if !records.isEmpty { consumerLog.append(StatePiece(records: records), slot) }
    }

    private func logPositions(_ task: inout PageImport, _ slot: GroupSlot) {
        guard let positions = task.positions.take() else { return }
        let own = groups[slot].configuration.stream.copying.mirror?.key
        for key in positions.originKeys where key != own {
            guard let position = positions[key],
                position != consumerLog.appendedPositions(slot)[key]
            else { continue }
            consumerLog.append(position, for: key, slot)
        }
    }

    /// Queues the removal of messages, until it has to read a chunk for their sizes.
    private func removeMessages(_ task: inout PageImport, _ slot: GroupSlot) {
        for _ in 0..<Self.chunksPerTurn where !task.isReading {
            var next: Sequence?
            while next == nil, let range = task.removed.first {
                next = groups.withTopic(slot) { $0.firstLive(in: range) }
                if next == nil { task.removed.removeFirst() }
                shard.work.charge(steps: 1)
            }
            guard let next else { return }
            switch groups.locate(of: next, slot) {
            case .chunk(let chunk): topics[slot].remove(task.removed, in: chunk)
            case .plan(let plan): read(plan, &task, slot)
            case .gap, .end: return  // The replica is being repaired.
            }
        }
        if !task.isReading { groups.markDirty(slot) }
    }

    private func read(_ plan: ReadPlan, _ task: inout PageImport, _ slot: GroupSlot) {
        var plan = plan
        (plan.bodiesFrom, task.isReading) = (LogIndex(.max), true)
        diskReads.read(plan, .trimmable) { [unowned self, id = task.id] chunks in
            guard let task = tasks[slot], task.id == id else { return }
            guard let chunks else {
                tasks[slot] = nil
                let text = diskReads.archiveFailure ?? DiskReads.failureText
                return commands.refuse(task.origin, .badState, text)
            }
            tasks[slot]?.isReading = false
            guard groups[slot].isLeader else { return }
            for chunk in chunks { topics[slot].remove(task.removed, in: chunk) }
            groups.markDirty(slot)
        }
    }

    /// Reports an unknown outcome for the current page, because this node is no longer the leader.
    func fail(_ slot: GroupSlot) {
        guard isImporting(slot), let task = tasks.removeValue(forKey: slot) else { return }
        commands.answer(task.origin, .unknown)
    }

    func reset(_ slot: GroupSlot) {
        fail(slot)
        finisher.reset(slot)
    }
}
