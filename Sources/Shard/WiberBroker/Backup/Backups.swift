import WiberBackup
package import WiberBase
import WiberCluster
import WiberConsumer
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Serves backups of topics.
///
/// A backup contains the messages that were committed when it started, and the state of the
/// consumers at the same log index. The client reads it block by block while publishing continues.
/// The segments with those messages are kept until the backup ends or times out.
package final class Backups {
    /// The messages that a standby or a migration reads with one request.
    package struct Part {
        /// The first sequence.
        package let start: Sequence
        /// Whether the part has the IDs of deleted messages, and the bodies of ``FinishedJobs``.
        package let hasDeleted: Bool
        /// The size in bytes after which the part takes no further chunk.
        let size: Int

        /// Creates a part, which has the maximum size if `size` is 0.
        package init(from start: Sequence, hasDeleted: Bool, size: UInt64) {
            self.start = start
            self.hasDeleted = hasDeleted
            self.size = min(size == 0 ? .max : Int(clamping: size), BackupPart.sizeMax)
        }
    }

    private let shard: ShardContext
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let cluster: Cluster
    private let readIndex: ReadIndex
    private let usage: DiskUsage
    private let quotas: AccountQuotas
    private let consumerLog: ConsumerLog
    package let finishedJobs: FinishedJobs
    let departures: DepartureHolds

    /// The maximum number of backups in progress.
    static let sessionsMax = 16

    /// The maximum number of parts that are being read for standbys.
    private static let partsMax = 64

    /// The maximum number of backups whose client may be reading a large message.
    private static let largeBlocksMax = 2

    /// The time after which a backup that is not being read is ended.
    private static let idleTimeout = Instant.Span.seconds(60)

    private static let gapText =
        "Some messages that existed when the backup started can no longer be read. Run the"
        + " backup again, on another node if this node's data is corrupt."

    /// Called with the slot of a topic when a backup ends, so that its files may be trimmed.
    var onEnd: (GroupSlot) -> Void = { _ in }
    /// The backups in progress, by session number.
    private var sessions: [UInt64: BackupSession] = [:]
    private var startedCount: UInt64 = 0
    private var holdExpiry = HoldExpiry()

    init(
        _ lower: BrokerDependencies,
        _ commits: CommitQueue,
        _ consumerLog: ConsumerLog,
        _ policy: ReclaimPolicy
    ) {
        shard = lower.shard
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        cluster = lower.cluster
        readIndex = lower.replicas.readIndex
        usage = lower.cluster.diskUsage
        quotas = lower.cluster.quotas
        self.consumerLog = consumerLog
        finishedJobs = FinishedJobs(shard, groups, policy)
        departures = DepartureHolds(lower, commits, consumerLog, policy)
    }

    // MARK: - Commands

    /// Starts a backup, and answers the command `token` with the block that describes the topic.
    package func begin(_ token: UInt64, of id: GroupID, isManaged: Bool = false) {
        guard let slot = groups.slotOfGroup[id] else { return }
        let name = groups[slot].configuration.name
        guard !groups[slot].configuration.isRestoring else {
            return shard.refuse(
                token,
                .restoring,
                "Topic \(name) is being restored. Back it up after the restore has finished."
            )
        }
        guard groups[slot].configuration.primary == nil else {
            return shard.refuse(
                token,
                .badArguments,
                "Topic \(name) belongs to `wiber standby`, and has no data."
            )
        }
        guard disk.fullDisk == nil else {
            return shard.refuse(
                token,
                .diskFull,
                "This node's disk is nearly full, and a backup prevents files from being"
                    + " deleted. Use another node."
            )
        }
        // An account's clients must not keep an operator from backing it up.
        let account = groups[slot].account
        let own = sessions.values.count {
            $0.part == nil && $0.account == account && ($0.isManaged || !isManaged)
        }
        guard
            shard.tenancy.admitsPlace(
                own: own,
                used: wholeCount,
                limit: Self.sessionsMax,
                in: account
            )
        else {
            return shard.refuse(
                token,
                .limit,
                "This node is already serving \(wholeCount) backups. Try again when one"
                    + " has finished."
            )
        }
        guard !groups[slot].proxiesReads else {
            return shard.finishCommand(
                token,
                groups.redirect(slot) ?? .failed(.badState, groups.unreadableText(slot))
            )
        }
        let session = shard.token()
        sessions[session] = BackupSession(
            group: id,
            account: account,
            isManaged: isManaged,
            pendingToken: token,
            lastUse: shard.now
        )
        startedCount += 1
        readIndex.request(slot) { [unowned self] result in
            switch result {
            case .applied: sendFirstBlock(session, slot)
            case .timedOut: fail(session, groups.unreadableText(slot))
            }
        }
    }

    /// Starts a backup of some messages, as a leader whose state is confirmed.
    ///
    /// It has no consumers, and its last block gives the sequence at which the next part starts.
    package func beginPart(_ token: UInt64, _ part: Part, _ slot: GroupSlot) {
        let account = groups[slot].account
        guard
            shard.tenancy.admitsPlace(
                own: sessions.values.count { $0.part != nil && $0.account == account },
                used: sessions.count - wholeCount,
                limit: Self.partsMax,
                in: account
            )
        else {
            return shard.finishCommand(
                token,
                .failed(.overloaded, "Too many standbys are reading from this node.")
            )
        }
        let (session, id) = (shard.token(), groups[slot].id)
        sessions[session] = .init(
            group: id,
            account: account,
            part: part,
            pendingToken: token,
            lastUse: shard.now
        )
        sendFirstBlock(session, slot)
    }

    /// Answers the command `token` with the next block of a backup.
    package func read(_ token: UInt64, _ session: UInt64) {
        guard let backup = sessions[session], backup.pendingToken == nil else {
            return shard.refuse(token, .notFound, "This backup has ended. Start a new one.")
        }
        sessions[session]?.pendingToken = token
        sessions[session]?.lastUse = shard.now
        sessions[session]?.hasLargeBlock = false
        advance(session)
    }

    /// Frees the place of a large block, which now counts as the output of a client.
    package func didHandOver(_ session: UInt64) { sessions[session]?.hasLargeBlock = false }

    /// Ends a backup, and releases its segments.
    package func end(_ session: UInt64) {
        guard let backup = sessions.removeValue(forKey: session) else { return }
        if backup.part == nil, let slot = groups.slotOfGroup[backup.group] { onEnd(slot) }
    }

    // MARK: - Sessions

    private var wholeCount: Int { sessions.values.count { $0.part == nil } }

    /// Returns whether a session exists, and reads a topic of another account than this one.
    ///
    /// The session of a deleted topic belongs to no account.
    func isForeign(_ session: UInt64, to account: AccountName) -> Bool {
        sessions[session].map { groups.slotOfGroup[$0.group].map { groups[$0].account } != account }
            ?? false
    }

    /// Returns whether a backup has not ended yet.
    package func isOpen(_ session: UInt64) -> Bool { sessions[session] != nil }

    /// Returns whether a backup of the topic is in progress.
    package func isBackedUp(_ group: GroupID) -> Bool {
        sessions.values.contains { $0.group == group }
    }

    /// Returns the lowest sequence that a backup of the topic may read, or the maximum if there is
    /// none.
    func firstPinnedSequence(_ group: GroupID) -> Sequence {
        sessions.values.filter { $0.group == group }
            .map { $0.cursor?.start ?? .zero }.min() ?? Sequence(.max)
    }

    /// Returns the first deleted message whose body a standby may still read, or else the maximum.
    func firstHeld(_ slot: GroupSlot) -> Sequence {
        min(finishedJobs.firstHeld(slot), departures.firstHeld(slot))
    }

    /// Fails the backups that still wait for their read index, because the local replica is gone.
    package func failWaiting(of group: GroupID, _ text: String) {
        for session in sessions.keys.sorted() {
            guard let backup = sessions[session], backup.group == group, backup.cursor == nil
            else {
                continue
            }
            fail(session, text)
        }
    }

    /// Starts the backups that have waited for a replica to load its consumers.
    func endTurn(of slot: GroupSlot) {
        guard !sessions.isEmpty else { return }
        let id = groups[slot].id
        for session in sessions.keys.sorted()
        where sessions[session]?.awaitsConsumers == true && sessions[session]?.group == id {
            sendFirstBlock(session, slot)
        }
    }

    /// Ends idle backups, or all backups if the disk is full.
    package func sweep() {
        holdExpiry.sweep(shard, groups, cluster)
        for session in sessions.keys.sorted() {
            if disk.fullDisk != nil, sessions[session]?.part == nil {
                fail(
                    session,
                    "This node's disk is nearly full. Run the backup on another node."
                )
            } else if keepsTooMuch(session) {
                fail(
                    session,
                    "The backup was ended, because it kept more deleted messages on disk than the"
                        + " account's limit on storage allows. Run it again, or raise max_disk."
                )
            } else if sessions[session]?.awaitsMemory == true {
                sessions[session]?.lastUse = shard.now
                guard hasSpaceForLargeBlock(session) else { continue }
                sessions[session]?.awaitsMemory = false
                advance(session)
            } else if let backup = sessions[session],
                shard.now.since(backup.lastUse) > Self.idleTimeout
            {
                fail(
                    session,
                    "The backup timed out because it was not read for a minute. Run it again."
                )
            }
        }
    }

    private func keepsTooMuch(_ session: UInt64) -> Bool {
        guard let group = sessions[session]?.group, let slot = groups.slotOfGroup[group] else {
            return false
        }
        return quotas.space(slot)?.isExcessive(reclaimable: usage.local(slot).reclaimable) == true
    }

    private func fail(_ session: UInt64, _ text: String, code: ErrorCode = .badState) {
        let token = sessions[session]?.pendingToken
        end(session)
        if let token { shard.refuse(token, code, text) }
    }

    // MARK: - Building blocks

    /// Captures the topic's contents and sends the first block, once the read index is applied.
    private func sendFirstBlock(_ session: UInt64, _ slot: GroupSlot) {
        guard let token = sessions[session]?.pendingToken else { return }
        consumerLog.load(slot)
        let part = sessions[session]?.part
        let consumers = part == nil ? consumerLog.consumers(slot) : ConsumerState()
        sessions[session]?.awaitsConsumers = consumers == nil
        guard let consumers else { return }
        let contents = groups[slot].topic.contents
        let hasIDs = part?.hasDeleted ?? true
        let window = groups.withTopic(slot) { IDWindow($0, isWanted: hasIDs) }
        let now = shard.clock.estimate
        var finished = FinishedJobs.Window()
        if let part, part.hasDeleted {
            finished = finishedJobs.window(from: part.start, slot)
            departures.didRead(from: part.start, slot)
        }
        var cursor = BackupSession.Cursor(
            contents,
            consumers,
            window,
            part: part,
            finished: finished
        )
        let topic = TopicBlock(
            backup: part == nil
                ? UniqueID(high: shard.random.next(), low: shard.random.next() | 1)
                : cluster.meta.identity(of: groups[slot].id),
            takenAt: now,
            firstSequence: contents.firstSequence,
            nextSequence: contents.nextSequence,
            totals: BackupTotals(messages: contents.liveMessages, bytes: contents.liveBytes),
            configuration: groups[slot].configuration
        )
        let block = cursor.topicBlock(topic)
        sessions[session]?.cursor = cursor
        sessions[session]?.pendingToken = nil
        sessions[session]?.lastUse = shard.now
        shard.finishCommand(token, .block(session: session, block, isLast: false))
    }

    /// Fills the next block until it can be sent or needs a disk read.
    ///
    /// `chunks` is the result of the previous read, if there was one.
    private func advance(_ session: UInt64, _ chunks: [Chunk]? = nil) {
        guard let group = sessions[session]?.group, var cursor = sessions[session]?.cursor else {
            return
        }
        guard let slot = groups.slotOfGroup[group] else {
            return fail(session, "The topic was deleted during the backup.", code: .noTopic)
        }
        // Keep a single reference, so that the block is mutated without a copy.
        sessions[session]?.cursor = nil
        if let chunks {
            let before = cursor.next
            cursor.isReading = false
            guard chunks.allSatisfy({ reserve(for: $0, session, cursor) }) else { return }
            for chunk in chunks {
                cursor.add(chunk)
                if cursor.isInsideChunk || !cursor.hasMore { break }
            }
            guard cursor.next > before || cursor.skipUnreadable() else {
                return fail(session, Self.gapText)
            }
        }
        while !cursor.messages.isFull, !cursor.isReading {
            cursor.skipDeleted()
            guard cursor.hasMore else { break }
            let before = cursor.next
            switch locate(before, in: cursor.contents, slot) {
            case .chunk(let chunk):
                guard reserve(for: chunk, session, cursor) else { return }
                cursor.add(chunk)
                guard cursor.next > before || cursor.skipUnreadable() else {
                    return sendBlock(session, &cursor)
                }
            case .plan(let plan):
                cursor.isReading = true
                let isDeleted = !cursor.contents.has(before)
                diskReads.read(plan, isDeleted ? .trimmable : .plain) { [unowned self] chunks in
                    guard let chunks = chunks ?? (isDeleted ? [] : nil) else {
                        return fail(session, diskReads.archiveFailure ?? DiskReads.failureText)
                    }
                    advance(session, chunks)
                }
            case .gap(let next):
                guard cursor.skipUnreadable(before: next) else {
                    return fail(session, Self.gapText)
                }
            case .end:
                guard cursor.skipUnreadable() else { return fail(session, Self.gapText) }
            }
        }
        guard cursor.isReading else { return sendBlock(session, &cursor) }
        sessions[session]?.cursor = cursor
    }

    /// Finds the rows from `sequence` on, in the archive only if the log does not have them.
    private func locate(
        _ sequence: Sequence,
        in contents: TopicContents,
        _ slot: GroupSlot
    ) -> SequenceLocation {
        guard contents.has(sequence), contents.relocations.index(covering: sequence) == nil else {
            return groups.locateRows(from: sequence, slot, relocations: contents.relocations)
        }
        return groups.locate(of: sequence, slot, contents: contents)
    }

    /// With tenants, each account gets only one of the large blocks.
    ///
    /// Operators have places of their own, so that an account's clients cannot hold up its backup.
    private func hasSpaceForLargeBlock(_ session: UInt64) -> Bool {
        let holders = sessions.values.filter {
            $0.hasLargeBlock && $0.isManaged == sessions[session]?.isManaged
        }
        return holders.count < Self.largeBlocksMax
            && !(shard.tenancy.hasTenants
                && holders.contains { $0.account == sessions[session]?.account })
    }

    /// Returns whether a backup may add a chunk, and otherwise leaves it to a later sweep.
    private func reserve(
        for chunk: Chunk,
        _ session: UInt64,
        _ cursor: BackupSession.Cursor
    ) -> Bool {
        guard chunk.isLarge, sessions[session]?.hasLargeBlock == false else { return true }
        guard hasSpaceForLargeBlock(session) else {
            sessions[session]?.awaitsMemory = true
            sessions[session]?.cursor = cursor
            return false
        }
        sessions[session]?.hasLargeBlock = true
        return true
    }

    /// Sends the collected messages to the client, or else the consumers, or else the final block.
    private func sendBlock(_ session: UInt64, _ cursor: inout BackupSession.Cursor) {
        guard let token = sessions[session]?.pendingToken else { return }
        let hasMessages = cursor.messages.count > 0
        if !hasMessages, cursor.hasMore || !cursor.isComplete {
            return fail(session, Self.gapText)
        }
        let next = hasMessages ? cursor.messageBlock() : cursor.consumerBlock()
        let (block, isLast) = (next ?? cursor.endBlock(), next == nil)
        sessions[session]?.pendingToken = nil
        sessions[session]?.cursor = cursor
        if isLast { end(session) }
        shard.finishCommand(token, .block(session: session, block, isLast: isLast))
    }

    // MARK: - Metrics

    var queueLimits: [QueueLimit] {
        [QueueLimit("backups", wholeCount, limit: Self.sessionsMax)]
    }

    var metrics: [Metric] {
        [
            .counter("wiber_backups_total", "Backups started on this node.", startedCount),
            .gauge("wiber_backups_open", "Backups in progress.", wholeCount),
        ]
    }
}
