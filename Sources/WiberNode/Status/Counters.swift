/// The counters and histograms of a shard, read by `/metrics`.
struct Counters {
    var turns: UInt64 = 0
    var connectionsOpened: UInt64 = 0
    var connectionsClosed: UInt64 = 0
    var connectionsRefused: UInt64 = 0
    var clientBytesReceived: UInt64 = 0
    var clientBytesSent: UInt64 = 0
    var requests: UInt64 = 0
    var badRequests: UInt64 = 0
    var publishes: UInt64 = 0
    var duplicates: UInt64 = 0
    var forwarded: UInt64 = 0
    var refusedWithoutLeader: UInt64 = 0
    /// Publishes that the leader did not store, for what they are or ask.
    var refusedPublishes: UInt64 = 0
    var refusedDiskFull: UInt64 = 0
    /// Publishes that would have exceeded their topic's quota; they count above, too.
    var refusedQuota: UInt64 = 0
    var unknownOutcomes: UInt64 = 0
    var histories: UInt64 = 0
    var delivered: UInt64 = 0
    var slowReaders: UInt64 = 0
    var staleConnections: UInt64 = 0
    var readingPauses: UInt64 = 0
    var natsMessagesIn: UInt64 = 0
    var natsBytesIn: UInt64 = 0
    var natsRouted: UInt64 = 0
    var natsRoutedLost: UInt64 = 0
    var natsMessagesOut: UInt64 = 0
    var natsBytesOut: UInt64 = 0
    var chunksAppended: UInt64 = 0
    var chunksApplied: UInt64 = 0
    var messagesApplied: UInt64 = 0
    var truncations: UInt64 = 0
    var trims: UInt64 = 0
    var adminCommands: UInt64 = 0
    var topicsDeleted: UInt64 = 0
    var purges: UInt64 = 0
    var messagesExpired: UInt64 = 0
    var backups: UInt64 = 0
    var messageReads: UInt64 = 0
    var archiveExports: UInt64 = 0
    var archiveBytes: UInt64 = 0
    var archiveFailures: UInt64 = 0
    var archiveVoid: UInt64 = 0
    var archiveReads: UInt64 = 0
    var archiveReadFailures: UInt64 = 0
    var importedBlocks: UInt64 = 0
    var snapshotsSent: UInt64 = 0
    var snapshotsInstalled: UInt64 = 0
    var catchUpOffers: UInt64 = 0
    /// Those for a part only, because others publish.
    var catchUpPacedOffers: UInt64 = 0
    var catchUps: UInt64 = 0
    var catchUpBytes: UInt64 = 0
    var appendsSent: UInt64 = 0
    var framesSent: UInt64 = 0
    var badFrames: UInt64 = 0
    var peerBytesSent: UInt64 = 0
    var beatsReceived: UInt64 = 0
    var lanesOpened: UInt64 = 0
    var roleChanges: UInt64 = 0
    var elections: UInt64 = 0
    var configurationChanges: UInt64 = 0
    var readErrors: UInt64 = 0
    var damageFound: UInt64 = 0
    var repairs: UInt64 = 0
    var repairsFailed: UInt64 = 0
    var scrubbedBytes: UInt64 = 0
    var scrubPasses: UInt64 = 0
    var rewritesGivenUp: UInt64 = 0
    var erasures: UInt64 = 0
    var repairsServed: UInt64 = 0
    var groupsHealed: UInt64 = 0
    var slowFlushes: UInt64 = 0
    /// Appends of other nodes whose entries were not taken, since memory is full of others.
    var appendsEmptied: UInt64 = 0
    var flushNanoseconds: UInt64 = 0
    /// Publishes of this node's text-protocol clients.
    var textPublishes: UInt64 = 0
    /// The part of the client traffic that belongs to other nodes, which proxy for their clients.
    var relayedBytesReceived: UInt64 = 0
    var relayedBytesSent: UInt64 = 0
    var relayedDeliveries: UInt64 = 0
    var latencies = Latencies()
}
