/// The limits of a check of the storage rules.
///
/// Fault counts apply to each path from the initial state.
package struct StorageBounds: Equatable, Sendable {
    /// The highest term in which a replica may campaign.
    package var termMax = 2
    /// The log length at which leaders stop accepting proposals.
    ///
    /// A new leader's first entry may exceed it. With 0, the logs stay empty.
    package var entriesMax = 2
    /// The number of entries that are acknowledged in the initial state.
    ///
    /// Replica 1 then leads term 1, and replicas 1 and 2 have the entries.
    package var acknowledgedFirst = 1
    /// The maximum number of process crashes, which the page cache survives.
    package var crashesMax = 0
    /// The maximum number of power cuts.
    ///
    /// Each unsynced write is lost, torn or kept, in every combination.
    package var powerCutsMax = 0
    /// The maximum number of times that synced data becomes unreadable.
    package var rotsMax = 0
    /// The maximum number of failed fsyncs.
    ///
    /// A failed fsync marks pages clean without writing them.
    package var failedSyncsMax = 0
    /// Whether the hard state is subject to interrupted writes and bit rot.
    ///
    /// Otherwise it becomes durable immediately.
    package var hasSlotFaults = false
    /// Whether entries are acknowledged when they are written, and synced later.
    package var isInterval = false
    /// The number of distinct states after which the search stops.
    package var statesMax = 4_000_000

    /// Creates the default bounds.
    package init() {}
}

/// The standard scenarios.
///
/// Each is small enough to be searched completely.
extension StorageBounds {
    /// All scenarios, with the names that `./dev explore` accepts.
    package static var named: [(name: String, bounds: Self)] {
        [
            ("votes", votes), ("failed-votes", failedVotes), ("entries", entries),
            ("repairs", repairs), ("caches", caches), ("failed-syncs", failedSyncs),
            ("interval", interval),
        ]
    }

    /// Elections with a crash, power cuts and bit rot in the hard state.
    package static var votes: Self {
        var bounds = Self()
        bounds.hasSlotFaults = true
        bounds.entriesMax = 0
        bounds.crashesMax = 1
        bounds.powerCutsMax = 2
        bounds.rotsMax = 1
        return bounds
    }

    /// Elections with a failed fsync.
    package static var failedVotes: Self {
        var bounds = votes
        bounds.powerCutsMax = 1
        bounds.failedSyncsMax = 1
        bounds.rotsMax = 0
        return bounds
    }

    /// Replication with a power cut and bit rot in a record.
    package static var entries: Self {
        var bounds = Self()
        bounds.powerCutsMax = 1
        bounds.rotsMax = 1
        return bounds
    }

    /// Repair of two acknowledged entries, with a second power cut during the repair.
    package static var repairs: Self {
        var bounds = Self()
        bounds.acknowledgedFirst = 2
        bounds.powerCutsMax = 2
        bounds.rotsMax = 1
        return bounds
    }

    /// Replication with a process crash and a power cut.
    package static var caches: Self {
        var bounds = Self()
        bounds.crashesMax = 1
        bounds.powerCutsMax = 1
        return bounds
    }

    /// Replication with a failed fsync and a power cut.
    package static var failedSyncs: Self {
        var bounds = Self()
        bounds.failedSyncsMax = 1
        bounds.powerCutsMax = 1
        return bounds
    }

    /// Relaxed durability, in which an acknowledged entry may never have been synced.
    package static var interval: Self {
        var bounds = Self()
        bounds.isInterval = true
        bounds.powerCutsMax = 2
        return bounds
    }
}
