import WiberAuth
import WiberBackup
import WiberBase
import WiberCluster
import WiberConsumer
import WiberJetStream
import WiberLog
import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Appends the blocks of a backup to a topic.
///
/// The topic's leader accepts one block at a time, and replies once it is committed. Messages that
/// the topic already has are skipped, and the records of consumers only state facts again. A client
/// may therefore safely resend a block.
final class Restorer: TopicComponent {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let archive: ArchiveJobs
    private let groups: GroupTable
    private let consensus: RaftDriver
    private let commands: CommandRouter
    private let quotas: AccountQuotas
    private let meta: MetaStore
    private let commits: CommitQueue
    private let consumerLog: ConsumerLog
    private let purger: Purger
    private let archiver: Archiver

    /// The maximum number of chunks that one topic appends in a turn.
    private static let chunksPerTurn = 64

    /// The state of each group, indexed by slot.
    private var states = TypedArray<GroupSlot, State>()
    private var blockCount: UInt64 = 0

    private final class State {
        /// The block that is being appended.
        var importTask: ImportTask?
    }

    init(
        _ lower: BrokerDependencies,
        _ commits: CommitQueue,
        _ consumerLog: ConsumerLog,
        _ purger: Purger,
        _ archiver: Archiver
    ) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        archive = lower.storage.archive
        groups = lower.replicas.groups
        consensus = lower.replicas.consensus
        commands = lower.cluster.commands
        (quotas, meta) = (lower.cluster.quotas, lower.cluster.meta)
        self.commits = commits
        self.consumerLog = consumerLog
        self.purger = purger
        self.archiver = archiver
    }

    // MARK: - Importing a block

    /// Accepts an encoded block as the topic's leader, or refuses it.
    func begin(_ bytes: [UInt8], _ slot: GroupSlot, _ origin: CommandOrigin) {
        let name = groups[slot].configuration.name
        guard groups[slot].configuration.isRestoring else {
            return commands.answer(origin, .refused, text: ImportError.notRestoring.text(name))
        }
        guard mayImport(slot), states[slot].importTask == nil, !archiver.holdsRestore(slot) else {
            return commands.answer(origin, .notNow)
        }
        let task: ImportTask
        do throws(BackupError) {
            task = try makeTask(try Block.decode(bytes[...]), slot, origin)
        } catch {
            return commands.answer(origin, .refused, text: "\(error)")
        }
        // The consumers are compared with the applied log, which must include the earlier blocks.
        guard task.nextSequence == nil && task.objects == nil || consumerLog.mayAppend(slot) else {
            return commands.answer(origin, .notNow)
        }
        guard task.objects == nil || shard.configuration.archive != nil else {
            return commands.answer(origin, .refused, text: "\(ArchiveError.notConfigured)")
        }
        if let text = refusal(of: task, slot) ?? refusal(ofConsumersIn: task, slot)
            ?? refusal(ofSizeOf: task, slot)
        {
            return purger.refuseAsLeader(origin, text, slot)
        }
        states[slot].importTask = task
        blockCount += 1
        groups.markDirty(slot)
    }

    /// Appends as much of the current block as the log accepts now.
    func advance(_ slot: GroupSlot) {
        guard var task = states[slot].importTask, groups[slot].isLeader else { return }
        states[slot].importTask = nil
        do throws(ImportError) {
            for _ in 0..<Self.chunksPerTurn {
                guard mayImport(slot) else { break }
                if let chunk = try nextChunk(slot, &task) {
                    consensus.propose(slot, chunk)
                } else if task.objects != nil {
                    if task.read == nil { task.read = hold(task, slot) }
                    break
                } else if !task.removals.isEmpty {
                    guard advanceRemovals(slot, &task) else { break }
                } else if task.records.isEmpty {
                    return finishImport(slot, task)
                } else if consumerLog.mayAppend(slot) {
                    consumerLog.append(StatePiece(records: task.records), slot)
                    task.records = []
                }
            }
        } catch {
            let text = error.text(groups[slot].configuration.name)
            return commands.answer(task.origin, .refused, text: text)
        }
        // Continue after the next commit or sweep.
        states[slot].importTask = task
        groups.retryLater(slot)
    }

    /// Returns whether a block is being appended.
    func isImporting(_ slot: GroupSlot) -> Bool { states[slot].importTask != nil }

    /// Reports an unknown outcome for the current block, because this node is no longer the leader.
    func failImport(_ slot: GroupSlot) {
        guard let task = states[slot].importTask else { return }
        states[slot].importTask = nil
        commands.answer(task.origin, .unknown)
    }

    // MARK: - Helpers

    private func makeTask(
        _ block: Block,
        _ slot: GroupSlot,
        _ origin: CommandOrigin
    ) throws(BackupError) -> ImportTask {
        if block.kind == .end {
            let end = try EndBlock(block)
            return ImportTask(
                origin: origin,
                after: end.last,
                nextSequence: end.nextSequence,
                end: end
            )
        }
        if block.kind == .consumers {
            let consumers = try ConsumerBlock(block)
            return ImportTask(
                origin: origin,
                after: consumers.last,
                nextSequence: consumers.nextSequence,
                records: consumers.records
            )
        }
        if block.kind == .removals {
            let ranges = try RemovalBlock(block).ranges
            return ImportTask(origin: origin, after: .zero, removals: ranges[...])
        }
        let next = groups[slot].topic.importNext
        if block.kind == .objects {
            let objects = try ObjectBlock(block)
            let isNew = objects.entry.sequences.upperBound > next
            return ImportTask(origin: origin, after: .zero, objects: isNew ? (objects, false) : nil)
        }
        let messages = try MessageBlock(block)
        let remaining = messages.messages.drop { $0.sequence < next }
        return ImportTask(origin: origin, after: messages.after, messages: remaining)
    }

    /// Returns an error message if a block would leave a gap or its totals do not match the
    /// topic's.
    private func refusal(of task: ImportTask, _ slot: GroupSlot) -> String? {
        let topic = groups[slot].topic
        let name = groups[slot].configuration.name
        guard task.after < topic.importNext else {
            return
                "Messages up to sequence \(task.after) must be restored first. Run `wiber"
                + " restore` again."
        }
        guard let end = task.end else { return nil }
        let (messages, bytes) = topic.importTotals
        guard end.totals != BackupTotals(messages: messages, bytes: bytes) else { return nil }
        return
            "Topic \(name) has \(messages) messages (\(bytes) bytes), but the backup has"
            + " \(end.totals.messages) (\(end.totals.bytes) bytes). Delete the topic with"
            + " `wiber topic rm`, then restore it again."
    }

    /// Returns an error message if a block's consumers are invalid or too large, or if the final
    /// block finds some missing.
    private func refusal(ofConsumersIn task: ImportTask, _ slot: GroupSlot) -> String? {
        guard let next = task.nextSequence, let present = consumerLog.consumers(slot) else {
            return nil
        }
        let advice =
            " Delete the topic with `wiber topic rm`, then restore it again, if necessary with"
            + " --no-consumers."
        if let end = task.end, Int(end.consumers) != present.count {
            let name = groups[slot].configuration.name
            return "Topic \(name) has \(present.count) consumers, but the backup has"
                + " \(end.consumers).\(advice)"
        }
        let checked = task.records.withUnsafeBytes { try? CheckpointPiece($0, nextSequence: next) }
        guard let piece = checked else { return "The backup's consumers are corrupt.\(advice)" }
        if let error = piece.configurations.lazy.compactMap(\.refusalAsStored).first {
            return "A consumer in the backup is invalid: \(error.text).\(advice)"
        }
        guard !piece.needsSecondLevel || meta.level >= .second else {
            return
                "The backup's consumers need feature level 2. Finish the upgrade to 0.2.\(advice)"
        }
        let ackPendingMax = quotas.limits(slot)?.ackPending ?? 0
        guard quotas.admits(consumers: max(piece.configurations.count, present.count), slot),
            ackPendingMax <= 0
                || piece.configurations.allSatisfy({ $0.ackPendingMax <= ackPendingMax })
        else {
            return
                "The backup's consumers exceed the account's max_consumers or max_ack_pending.\(advice)"
        }
        // The sum would count a repeated block twice. The next block checks the new total.
        guard max(piece.memoryBytes, present.memoryBytes) <= shard.configuration.memory.consumers
        else { return "The backup's consumers need more than consumer_memory.\(advice)" }
        return nil
    }

    /// Returns an error message if the account has no space for a block's messages.
    private func refusal(ofSizeOf task: ImportTask, _ slot: GroupSlot) -> String? {
        guard !hasSpace(for: task.objects?.block.totals ?? BackupTotals(task.messages), slot) else {
            return nil
        }
        return
            "The backup exceeds the account's limit on storage. Free space, or raise max_disk or max_memory. Then restore it again."
    }

    /// Returns whether the account's limit on storage admits more imported messages.
    func hasSpace(for added: BackupTotals, _ slot: GroupSlot) -> Bool {
        guard added.messages > 0, let allowance = quotas.allowance(slot) else { return true }
        let (messages, bytes) = groups.withTopic(slot) { $0.importTotals }
        let size = groups[slot].configuration.stream.size(
            messages: messages &+ added.messages,
            bodies: bytes &+ added.bytes
        )
        guard !allowance.admits(size: size) else { return true }
        shard.tenancy.noteRefusal(by: .storage, in: groups[slot].account)
        return false
    }

    /// Holds the objects of the current block in the archive, and returns the token of that job.
    private func hold(_ task: ImportTask, _ slot: GroupSlot) -> UInt64 {
        let (token, borrowed) = (shard.token(), groups[slot].configuration.borrowed)
        let ranges = task.objects?.block.entry.ranges ?? []
        archive.run(.hold(folder: groups.archiveFolder(slot), ranges, borrowed)) {
            [unowned self] result in
            guard states[slot].importTask?.read == token else { return }
            guard case .failure(let error) = result else {
                states[slot].importTask?.objects?.isHeld = true
                return groups.markDirty(slot)
            }
            states[slot].importTask = nil
            commands.answer(task.origin, .refused, text: "\(error)")
        }
        return token
    }

    /// Returns whether the log accepts another chunk now.
    private func mayImport(_ slot: GroupSlot) -> Bool {
        guard !shard.isStopping, disk.fullDisk == nil, let raft = groups[slot].raft else {
            return false
        }
        return raft.refusal == nil && !log.groups.mustWait(groups[slot].id)
            && !groups.needsExhaustedReplica(slot) && groups.withTopic(slot) { $0.hasSpaceForIDs }
    }

    /// Returns the next chunk to append, or `nil` if all messages and gaps are in the log.
    private func nextChunk(
        _ slot: GroupSlot,
        _ task: inout ImportTask
    ) throws(ImportError) -> Chunk? {
        guard let raft = groups[slot].raft else { return nil }
        let entry = EntryID(index: raft.lastIndex.next, term: raft.currentTerm)
        let id = groups[slot].id
        if let (block, isHeld) = task.objects, isHeld {
            task.objects = nil
            let totals = (block.totals.messages, block.totals.bytes)
            return try ImportChunks.objects(
                block.entry,
                totals: totals,
                for: groups[slot].topic,
                group: id,
                entry: entry
            )
        }
        guard task.messages.isEmpty else {
            let next = try groups[slot].topic.importChunk(task.messages, group: id, entry: entry)
            task.messages = task.messages.dropFirst(next.count)
            return next.chunk
        }
        guard let next = task.nextSequence else { return nil }
        return try groups[slot].topic.importGap(to: next, group: id, entry: entry)
    }

    /// Deletes the messages of one chunk, which has their sizes, and returns whether to continue.
    private func advanceRemovals(_ slot: GroupSlot, _ task: inout ImportTask) -> Bool {
        var next: Sequence?
        while next == nil, let range = task.removals.first {
            next = groups.withTopic(slot) { $0.firstImported(in: range) }
            if next == nil { task.removals.removeFirst() }
        }
        guard let next else { return true }
        guard task.read == nil else { return false }
        task.sources = task.sources.drop { $0.header.nextSequence <= next }
        if task.sources.isEmpty {
            switch groups.locate(of: next, slot) {
            case .chunk(let chunk): task.sources = [chunk]
            case .plan(let plan): task.read = read(plan, slot)
            case .gap, .end: break  // It is not applied yet.
            }
        }
        guard let source = task.sources.popFirst() else { return false }
        let (id, last) = (groups[slot].id, groups[slot].lastEntry)
        let entry = EntryID(index: last.index.next, term: groups[slot].raft?.currentTerm ?? .zero)
        let ranges = task.removals
        let chunk = groups.withTopic(slot) {
            ImportChunks.removals(ranges, in: source, for: $0, group: id, entry: entry)
        }
        if let chunk { consensus.propose(slot, chunk) }
        return true
    }

    /// Reads chunks for the current block, and returns the token of the read.
    private func read(_ plan: ReadPlan, _ slot: GroupSlot) -> UInt64 {
        var plan = plan
        plan.bodiesFrom = LogIndex(.max)
        let token = shard.token()
        diskReads.read(plan) { [unowned self] chunks in
            guard let task = states[slot].importTask, task.read == token else { return }
            guard let chunks else {
                states[slot].importTask = nil
                return commands.answer(
                    task.origin,
                    .refused,
                    text: diskReads.archiveFailure ?? DiskReads.failureText
                )
            }
            states[slot].importTask?.read = nil
            states[slot].importTask?.sources = chunks[...]
            groups.markDirty(slot)
        }
        return token
    }

    /// Replies to the client once the appended chunks are committed.
    private func finishImport(_ slot: GroupSlot, _ task: ImportTask) {
        let fence = groups[slot].raft?.lastIndex ?? .zero
        commits.wait(for: fence, slot, answering: task.origin)
        commits.answerWaiters(slot)
    }

    // MARK: - Lifecycle and metrics

    /// Clears the state of a slot that now holds another group, or none.
    func reset(_ slot: GroupSlot) { states.store(State(), at: slot) }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_restored_blocks_total",
                "Backup blocks restored into topics led by this node.",
                blockCount
            )
        ]
    }
}
