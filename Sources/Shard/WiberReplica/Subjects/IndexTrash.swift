import WiberBase
import WiberIndexFiles
import WiberShardContext
import WiberStorage

/// Overwrites and deletes the index files that are no longer used.
///
/// Every file is overwritten, because any of its subjects may be erased later
/// (docs/design/segments.md#erasure).
final class IndexTrash {
    private struct Item {
        let path: String
        /// The file's header, or `nil` if it may have any subject of any topic.
        let file: IndexFile?
        /// The bytes that count toward the disk quota.
        let byteCount: Int
        /// The last job that may use the file.
        let lastUse: UInt64
    }

    private static let jobsMax = 4

    private let shard: ShardContext
    private let disk: DiskHealth
    private let jobs: IndexJobs
    private var waiting = RingBuffer<Item>()
    private var running: [Item] = []
    private var dueAt = Instant.zero

    init(_ shard: ShardContext, _ disk: DiskHealth, _ jobs: IndexJobs) {
        self.shard = shard
        self.disk = disk
        self.jobs = jobs
    }

    var isEmpty: Bool { waiting.isEmpty && running.isEmpty }

    /// Adds a complete file.
    func add(_ file: IndexFile) { add(file.path, header: file, countedBytes: file.byteCount) }

    /// Adds a file that may be unfinished, or may have no header that can be trusted.
    func add(_ path: String, header: IndexFile?, countedBytes: Int = 0) {
        waiting.append(
            Item(path: path, file: header, byteCount: countedBytes, lastUse: jobs.lastToken)
        )
    }

    /// Whether a file is left whose header matches, or is unknown.
    func mayHold(where matches: (IndexFile) -> Bool) -> Bool {
        running.contains { $0.file.map(matches) ?? true }
            || (0..<waiting.count).contains { waiting[$0].file.map(matches) ?? true }
    }

    func startJobs() {
        while running.count < Self.jobsMax, let item = waiting.first, dueAt <= shard.now,
            jobs.haveEnded(through: item.lastUse)
        {
            waiting.popFirst()
            running.append(item)
            zero(item, from: 0)
        }
    }

    private func zero(_ item: Item, from offset: Int) {
        guard !shard.isStopping else { return }
        jobs.run(.zero(path: item.path, from: offset)) { [unowned self] result in
            if case .zeroed(let end) = result { return zero(item, from: end) }
            running.removeAll { $0.path == item.path }
            if case .removed = result {
                disk.indexFileBytes -= item.byteCount
            } else {
                waiting.append(item)
                dueAt = shard.now + .seconds(1)
            }
        }
    }
}
