import WiberBackup
package import WiberBase
import WiberLog
import WiberReplica
import WiberShard
import WiberStorage
package import WiberTopic

/// The end of a read from the archive.
package enum ArchiveReadResult {
    /// The messages, with no others up to `through`; `nil` if the archive has nothing further.
    case messages([ImportedMessage], through: Sequence?)
    /// The archive has failed or is not responding. The text is for the client.
    case failed(String)
}

/// Reads expired messages from the archive.
///
/// Reads of what has left a topic by its limits, from the archive of the node that serves them.
package final class ArchiveReader {
    private let shard: ShardContext
    private let log: LogScheduler
    private let groups: GroupTable

    /// The reads that a caller still waits for, by token.
    private var reads: [UInt64: Read] = [:]
    /// The jobs that the host has not finished, including those that have timed out.
    private var readsUnderWay = 0

    private struct Read {
        let completion: (ArchiveReadResult) -> Void
        let deadline: Instant
    }
    private var counters = Counters()

    private struct Counters {
        var archiveReads: UInt64 = 0
        var archiveReadFailures: UInt64 = 0
    }

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        log = lower.storage.log
        groups = lower.replicas.groups
    }

    func folder(_ slot: Int) -> String {
        ArchiveName.folder(
            cluster: log.store.superblock.clusterID,
            group: groups[slot].id,
            topic: groups[slot].configuration.name
        )
    }

    /// Whether a message that has left the topic from the front may be in the archive.
    package func mayBeArchived(_ sequence: Sequence, _ slot: Int) -> Bool {
        shard.configuration.hasArchive && groups[slot].configuration.isArchived && sequence > .zero
            && sequence < groups[slot].topic.firstSequence
    }

    /// Asks the archive; `false` if too much is under way.
    package func read(
        _ sequence: Sequence,
        _ slot: Int,
        completion: @escaping (ArchiveReadResult) -> Void
    ) -> Bool {
        guard readsUnderWay < shard.limits.archiveReads else { return false }
        let token = shard.token()
        readsUnderWay += 1
        counters.archiveReads += 1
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

    func readCompleted(_ token: UInt64, _ result: Result<ArchiveAnswer, ArchiveError>) {
        readsUnderWay -= min(readsUnderWay, 1)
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

    package func expireReads() {
        for token in reads.keys.sorted() {
            guard let read = reads[token], read.deadline <= shard.now else { continue }
            reads[token] = nil
            fail(read, Self.timeoutText)
        }
    }

    private static let timeoutText =
        "The archive is not responding. Check that this node can reach it, or use another node."

    package static let busyText =
        "Too many archive reads are in progress on this node. Try again in a moment."

    private func fail(_ read: Read, _ text: String) {
        countFailedRead()
        read.completion(.failed(text))
    }

    /// Counts a read that has failed, or that a caller has given up because the archive is busy.
    package func countFailedRead() { counters.archiveReadFailures += 1 }

    var metrics: [Metric] {
        [
            .counter("wiber_archive_reads_total", "Archive reads.", counters.archiveReads),
            .counter(
                "wiber_archive_read_failures_total",
                "Failed archive reads.",
                counters.archiveReadFailures
            ),
            .gauge("wiber_archive_reads_pending", "Archive reads in progress.", readsUnderWay),
        ]
    }
}

extension ImportedMessage {
    /// Lends the message; what is no body lends nothing, and was refused before.
    package func withMessage(_ body: (Message) -> Void) {
        self.body.withUnsafeBytes { bytes in
            guard let decoded = try? MessageBody.decode(bytes) else { return }
            body(
                Message(
                    sequence: sequence,
                    time: time,
                    lamport: lamport,
                    length: bytes.count,
                    body: decoded
                )
            )
        }
    }
}
