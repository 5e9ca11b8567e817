import WiberBase
import WiberLog
import WiberMeta
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage

/// Keeps the meta log and the slots on disk in proportion to the topics that exist
/// (docs/design/metadata.md#checkpoints).
///
/// The meta leader writes checkpoints. Each node then deletes the entries before the last one, and
/// reuses the slots of the topics that were deleted before it.
package final class MetaCheckpoints {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let groups: GroupTable
    private let consensus: RaftDriver
    private let meta: MetaStore
    private let topicSync: TopicSync

    /// The number of unapplied entries at which the leader waits before it appends another piece.
    private static let unappliedMax: UInt64 = 16
    /// The number of pieces with users between two commands.
    private static let userPiecesMax = 4
    /// The interval between two searches for reusable slots.
    private static let releaseInterval = Instant.Span.seconds(1)

    /// The checkpoint that this node is appending as the leader of `term`.
    private var writing: (term: Term, encoder: CheckpointEncoder)?
    /// The checkpoint with which the log starts.
    private var start: MetaCursor.Checkpoint?
    /// An earlier checkpoint that waits for its sync, so that newer ones cannot postpone the trim.
    private var unsynced: MetaCursor.Checkpoint?
    private var nextRelease = Instant.zero
    private var writtenCount: UInt64 = 0

    init(_ lower: ClusterDependencies, _ meta: MetaStore, _ topicSync: TopicSync) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        groups = lower.replicas.groups
        consensus = lower.replicas.consensus
        self.meta = meta
        self.topicSync = topicSync
    }

    /// Starts or continues a checkpoint, if this node leads and one is due.
    ///
    /// This must not be called while the effects of a Raft step are being processed.
    func write() {
        guard groups.meta.isLeader, let term = groups.meta.raft?.currentTerm else {
            writing = nil
            return
        }
        if writing?.term != term { writing = nil }
        if writing == nil, isDue {
            let names = topicSync.deletedByCommand.sorted()
            writing = (term, CheckpointEncoder(meta.state, deletedNames: names))
        }
        while mayAppend, writing?.encoder.hasOnlyUsersLeft == false { appendPiece() }
    }

    /// Appends a few pieces with users, in a turn in which the leader could also propose a command.
    ///
    /// A command waits until the whole log is applied, so a steady stream of pieces would block it.
    func writeUsers() {
        guard writing?.encoder.hasOnlyUsersLeft == true else { return }
        for _ in 0..<Self.userPiecesMax where mayAppend { appendPiece() }
    }

    private func appendPiece() {
        let size = shard.configuration.cleanup.pieceBytes
        guard let piece = writing?.encoder.nextPiece(size: size) else { return }
        meta.append(.checkpoint, piece)
        guard writing?.encoder.isFinished == true else { return }
        writing = nil
        writtenCount += 1
    }

    /// Deletes the entries before the last checkpoint, and releases slots.
    package func sweep() {
        guard groups.meta.raft != nil, let checkpoint = meta.cursor.checkpoint else { return }
        if start?.first != checkpoint.first { trim(toward: checkpoint) }
        guard nextRelease <= shard.now else { return }
        nextRelease = shard.now + Self.releaseInterval
        if Mutant.slotReusedEarly.isOn {
            return log.segments.releaseSlots { [meta] in meta.state.topic($0) == nil }
        }
        if let start { log.segments.releaseSlots(where: start.isForgotten) }
    }

    /// Whether to start a checkpoint, whose first piece must directly follow the state.
    private var isDue: Bool {
        let minimum = shard.configuration.cleanup.checkpointBytes
        return meta.cursor.isCheckpointDue(for: meta.state, minimum: minimum) && meta.mayDecide
            && meta.state.isFormed && disk.fullDisk == nil && !shard.isStopping
    }

    private var mayAppend: Bool {
        writing != nil && meta.isLeading
            && groups.meta.lastEntry.index.rawValue < groups.meta.applied.rawValue
                + Self.unappliedMax
    }

    /// Makes the log start with a checkpoint, once a restart is sure to replay all of it.
    private func trim(toward latest: MetaCursor.Checkpoint) {
        let synced = log.groups.syncedIndex(.meta)
        let checkpoint = latest.last <= synced ? latest : unsynced ?? latest
        unsynced = checkpoint.last > synced ? checkpoint : nil
        guard unsynced == nil else {
            // Otherwise the sync comes only with the next reuse of a WAL file.
            if latest.followsManyDeletions { log.segments.flush(.meta) }
            return
        }
        log.segments.trim(.meta, below: Sequence(.max), index: checkpoint.first)
        consensus.compact(GroupSlot.meta)
        guard log.groups.firstIndex(.meta) == checkpoint.first else { return }
        start = checkpoint
        // Slots can be released once the new start is durable, which it is at the next sweep.
        nextRelease = shard.now + .milliseconds(1)
    }

    var metrics: [Metric] {
        let first = log.groups.firstIndex(.meta)?.previous ?? .zero
        let last = log.groups.lastIndex(.meta) ?? .zero
        return [
            .counter(
                "wiber_meta_checkpoints_total",
                "Checkpoints of the metadata that this node wrote as the meta leader.",
                writtenCount
            ),
            .gauge(
                "wiber_meta_log_entries",
                "Entries in this node's meta log, which a start replays.",
                last.rawValue - min(first, last).rawValue
            ),
        ]
    }
}
