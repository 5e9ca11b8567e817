import WiberBase
import WiberIndexFiles
import WiberShardContext

/// Hands jobs on index files to the host, and their results back to the callers.
final class IndexJobs {
    private let shard: ShardContext
    private var completions: [UInt64: (IndexJob.Result) -> Void] = [:]
    /// The token of the newest job.
    private(set) var lastToken: UInt64 = 0

    init(_ shard: ShardContext) { self.shard = shard }

    func run(_ job: IndexJob, completion: @escaping (IndexJob.Result) -> Void) {
        lastToken = shard.token()
        completions[lastToken] = completion
        shard.emit(.runIndex(token: lastToken, job))
    }

    /// Runs lookups in the files of a topic, once it has its turn among all reads.
    func lookUp(
        _ lookups: [IndexLookup],
        in group: Group,
        completion: @escaping (IndexJob.Result) -> Void
    ) {
        lastToken = shard.token()
        completions[lastToken] = completion
        let effect = ShardEffect.runIndex(token: lastToken, .lookup(lookups))
        shard.emit(read: effect, token: lastToken, of: group.id, in: group.account)
    }

    func didComplete(_ token: UInt64, _ result: IndexJob.Result) {
        shard.didFinishRead(token)
        guard let completion = completions.removeValue(forKey: token) else { return }
        completion(result)
    }

    /// Whether the job with this token and all earlier ones have ended.
    func haveEnded(through token: UInt64) -> Bool { completions.keys.allSatisfy { $0 > token } }
}
