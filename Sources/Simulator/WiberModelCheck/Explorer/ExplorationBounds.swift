/// The limits of an exploration of Raft.
///
/// Fault counts apply to each path from the initial state.
package struct ExplorationBounds: Equatable, Sendable {
    /// The number of nodes.
    ///
    /// All of them are voters.
    package var nodes = 3
    /// The highest term in which a node may campaign.
    package var termMax: UInt64 = 2
    /// The log length at which leaders stop accepting proposals.
    ///
    /// A new leader's no-op entry may exceed it.
    package var entriesMax = 3
    /// The maximum number of messages in flight.
    ///
    /// Further messages are lost.
    package var envelopesMax = 4
    /// The maximum number of crashes.
    package var crashesMax = 1
    /// The maximum number of explicitly dropped messages.
    ///
    /// Any message may also stay undelivered.
    package var dropsMax = 0
    /// The maximum number of times that a message is delivered and also stays in flight.
    package var duplicatesMax = 1
    /// The maximum number of election timeouts, across all nodes.
    package var timeoutsMax = 3
    /// The maximum number of times that a leader steps down because it has lost its quorum.
    package var resignationsMax = 1
    /// The maximum number of times that a leader resends to followers that have not answered.
    package var retriesMax = 1
    /// Whether messages between two nodes arrive in the order sent, as on a TCP connection.
    package var isInOrder = false
    /// Whether the search starts with node 1 as leader of term 1, and its first entry committed and
    /// on every disk.
    package var isEstablished = false
    /// Whether a pre-vote request to one node and its response form a single action.
    ///
    /// Pre-votes do not affect safety, and would otherwise account for most of the states.
    package var isPreVoteAtOnce = true
    /// Whether the reference implementation validates every Raft step.
    package var usesReference = false
    /// Whether the set of voters never changes.
    package var isMembershipFixed = true
    /// The number of distinct states after which the search stops.
    package var statesMax = 1_000_000

    /// Creates the default bounds.
    package init() {}
}

/// The standard scenarios.
///
/// Each is small enough to be searched completely.
extension ExplorationBounds {
    /// All scenarios, with the names that `./dev explore` accepts.
    package static var named: [(name: String, bounds: Self)] {
        [("new-cluster", newCluster), ("takeover", takeover), ("disorder", disorder)]
    }

    /// A new cluster holds two elections.
    package static var newCluster: Self {
        var bounds = quiet
        bounds.entriesMax = 1
        bounds.timeoutsMax = 2
        return bounds
    }

    /// A leader replicates, another node takes over, and one node crashes at any point.
    package static var takeover: Self {
        var bounds = quiet
        bounds.isEstablished = true
        bounds.entriesMax = 2
        bounds.timeoutsMax = 1
        bounds.crashesMax = 1
        return bounds
    }

    /// Like ``takeover``, but with an unreliable network instead of the crash.
    ///
    /// Messages arrive in any order, one is duplicated and one is lost. The leader may step down.
    package static var disorder: Self {
        var bounds = quiet
        bounds.isEstablished = true
        bounds.isInOrder = false
        bounds.entriesMax = 2
        bounds.envelopesMax = 2
        bounds.timeoutsMax = 1
        bounds.resignationsMax = 1
        bounds.duplicatesMax = 1
        bounds.dropsMax = 1
        return bounds
    }

    /// Ordered delivery and no faults.
    private static var quiet: Self {
        var bounds = Self()
        bounds.isInOrder = true
        bounds.crashesMax = 0
        bounds.duplicatesMax = 0
        bounds.resignationsMax = 0
        bounds.retriesMax = 0
        bounds.statesMax = 3_000_000
        return bounds
    }
}
