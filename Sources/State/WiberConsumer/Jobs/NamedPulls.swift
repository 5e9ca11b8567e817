import WiberBase

/// Finds a pull that has an ID, and its jobs, by the digest of that ID.
///
/// The log has each job's ``Recipient``, so a new leader can build this index again.
struct NamedPulls {
    private struct Entry {
        var pull: PullQueue.Pull?
        /// The pull's jobs, and some that were touched since.
        var jobs: [Sequence] = []
    }

    /// The time after a delivery for which a pull with the same ID gets it again, in nanoseconds.
    static let lifetime: UInt64 = 300_000_000_000

    private var entries: [UInt64: Entry] = [:]
    /// The number of entries and their jobs, and the number at which the unused ones are dropped.
    private var size = 0
    private var pruneAt = 64

    init(_ open: OpenMessages) { addJobs(of: open) }

    var memoryBytes: Int { 8 * size + 384 * entries.count }

    func pull(_ digest: UInt64) -> PullQueue.Pull? { digest == 0 ? nil : entries[digest]?.pull }

    mutating func add(_ sequence: Sequence, to digest: UInt64) {
        entries[digest, default: Entry()].jobs.append(sequence)
        size += 1
    }

    /// Makes a pull the one with its ID, and returns the untouched jobs of the earlier ones.
    mutating func replace(
        _ digest: UInt64,
        with pull: PullQueue.Pull,
        _ open: OpenMessages
    ) -> [Sequence] {
        prune(open)
        let old = entries.updateValue(Entry(pull: pull), forKey: digest)
        size += 1
        return Set(old?.jobs ?? []).filter { open.recipient(of: $0)?.pull == digest }.sorted()
    }

    /// Drops the complete pulls and the touched jobs, once they could be most of the index.
    mutating func prune(_ open: OpenMessages) {
        guard size >= pruneAt else { return }
        entries = entries.compactMapValues { entry in
            guard let pull = entry.pull, pull.isWaiting || pull.reservedCount > 0 else {
                return nil
            }
            return Entry(pull: pull)
        }
        size = entries.count
        addJobs(of: open)
        pruneAt = 2 * size + open.count / 4 + 64
    }

    private mutating func addJobs(of open: OpenMessages) {
        open.visitAll { job in
            guard let digest = open.recipient(of: job.sequence)?.pull, digest != 0 else { return }
            add(job.sequence, to: digest)
        }
    }
}
