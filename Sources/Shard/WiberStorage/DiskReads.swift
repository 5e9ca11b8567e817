import WiberBackup
package import WiberBase
package import WiberLog
import WiberShardContext

/// Runs reads from segments and from the archive, and reports each result to the caller that started it.
package final class DiskReads {
    private let shard: ShardContext
    private let log: LogScheduler
    private let archive: ArchiveCache
    private let cachedReader: MessagePlace.Reader
    unowned var delegate: (any StorageDelegate)?

    /// Plans the same read from the archive, if the segment has left the disk or is corrupt.
    package var findInArchive: (ReadPlan) -> ReadPlan? = { _ in nil }
    /// Returns the account of a group, whose turn its reads use.
    package var findAccount: (GroupID) -> AccountName = { _ in .global }

    /// The error text for a client whose read from the disk has failed.
    package static let failureText =
        "This node could not read from its disk. Use another node, and run `wiber data"
        + " check` on this one."

    /// How often a read follows its file to a compacted replacement.
    private static let renewalsMax = 3
    /// The size of the largest body that the event loop copies and verifies itself, in bytes.
    private static let cachedLengthMax: Int = 128 << 10

    /// The reads that the host is running, by token.
    private var reads: [UInt64: PendingRead] = [:]
    /// The reason why the read whose end is being reported has failed, if it was for the archive.
    package private(set) var archiveFailure: String?

    init(
        _ shard: ShardContext,
        _ log: LogScheduler,
        _ archive: ArchiveCache,
        cachedReader: @escaping MessagePlace.Reader
    ) {
        self.cachedReader = cachedReader
        self.shard = shard
        self.log = log
        self.archive = archive
    }

    /// Reads one message at once, or returns `nil` if that would take the disk.
    package func readCached(_ place: MessagePlace) -> [UInt8]? {
        guard place.length <= Self.cachedLengthMax else { return nil }
        shard.work.charge(bytes: 16 * WorkMeter.step + place.length)
        return place.read(with: cachedReader)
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
        shard.didFinishRead(token)
        guard let read = reads.removeValue(forKey: token) else { return }
        if let archived = read.archived { return finish(read, archived, token) }
        switch result {
        case .success(let chunks): read.handler(.done(chunks, token: token))
        case .failure(let error): handle(error, of: read)
        }
    }

    /// The object of a group that cannot be read from the archive, and the reason.
    package func archiveProblem(of group: GroupID) -> (range: ArchivedRange, text: String)? {
        archive.problems.problem(of: group, now: shard.now)
    }

    /// Ends the reads from the archive that have waited too long.
    package func sweep() { archive.sweep() }

    @discardableResult
    private func run(_ read: PendingRead) -> UInt64 {
        let (token, plan) = (shard.token(), read.plan)
        reads[token] = read
        guard plan.archived != nil else {
            let effect = ShardEffect.runRead(token: token, plan)
            shard.emit(read: effect, token: token, of: plan.group, in: findAccount(plan.group))
            return token
        }
        archive.read(plan) { [unowned self] result in
            reads[token]?.archived = result
            // The host has nothing to read, but makes even a cached result arrive in a later turn.
            shard.emit(.runRead(token: token, plan))
        }
        return token
    }

    private func finish(
        _ read: PendingRead,
        _ result: Result<[Chunk], ArchiveError>,
        _ token: UInt64
    ) {
        switch result {
        case .success(let chunks): read.handler(.done(chunks, token: token))
        case .failure(let error):
            archiveFailure = "\(error)"
            read.fail()
            archiveFailure = nil
        }
    }

    private func handle(_ error: LogError, of read: PendingRead) {
        guard !log.groups.isRemoved(read.group) else { return read.fail() }
        if retryInReplacedFile(read) { return }
        if let plan = findInArchive(read.plan) {
            // The reader need not wait for a repair, for which no other replica may have the entry.
            if log.groups.isCurrent(read.plan) {
                let repair = PendingRead(kind: .forPeer, plan: read.plan) { _ in }
                _ = delegate?.holdForRepair(repair, failedWith: error)
            }
            var read = read
            read.plan = read.plan.readsSummary ? plan.forSummary : plan
            return read.handler(.reissued(token: run(read)))
        }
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
        ] + archive.metrics
    }
}
