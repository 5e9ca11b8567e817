/// The result of recovering a disk at startup, optionally with one storage rule broken.
struct ModelRecovery {
    /// An entry of the log in memory.
    struct Entry: Equatable, Sendable {
        var term: Int
        /// Whether the payload is missing.
        var isHole = false
    }

    /// The recovered log, starting at index 1.
    private(set) var log: [Entry] = []
    /// Whether the log may have lost entries whose index and term are unknown.
    private(set) var isSuspect = false
    /// `nil` if neither slot can be read.
    let vote: ModelVote?

    init(_ disk: ModelDisk, breaking broken: StorageRule?) {
        vote = Self.vote(disk.slots, breaking: broken)
        var batches = Self.needed(disk.wal)
        Self.cutTail(&batches, breaking: broken)
        if broken == .generationChecked { batches += disk.recycled }
        for batch in batches {
            if batch.damage != nil {
                isSuspect = true
            } else if !replay(batch) {
                break
            }
        }
        if broken == .holeVotesByTrueLast, let hole = log.firstIndex(where: \.isHole) {
            log.removeSubrange(hole...)
        }
    }

    private static func vote(_ slots: [ModelVoteCopy], breaking broken: StorageRule?) -> ModelVote?
    {
        guard let first = slots[0].content, let second = slots[1].content else {
            return slots[0].content ?? slots[1].content
        }
        let isFirst = first.isNewer(than: second) != (broken == .newerSlotWins)
        return isFirst ? first : second
    }

    /// Drops the batches before the last intact or proven copy of the entire log.
    private static func needed(_ wal: [ModelBatch]) -> [ModelBatch] {
        let start = wal.lastIndex { $0.isFullTail && (!$0.isDamaged || $0.isProven) }
        return Array(wal[(start ?? 0)...])
    }

    /// Discards torn writes: damaged batches at the end of the log that are not proven.
    private static func cutTail(_ batches: inout [ModelBatch], breaking broken: StorageRule?) {
        if broken == .rotNotCut {
            guard let bad = batches.firstIndex(where: \.isDamaged) else { return }
            return batches.removeSubrange(bad...)
        }
        while let last = batches.last, last.isDamaged, !last.isProven { batches.removeLast() }
    }

    /// Replays a batch.
    ///
    /// A record at index `i` replaces all earlier records from `i` on.
    ///
    /// - Returns: Whether later batches may be replayed too.
    private mutating func replay(_ batch: ModelBatch) -> Bool {
        for record in batch.records {
            guard record.index <= log.count + 1 else {
                isSuspect = true
                return false
            }
            log.removeSubrange((record.index - 1)...)
            log.append(Entry(term: record.term, isHole: !record.isReadable))
        }
        return true
    }
}
