import WiberBackup
import WiberBase
import WiberCluster
import WiberConsumer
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
    private let validator: ImportValidator
    private let commits: CommitQueue
    private let consumerLog: ConsumerLog
    private let purger: Purger
    private let archiver: Archiver

    /// The maximum number of chunks that one topic appends in a turn.
    private static let chunksPerTurn = 64
    private static let consumerAdvice =
        " Delete the topic with `wiber topic rm`, then restore it again, if necessary with"
        + " --no-consumers."

    /// The blocks that are being appended.
    private var tasks: [GroupSlot: ImportTask] = [:]
    private var blockCount: UInt64 = 0

    init(
        _ lower: BrokerDependencies,
        _ commits: CommitQueue,
        _ consumerLog: ConsumerLog,
        _ purger: Purger,
        _ archiver: Archiver,
        _ validator: ImportValidator
    ) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        archive = lower.storage.archive
        groups = lower.replicas.groups
        consensus = lower.replicas.consensus
        commands = lower.cluster.commands
        self.validator = validator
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
            return commands.refuse(origin, .badState, ImportError.notRestoring.text(name))
        }
        guard mayImport(slot), tasks[slot] == nil, !archiver.holdsRestore(slot) else {
            return commands.answer(origin, .notNow)
        }
        let task: ImportTask
        do {
            let block = try Block.decode(bytes[...])
            // The consumers are compared with the applied log, which must include the earlier blocks.
            guard [.messages, .removals].contains(block.kind) || consumerLog.mayAppend(slot) else {
                return commands.answer(origin, .notNow)
            }
            try validator.checkFiles(slot)
            task = try makeTask(block, slot, origin)
        } catch let refusal as ImportRefusal {
            return purger.refuseAsLeader(origin, CommandRefusal(.badArguments, refusal.text), slot)
        } catch {
            return commands.refuse(origin, .corrupt, "\(error)")
        }
        guard task.objects == nil || shard.configuration.archive != nil else {
            return commands.refuse(origin, .badState, "\(ArchiveError.notConfigured)")
        }
        if let text = refusal(of: task, slot) ?? refusal(ofConsumersIn: task, slot) {
            return purger.refuseAsLeader(origin, CommandRefusal(.badState, text), slot)
        }
        tasks[slot] = task
        blockCount += 1
        groups.markDirty(slot)
    }

    /// Appends as much of the current block as the log accepts now.
    func advance(_ slot: GroupSlot) {
        guard isImporting(slot), groups[slot].isLeader, var task = tasks.removeValue(forKey: slot)
        else { return }
        do throws(ImportError) {
            for _ in 0..<Self.chunksPerTurn {
                guard mayImport(slot) else { break }
                let waiting = task.messages.value
                if let chunk = try nextChunk(slot, &task) {
                    // Another restore may have taken the space since this block was accepted.
                    let taken = waiting.dropLast(task.messages.value.count)
                    if let text = validator.refusal(toStore: taken, slot) {
                        return commands.refuse(task.origin, .badArguments, text)
                    }
                    consensus.propose(slot, chunk)
                    validator.didAppend(slot)
                    // Each removal can stand for a million sequences.
                    shard.work.charge(steps: 64 * Int(chunk.header.removalCount))
                    if chunk.header.count == 0, shard.work.isExhausted { break }
                } else if task.objects != nil {
                    if task.read == nil { task.read = hold(task, slot) }
                    break
                } else if !task.removals.isEmpty {
                    guard advanceRemovals(slot, &task) else { break }
                } else if task.consumers == nil {
                    return finishImport(slot, task)
                } else if consumerLog.mayAppend(slot), let block = task.consumers.take() {
                    consumerLog.append(StatePiece(records: block.value.records), slot)
                }
            }
        } catch {
            let text = error.text(groups[slot].configuration.name)
            return commands.refuse(task.origin, .badState, text)
        }
        // Continue after the next commit or sweep.
        tasks[slot] = task
        groups.retryLater(slot)
    }

    /// Returns whether a block is being appended.
    func isImporting(_ slot: GroupSlot) -> Bool { !tasks.isEmpty && tasks[slot] != nil }

    /// Reports an unknown outcome for the current block, because this node is no longer the leader.
    func failImport(_ slot: GroupSlot) {
        guard let task = tasks[slot] else { return }
        tasks[slot] = nil
        commands.answer(task.origin, .unknown)
    }

    // MARK: - Helpers

    /// Decodes and validates a block, and throws a `BackupError` or an ``ImportRefusal``.
    private func makeTask(
        _ block: Block,
        _ slot: GroupSlot,
        _ origin: CommandOrigin
    ) throws -> ImportTask {
        if block.kind == .end {
            let end = try EndBlock(block)
            return ImportTask(
                origin: origin,
                after: end.last,
                nextSequence: try validator.validate(next: end.nextSequence, slot),
                end: end
            )
        }
        if block.kind == .consumers {
            let consumers = try ConsumerBlock(block)
            var task = ImportTask(origin: origin, after: consumers.last)
            task.nextSequence = try validator.validate(next: consumers.nextSequence, slot)
            do { task.consumers = try validator.validate(consumers, slot) } catch {
                throw ImportRefusal(error.text + Self.consumerAdvice)
            }
            return task
        }
        if block.kind == .removals {
            let ranges = try RemovalBlock(block).ranges
            return ImportTask(origin: origin, after: .zero, removals: ranges[...])
        }
        let next = groups[slot].topic.importNext
        if block.kind == .objects {
            let objects = try ObjectBlock(block)
            let isNew = objects.entry.sequences.upperBound > next
            let new = isNew ? (try validator.validate(objects, slot), false) : nil
            return ImportTask(origin: origin, after: .zero, objects: new)
        }
        let messages = try MessageBlock(block)
        let remaining = try validator.validate(messages.messages.drop { $0.sequence < next }, slot)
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

    /// Returns an error message if the final block finds consumers missing.
    private func refusal(ofConsumersIn task: ImportTask, _ slot: GroupSlot) -> String? {
        guard let end = task.end, let present = consumerLog.consumers(slot),
            Int(end.consumers) != present.count
        else { return nil }
        return "Topic \(groups[slot].configuration.name) has \(present.count) consumers, but the"
            + " backup has \(end.consumers).\(Self.consumerAdvice)"
    }

    /// Holds the objects of the current block in the archive, and returns the token of that job.
    private func hold(_ task: ImportTask, _ slot: GroupSlot) -> UInt64 {
        let (token, borrowed) = (shard.token(), groups[slot].configuration.borrowed)
        let ranges = task.objects?.block.value.entry.ranges ?? []
        archive.run(.hold(folder: groups.archiveFolder(slot), ranges, borrowed)) {
            [unowned self] result in
            guard tasks[slot]?.read == token else { return }
            guard case .failure(let error) = result else {
                tasks[slot]?.objects?.isHeld = true
                return groups.markDirty(slot)
            }
            tasks[slot] = nil
            commands.refuse(task.origin, .badState, "\(error)")
        }
        return token
    }

    /// Returns whether the log accepts another chunk now.
    private func mayImport(_ slot: GroupSlot) -> Bool {
        guard !shard.isStopping, disk.fullDisk == nil, let raft = groups[slot].raft else {
            return false
        }
        return raft.refusal == nil && !log.groups.mustWait(groups[slot].id)
            && !groups.needsExhaustedReplica(slot) && groups.withTopic(slot) { $0.ids.hasSpace }
    }

    /// Returns the next chunk to append, or `nil` if all messages and gaps are in the log.
    private func nextChunk(
        _ slot: GroupSlot,
        _ task: inout ImportTask
    ) throws(ImportError) -> Chunk? {
        guard let raft = groups[slot].raft else { return nil }
        let entry = EntryID(index: raft.lastIndex.next, term: raft.currentTerm)
        let id = groups[slot].id
        if task.objects?.isHeld == true, let block = task.objects?.block.value {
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
        guard task.messages.value.isEmpty else {
            let next = try ImportChunks.importChunk(
                task.messages.value,
                for: groups[slot].topic,
                group: id,
                entry: entry,
                digester: shard.digester
            )
            task.messages.removeFirst(next.count)
            return next.chunk
        }
        guard let next = task.nextSequence?.value else { return nil }
        return try ImportChunks.importGap(
            to: next,
            for: groups[slot].topic,
            group: id,
            entry: entry
        )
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
            guard let task = tasks[slot], task.read == token else { return }
            guard let chunks else {
                tasks[slot] = nil
                return commands.refuse(
                    task.origin,
                    .badState,
                    diskReads.archiveFailure ?? DiskReads.failureText
                )
            }
            tasks[slot]?.read = nil
            tasks[slot]?.sources = chunks[...]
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
    func reset(_ slot: GroupSlot) { tasks[slot] = nil }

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
