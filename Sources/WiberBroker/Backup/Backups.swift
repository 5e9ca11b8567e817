import WiberBackup
package import WiberBase
import WiberReplica
import WiberShard
import WiberStorage
import WiberTopic

/// Serves backups of topics.
///
/// Backups: a topic as it was when somebody asked, read block by block while publishing goes on.
///
/// The files with its messages stay until the last block, or until nobody has asked for one for long.
package final class Backups {
    private let shard: ShardContext
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let readIndex: ReadIndex

    /// Backups that are being read here, by their number.
    private var sessions: [UInt64: BackupSession] = [:]
    /// Called with the slot of a topic when a backup ends, so that its files may be trimmed.
    var onEnd: (Int) -> Void = { _ in }
    private var counters = Counters()

    private struct Counters {
        var backups: UInt64 = 0
    }

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        readIndex = lower.replicas.readIndex
    }

    /// The most backups that are read here at a time.
    static let backupsMax = 16

    /// How long a backup waits for whoever reads it.
    private static let backupWait = Instant.Span.seconds(60)

    func beginBackup(_ token: UInt64, of id: GroupID) {
        guard let slot = groups.slotOfGroup[id] else { return }
        let name = groups[slot].configuration.name
        guard !groups[slot].configuration.isRestoring else {
            return shard.refuse(
                token,
                "Topic \(name) is being restored. Back it up after the restore has finished."
            )
        }
        guard disk.fullDisk == nil else {
            return shard.refuse(
                token,
                "This node's disk is nearly full, and a backup prevents files from being"
                    + " deleted. Use another node."
            )
        }
        guard sessions.count < Self.backupsMax else {
            return shard.refuse(
                token,
                "This node is already serving \(sessions.count) backups. Try again when one"
                    + " has finished."
            )
        }
        guard !groups[slot].proxiesReads else {
            return shard.emit(
                .adminDone(token, groups.redirect(slot) ?? .refused(groups.unreadableText(slot)))
            )
        }
        let session = shard.token()
        sessions[session] = BackupSession(group: id, waiting: token, lastUse: shard.now)
        counters.backups += 1
        readIndex.request(slot) { [unowned self] result in
            switch result {
            case .applied: startBackup(session, slot)
            case .timedOut: failBackup(session, groups.unreadableText(slot))
            }
        }
    }

    /// What was committed when the backup was asked for is applied here.
    private func startBackup(_ session: UInt64, _ slot: Int) {
        guard let token = sessions[session]?.waiting else { return }
        let contents = groups[slot].topic.contents
        var reading = BackupSession.Reading(contents)
        let topic = TopicBlock(
            backup: UniqueID(high: shard.random.next(), low: shard.random.next() | 1),
            takenAt: shard.clock.estimate,
            firstSequence: contents.firstSequence,
            nextSequence: contents.nextSequence,
            totals: BackupTotals(messages: contents.liveMessages, bytes: contents.liveBytes),
            configuration: groups[slot].configuration
        )
        let block = reading.writer.block(.topic, topic.payload)
        sessions[session]?.reading = reading
        sessions[session]?.waiting = nil
        sessions[session]?.lastUse = shard.now
        shard.emit(.adminDone(token, .block(session: session, block, isLast: false)))
    }

    func readBackup(_ token: UInt64, _ session: UInt64) {
        guard let backup = sessions[session], backup.waiting == nil else {
            return shard.refuse(token, "This backup has ended. Start a new one.")
        }
        sessions[session]?.waiting = token
        sessions[session]?.lastUse = shard.now
        continueBackup(session)
    }

    /// Goes on with a backup; `chunks` were read for it from disk.
    private func continueBackup(_ session: UInt64, _ chunks: [Chunk]? = nil) {
        guard let group = sessions[session]?.group, var reading = sessions[session]?.reading else {
            return
        }
        guard let slot = groups.slotOfGroup[group] else {
            return failBackup(session, "The topic was deleted during the backup.")
        }
        // The only owner changes it in place.
        sessions[session]?.reading = nil
        if let chunks {
            let before = reading.next
            reading.isReading = false
            for chunk in chunks { reading.add(chunk) }
            guard reading.next > before else { return failBackup(session, Self.backupGap) }
        }
        while !reading.messages.isFull, !reading.isReading {
            reading.next = reading.contents.firstKept(from: reading.next)
            guard reading.next < reading.contents.nextSequence else { break }
            let before = reading.next
            switch groups.locate(of: before, slot) {
            case .chunk(let chunk):
                reading.add(chunk)
                guard reading.next > before else {
                    return deliver(session, reading)
                }
            case .plan(let plan):
                reading.isReading = true
                diskReads.read(plan) { [unowned self] chunks in
                    guard let chunks else { return failBackup(session, DiskReads.failureText) }
                    continueBackup(session, chunks)
                }
            case .gap, .end: return failBackup(session, Self.backupGap)
            }
        }
        guard reading.isReading else { return deliver(session, reading) }
        sessions[session]?.reading = reading
    }

    /// Gives whoever waits the next block.
    private func deliver(_ session: UInt64, _ before: BackupSession.Reading) {
        var reading = before
        guard let token = sessions[session]?.waiting else { return }
        let isLast = reading.messages.count == 0
        if isLast, reading.totals.messages != reading.contents.liveMessages {
            return failBackup(session, Self.backupGap)
        }
        let block = isLast ? reading.endBlock() : reading.messageBlock()
        sessions[session]?.waiting = nil
        sessions[session]?.reading = reading
        if isLast { endBackup(session) }
        shard.emit(.adminDone(token, .block(session: session, block, isLast: isLast)))
    }

    private static let backupGap =
        "Some messages that existed when the backup started can no longer be read. Run the"
        + " backup again, on another node if this node's data is corrupt."

    /// Ends a backup; what it kept may go.
    func endBackup(_ session: UInt64) {
        guard let backup = sessions.removeValue(forKey: session) else { return }
        if let slot = groups.slotOfGroup[backup.group] { onEnd(slot) }
    }

    private func failBackup(_ session: UInt64, _ text: String) {
        let token = sessions[session]?.waiting
        endBackup(session)
        if let token { shard.refuse(token, text) }
    }

    /// Ends backups that wait to begin, of a topic that this node has no more.
    package func failWaiting(of group: GroupID, _ text: String) {
        for session in sessions.keys.sorted() {
            guard let backup = sessions[session], backup.group == group, backup.reading == nil
            else {
                continue
            }
            failBackup(session, text)
        }
    }

    /// The first message that a backup of a topic may still read.
    func firstBackedUp(_ group: GroupID) -> Sequence {
        sessions.values.filter { $0.group == group }
            .map { $0.reading?.contents.firstSequence ?? .zero }.min() ?? Sequence(.max)
    }

    /// Ends backups that nobody reads; all of them when the disk needs the room.
    package func sweep() {
        for session in sessions.keys.sorted() {
            if disk.fullDisk != nil {
                failBackup(
                    session,
                    "This node's disk is nearly full. Run the backup on another node."
                )
            } else if let backup = sessions[session],
                shard.now.since(backup.lastUse) > Self.backupWait
            {
                failBackup(
                    session,
                    "The backup timed out because it was not read for a minute. Run it again."
                )
            }
        }
    }

    /// Whether a backup of the topic is in progress.
    package func isBackedUp(_ group: GroupID) -> Bool {
        sessions.values.contains { $0.group == group }
    }

    var queueLimits: [QueueLimit] {
        [QueueLimit("backups", sessions.count, limit: Self.backupsMax)]
    }

    var metrics: [Metric] {
        [
            .counter("wiber_backups_total", "Backups started on this node.", counters.backups),
            .gauge("wiber_backups_open", "Backups in progress.", sessions.count),
        ]
    }
}
