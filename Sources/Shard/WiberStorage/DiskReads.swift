package import WiberBase
package import WiberLog
import WiberShardContext

/// Runs reads from segments, and reports each result to the caller that started it.
package final class DiskReads {
    private let shard: ShardContext
    private let log: LogScheduler
    unowned var delegate: (any StorageDelegate)?

    /// The error text for a client whose read has failed.
    package static let failureText =
        "This node could not read from its disk. Use another node, and run `wiber data"
        + " check` on this one."

    /// How often a read follows its file to a compacted replacement.
    private static let renewalsMax = 3

    /// The reads that the host is running, by token.
    private var reads: [UInt64: PendingRead] = [:]

    init(_ shard: ShardContext, _ log: LogScheduler) {
        self.shard = shard
        self.log = log
    }

    /// Starts a read, and reports each of its events to `handler`.
    ///
    /// - Returns: The token of the read, until ``ReadEvent/reissued(token:)`` replaces it.
    @discardableResult
    package func start(
        _ plan: ReadPlan,
        _ kind: ReadKind = .plain,
        handler: @escaping (ReadEvent) -> Void
    ) -> UInt64 {
        run(PendingRead(kind: kind, plan: plan, handler: handler))
    }

    /// Starts a read, and calls `completion` once with the chunks, or with `nil` if it fails.
    package func read(
        _ plan: ReadPlan,
        _ kind: ReadKind = .plain,
        completion: @escaping ([Chunk]?) -> Void
    ) {
        start(plan, kind) { event in
            switch event {
            case .done(let chunks, _): completion(chunks)
            case .failed, .trimmed: completion(nil)
            case .waitingForRepair, .reissued: break
            }
        }
    }

    /// Starts a read again, and reports its new token as ``ReadEvent/reissued(token:)``.
    package func rerun(_ read: PendingRead) {
        var read = read
        if !log.groups.isCurrent(read.plan), let plan = log.groups.renewed(read.plan) {
            read.plan = plan
            read.repairedBelow = 0
        }
        read.handler(.reissued(token: run(read)))
    }

    /// Whether the host has yet to return the result for a token.
    package func isRunning(_ token: UInt64) -> Bool { reads[token] != nil }

    /// Takes the host's result for a `.runRead` effect.
    package func readCompleted(_ token: UInt64, _ result: Result<[Chunk], LogError>) {
        guard let read = reads.removeValue(forKey: token) else { return }
        switch result {
        case .success(let chunks): read.handler(.done(chunks, token: token))
        case .failure(let error): handle(error, of: read)
        }
    }

    @discardableResult
    private func run(_ read: PendingRead) -> UInt64 {
        let token = shard.token()
        reads[token] = read
        shard.emit(.runRead(token: token, read.plan))
        return token
    }

    private func handle(_ error: LogError, of read: PendingRead) {
        guard !log.groups.isRemoved(read.group) else { return read.fail() }
        if retryInReplacedFile(read) { return }
        if read.kind == .trimmable, !log.groups.isCurrent(read.plan),
            !log.groups.isImpaired(read.group)
        {
            return read.handler(.trimmed)
        }
        if read.kind == .forCompaction, needsNewCompaction(error) { return read.fail() }
        if delegate?.holdForRepair(read, failedWith: error) == true {
            return read.handler(.waitingForRepair)
        }
        shard.trace(.error, "disk read failed", [("error", "\(error)")])
        read.fail()
    }

    /// Reruns a failed read if compaction has replaced its file, and returns whether it did.
    private func retryInReplacedFile(_ read: PendingRead) -> Bool {
        guard read.renewals < Self.renewalsMax, !log.groups.isCurrent(read.plan),
            log.groups.renewed(read.plan) != nil
        else {
            return false
        }
        var read = read
        read.renewals += 1
        rerun(read)
        return true
    }

    /// Whether the damage is in a compacted file, where another replica's entry would not fit.
    private func needsNewCompaction(_ error: LogError) -> Bool {
        guard case .damaged(let list) = error, let damage = list.first,
            case .entry? = damage.repairAction
        else { return false }
        return GroupLogs.isCompacted(damage.path)
    }

    var metrics: [Metric] {
        [
            .gauge("wiber_disk_reads_outstanding", "Disk reads in progress.", reads.count)
        ]
    }
}
