import WiberBackup
import WiberBase
import WiberLog
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage

/// Deletes the folders of deleted topics from the archive, on the leader of the meta group.
///
/// A topic's group ID is the index of the entry that created it. A folder whose ID is applied and
/// names no topic therefore belongs to a deleted one, even if this node no longer leads.
package final class DeletedTopicCollector {
    private let shard: ShardContext
    private let log: LogScheduler
    private let jobs: ArchiveJobs
    private let groups: GroupTable

    private var isBusy = false
    /// The folders that the last listing has found, which wait for ``notBefore``.
    private var folders: [String] = []
    private var notBefore = Instant.zero
    /// The term and the number of deleted topics at the last listing, and its time.
    private var listed: (term: Term?, deletedCount: UInt64, at: Instant)?

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        log = lower.storage.log
        jobs = lower.storage.archive
        groups = lower.replicas.groups
    }

    /// Deletes the next folder, or lists them if a topic may have been deleted.
    package func sweep() {
        guard let settings = shard.configuration.archive, !isBusy, notBefore <= shard.now,
            groups.meta.isTermCommitted, !groups.meta.awaitsCheckpoint,
            log.superblock.clusterID != .zero
        else { return }
        if let folder = folders.last {
            return run(.removeTopic(folder: folder), settings) { [unowned self] _ in
                folders.removeLast()
            }
        }
        let (term, deletedCount) = (groups.meta.raft?.currentTerm, groups.deletedCount)
        if let listed, listed.term == term {
            let wait =
                listed.deletedCount == deletedCount ? settings.listInterval : settings.interval
            guard shard.now.since(listed.at) >= wait else { return }
        }
        let root = "\(log.superblock.clusterID)"
        run(.list(folder: root), settings) { [unowned self] answer in
            guard case .names(let names) = answer else { return }
            listed = (term, deletedCount, shard.now)
            folders = names.filter(isDeleted).map { root + "/" + $0.dropLast() }
            // An operator has as long to save the objects as to save the files.
            if !folders.isEmpty { notBefore = shard.now + shard.configuration.cleanup.trashDelay }
        }
    }

    private func isDeleted(_ name: String) -> Bool {
        guard name.last == "/", let group = ArchiveName.group(ofFolder: name) else { return false }
        return group.rawValue <= groups.meta.visible.rawValue && groups.slotOfGroup[group] == nil
    }

    private func run(
        _ job: ArchiveJob,
        _ settings: ArchiveSettings,
        succeeded: @escaping (ArchiveAnswer) -> Void
    ) {
        isBusy = true
        jobs.run(job) { [unowned self] result in
            isBusy = false
            switch result {
            case .success(let answer): succeeded(answer)
            case .failure(let error):
                notBefore = shard.now + settings.retryDelayMax
                shard.trace(.warning, "cannot clean up the archive", [("why", "\(error)")])
            }
        }
    }
}
