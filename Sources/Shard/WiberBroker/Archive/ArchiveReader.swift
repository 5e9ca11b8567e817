import WiberBackup
package import WiberBase
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
package import WiberTopic

/// The result of a read from the archive.
package enum ArchiveReadResult {
    /// All archived messages up to `through`, which is `nil` if the archive has no more.
    case messages([ImportedMessage], through: Sequence?)
    /// The archive has failed or is not responding. The text is for the client.
    case failed(String)
}

/// Reads expired messages from the archive.
///
/// The host performs each read as a `.runArchive` effect. Reads are limited in number and in time.
package final class ArchiveReader {
    private let shard: ShardContext
    private let log: LogScheduler
    private let groups: GroupTable

    /// The error message for a read that ``read(_:_:completion:)`` did not start.
    package static let busyText =
        "Too many archive reads are in progress on this node. Try again in a moment."

    private static let timeoutText =
        "The archive is not responding. Check that this node can reach it, or use another node."

    /// The reads that a caller still waits for, by token.
    private var reads: [UInt64: Read] = [:]
    /// The number of jobs that the host has not finished, including those that have timed out.
    private var jobsInFlight = 0
    private var counters = Counters()

    private struct Read {
        let completion: (ArchiveReadResult) -> Void
        let deadline: Instant
    }

    private struct Counters {
        var started: UInt64 = 0
        var failed: UInt64 = 0
    }

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        log = lower.storage.log
        groups = lower.replicas.groups
    }

    /// Returns the name of the topic's folder in the archive.
    func folder(_ slot: GroupSlot) -> String {
        ArchiveName.folder(
            cluster: log.superblock.clusterID,
            group: groups[slot].id,
            topic: groups[slot].qualifiedName
        )
    }

    /// Returns whether a sequence is below the topic's head and may be in this node's archive.
    package func mayBeArchived(_ sequence: Sequence, _ slot: GroupSlot) -> Bool {
        shard.configuration.hasArchive && groups[slot].configuration.isArchived && sequence > .zero
            && sequence < groups[slot].topic.firstSequence
    }

    /// Starts to read the archived messages from `sequence` on.
    ///
    /// - Returns: `false` if too many reads are in progress. `completion` is then never called.
    package func read(
        _ sequence: Sequence,
        _ slot: GroupSlot,
        completion: @escaping (ArchiveReadResult) -> Void
    ) -> Bool {
        guard jobsInFlight < shard.limits.archiveReads else { return false }
        let token = shard.token()
        jobsInFlight += 1
        counters.started += 1
        reads[token] = Read(
            completion: completion,
            deadline: shard.now + shard.limits.archiveReadWait
        )
        let job = ArchiveJob.read(
            folder: folder(slot),
            groups[slot].id,
            from: sequence,
            before: groups[slot].topic.firstSequence
        )
        shard.emit(.runArchive(token: token, job))
        return true
    }

    /// Handles the host's result for a read, and ignores it if the read has timed out.
    func readCompleted(_ token: UInt64, _ result: Result<ArchiveAnswer, ArchiveError>) {
        jobsInFlight -= min(jobsInFlight, 1)
        guard let read = reads.removeValue(forKey: token) else { return }
        switch result {
        case .success(.messages(let messages, let through)):
            read.completion(.messages(messages, through: through))
        case .success: read.completion(.messages([], through: nil))
        case .failure(let error):
            shard.trace(.warning, "archive read failed", [("why", "\(error)")])
            fail(read, "\(error)")
        }
    }

    /// Fails the reads whose deadline has passed.
    package func expireReads() {
        for token in reads.keys.sorted() {
            guard let read = reads[token], read.deadline <= shard.now else { continue }
            reads[token] = nil
            fail(read, Self.timeoutText)
        }
    }

    private func fail(_ read: Read, _ text: String) {
        countFailedRead()
        read.completion(.failed(text))
    }

    /// Counts a read that has failed, or that a caller has abandoned because the archive is busy.
    package func countFailedRead() { counters.failed += 1 }

    var metrics: [Metric] {
        [
            .counter("wiber_archive_reads_total", "Archive reads.", counters.started),
            .counter(
                "wiber_archive_read_failures_total",
                "Failed archive reads.",
                counters.failed
            ),
            .gauge("wiber_archive_reads_pending", "Archive reads in progress.", jobsInFlight),
        ]
    }
}
