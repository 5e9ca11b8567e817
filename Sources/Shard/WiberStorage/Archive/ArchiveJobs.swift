package import WiberBackup
import WiberBase
package import WiberShardContext

/// Passes jobs to the host's archive threads, and each result to the caller that started the job.
package final class ArchiveJobs {
    private let shard: ShardContext

    private var completions: [UInt64: (Result<ArchiveAnswer, ArchiveError>) -> Void] = [:]

    init(_ shard: ShardContext) { self.shard = shard }

    /// Starts a job, whose completion is called once in a later turn unless the store hangs.
    ///
    /// - Precondition: The node has an archive.
    package func run(
        _ job: ArchiveJob,
        completion: @escaping (Result<ArchiveAnswer, ArchiveError>) -> Void
    ) {
        let token = shard.token()
        completions[token] = completion
        shard.emit(.runArchive(token: token, job))
    }

    /// Takes the host's result for a `.runArchive` effect.
    package func jobCompleted(_ token: UInt64, _ result: Result<ArchiveAnswer, ArchiveError>) {
        completions.removeValue(forKey: token)?(result)
    }
}
