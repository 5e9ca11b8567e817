/// An entry in the WAL.
///
/// Each term has one leader, so the index and term identify the payload.
struct ModelRecord: Equatable, Sendable {
    var index: Int
    var term: Int
    /// Whether the payload can be read.
    ///
    /// An unreadable record marks a hole.
    var isReadable = true
}

/// Records that are written and synced together.
struct ModelBatch: Equatable, Sendable {
    /// Where the bytes of a batch are.
    enum Location: Equatable, Sendable {
        /// Dirty in the page cache.
        ///
        /// The next fsync writes it.
        case cache
        /// Only in the page cache, but marked clean because an fsync failed.
        case cleanCache
        /// On the disk without a completed fsync, so it was never acknowledged.
        case disk
        /// On the disk, after an fsync.
        case synced
    }
    enum Damage: Equatable, Sendable {
        /// The write was interrupted.
        case torn
        /// The table of entries is unreadable, so the contents of the batch are unknown.
        case table
    }

    var records: [ModelRecord]
    /// Whether the batch starts a new file with a copy of the entire log.
    var isFullTail = false
    var location = Location.cache
    var damage: Damage?
    /// Whether bit rot has damaged one of the records.
    ///
    /// A record that was written as a hole marker is unreadable too, but does not count as damage.
    var isRotten = false
    /// Whether a closing batch records the batch as durable.
    var isProven = false

    var isInCache: Bool { location == .cache || location == .cleanCache }
    var isDamaged: Bool { damage != nil || isRotten }
}

/// The hard state: a term and a vote.
struct ModelVote: Equatable, Sendable {
    var term = 0
    /// The candidate's number, starting at 1, or 0 for no vote.
    var candidate = 0

    func isNewer(than other: ModelVote) -> Bool {
        (term, candidate > 0 ? 1 : 0) > (other.term, other.candidate > 0 ? 1 : 0)
    }
}

/// One of the two copies of the hard state.
struct ModelVoteCopy: Equatable, Sendable {
    /// `nil` if the copy on the disk is unreadable.
    var disk: ModelVote? = ModelVote()
    /// A newer value that is only in the page cache.
    var cache: ModelVote?
    /// Whether a failed fsync has marked the page clean although the disk has a different value.
    var isClean = false

    var content: ModelVote? { cache ?? disk }

    mutating func write(_ vote: ModelVote) {
        cache = vote
        isClean = false
    }

    mutating func sync() {
        guard let cache, !isClean else { return }
        disk = cache
        self.cache = nil
    }
}

/// A replica's disk and page cache.
struct ModelDisk: Equatable, Sendable {
    var wal: [ModelBatch] = []
    /// Stale batches in a recycled WAL file, located after the newly written ones.
    var recycled: [ModelBatch] = []
    var slots = [ModelVoteCopy(), ModelVoteCopy()]
    var isSuspect = false
    /// Whether the power has failed since the last start.
    var isBootNew = false

    /// The effect of a power cut on data that was only in the page cache.
    enum Fate: Equatable, Sendable {
        case lost
        case torn
        case kept
    }

    /// Syncs all dirty batches.
    ///
    /// Batches that a failed fsync marked clean are not written.
    mutating func syncLog(isProving: Bool) {
        for index in wal.indices where wal[index].location == .cache {
            wal[index].location = .synced
            wal[index].isProven = isProving
        }
    }

    /// Fails an fsync of the log, which marks the pages clean without writing them.
    mutating func failSync() {
        for index in wal.indices where wal[index].location == .cache {
            wal[index].location = .cleanCache
        }
    }

    /// All possible outcomes of a power cut.
    ///
    /// Each lists a fate for every cached batch, and then for every cached slot.
    var powerCuts: [[Fate]] {
        var outcomes: [[Fate]] = [[]]
        for batch in wal where batch.isInCache {
            let fates: [Fate] = batch.location == .cache ? [.torn, .kept] : [.torn]
            outcomes = outcomes.flatMap { outcome in fates.map { outcome + [$0] } }
        }
        for slot in slots where slot.cache != nil {
            let fates: [Fate] = slot.isClean ? [.lost] : [.lost, .torn, .kept]
            outcomes = outcomes.flatMap { outcome in fates.map { outcome + [$0] } }
        }
        return outcomes
    }

    mutating func cutPower(_ fates: [Fate]) {
        var fates = fates[...]
        for index in wal.indices where wal[index].isInCache {
            let isKept = fates.popFirst() == .kept
            wal[index].location = .disk
            if !isKept { wal[index].damage = .torn }
        }
        for index in slots.indices where slots[index].cache != nil {
            switch fates.popFirst() {
            case .kept: slots[index].disk = slots[index].cache
            case .torn: slots[index].disk = nil
            case .lost, nil: break
            }
            slots[index].cache = nil
            slots[index].isClean = false
        }
        isBootNew = true
    }
}
