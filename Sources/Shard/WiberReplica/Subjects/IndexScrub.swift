import WiberBase
import WiberIndexFiles
import WiberShardContext
import WiberStorage

/// Verifies all index files in the background, with the settings of the scrub of segments.
///
/// Damage is then repaired before a lookup has to wait for that.
final class IndexScrub {
    /// The most that one step of a pass reads, in bytes.
    private static let stepBytes = 512 << 10

    private let shard: ShardContext
    private let log: LogScheduler
    private let store: SubjectStore
    /// The files that remain in this round, the current one last.
    private var left: [(topic: TopicFiles, file: IndexFile)] = []
    private var pass: IndexPass?
    private var stepAt = Instant.zero
    private var roundAt: Instant

    init(_ lower: ReplicaDependencies, _ store: SubjectStore) {
        shard = lower.shard
        log = lower.storage.log
        self.store = store
        roundAt = shard.startedAt + shard.limits.scrubDelay
    }

    /// Starts the next step, if one is due and the disk is not busy.
    func sweep() {
        let rate = shard.limits.scrubBytesPerSecond
        guard rate > 0, stepAt <= shard.now, !log.isBusy else { return }
        if left.isEmpty, roundAt <= shard.now {
            roundAt = shard.now + shard.limits.scrubInterval
            let topics = store.topics.values.sorted { $0.slot < $1.slot }
            left = topics.flatMap { topic in topic.set.files.map { (topic, $0) } }
        }
        while let (topic, file) = left.last, !topic.isAttached || topic.part(at: file.path) == nil {
            endFile()
        }
        guard let (topic, file) = left.last else { return }
        let current = pass ?? IndexPass(verifying: file)
        pass = current
        stepAt = .distantFuture
        store.jobs.run(.step(current)) { [unowned self] result in
            let bytes = min(file.byteCount, Self.stepBytes)
            stepAt = shard.now + Instant.Span(nanoseconds: UInt64(bytes * 1_000_000_000 / rate))
            if case .advanced = result { return }
            if case .damaged(let path) = result { store.didFindDamage(in: path, of: topic) }
            endFile()
        }
    }

    private func endFile() {
        left.removeLast()
        pass = nil
    }
}
