package import WiberBase
package import WiberLog
import WiberShard

/// Runs reads from segments, and reports each result to the caller that started it.
///
/// What was read from disk goes to whoever wanted it.
package final class DiskReads {
    private let shard: ShardContext
    private let log: LogScheduler
    unowned var delegate: (any StorageDelegate)?

    private var reads: [UInt64: PendingRead] = [:]

    init(_ lower: StorageDependencies, _ log: LogScheduler) {
        shard = lower.shard
        self.log = log
    }

    /// Takes the host's result for a `.runRead` effect.
    package func readCompleted(_ token: UInt64, _ result: Result<[Chunk], LogError>) {
        guard let read = reads.removeValue(forKey: token) else { return }
        switch result {
        case .success(let chunks): read.handler(.done(chunks, token: token))
        case .failure(let error): handle(error, of: read)
        }
    }

    /// Whether the host has yet to return the result for a token.
    package func isRunning(_ token: UInt64) -> Bool { reads[token] != nil }

    private func handle(_ error: LogError, of read: PendingRead) {
        guard !log.store.isRemoved(read.group) else { return read.fail() }
        if isRenewed(read) { return }
        if read.kind == .trimmable, !log.store.isCurrent(read.plan),
            !log.store.isImpaired(read.group)
        {
            return read.handler(.trimmed)
        }
        if read.kind == .forCompaction, isForOthers(error) { return read.fail() }
        if delegate?.holdForRepair(read, failedWith: error) == true {
            return read.handler(.waitingForRepair)
        }
        shard.trace(.error, "disk read failed", [("error", "\(error)")])
        read.fail()
    }

    /// Whether a read that failed goes on in the file that took the place of its own.
    private func isRenewed(_ read: PendingRead) -> Bool {
        guard read.renewals < 3, !log.store.isCurrent(read.plan),
            log.store.renewed(read.plan) != nil
        else {
            return false
        }
        var read = read
        read.renewals += 1
        rerun(read)
        return true
    }

    /// Whether what is damaged can only be had from another replica, and does not fit in its place.
    private func isForOthers(_ error: LogError) -> Bool {
        guard case .damaged(let list) = error, let damage = list.first,
            case .entry? = damage.repairAction
        else { return false }
        return LogStore.isCompacted(damage.path)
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

    /// The error text for a client whose read has failed.
    package static let failureText =
        "This node could not read from its disk. Use another node, and run `wiber data"
        + " check` on this one."

    @discardableResult
    private func run(_ read: PendingRead) -> UInt64 {
        let token = shard.token()
        reads[token] = read
        shard.emit(.runRead(token: token, read.plan))
        return token
    }

    /// Reads again; the token by which a subscription or a sweep knows its read is a new one.
    package func rerun(_ read: PendingRead) {
        var read = read
        if !log.store.isCurrent(read.plan), let plan = log.store.renewed(read.plan) {
            read.plan = plan
            read.repairedBelow = 0
        }
        read.handler(.reissued(token: run(read)))
    }

    var metrics: [Metric] {
        [
            .gauge("wiber_disk_reads_outstanding", "Disk reads in progress.", reads.count)
        ]
    }
}
