package import WiberBase
package import WiberLog
package import WiberPeerProtocol
package import WiberReplica
package import WiberShardContext
package import WiberStorage
package import WiberTransport

/// The components that keep the local copy of each log complete and compact.
package final class Repair {
    private let repairClient: RepairClient
    package let segmentRepair: SegmentRepair
    package let walRepair: WALRepair
    package let scrubber: Scrubber
    package let snapshots: SnapshotTransfer
    package let repairServer: RepairServer
    package let throttle: CatchUpThrottle
    package let catchUp: CatchUpPacer
    package let fetcher: SegmentFetcher
    package let eraser: Eraser
    private let compactor: Compactor

    package init(
        _ shard: ShardContext,
        _ storage: Storage,
        _ maintenance: SegmentMaintenance,
        _ transport: Transport,
        _ replicas: Replicas
    ) {
        let lower = RepairDependencies(
            shard: shard,
            storage: storage,
            maintenance: maintenance,
            transport: transport,
            replicas: replicas
        )
        repairClient = RepairClient(lower)
        segmentRepair = SegmentRepair(lower, repairClient)
        walRepair = WALRepair(lower, repairClient)
        scrubber = Scrubber(lower)
        snapshots = SnapshotTransfer(lower, segmentRepair, walRepair)
        repairServer = RepairServer(lower, snapshots)
        throttle = CatchUpThrottle(lower)
        catchUp = CatchUpPacer(lower, throttle)
        fetcher = SegmentFetcher(lower, repairClient)
        eraser = Eraser(lower)
        compactor = Compactor(lower, repairClient, segmentRepair, eraser)
    }

    /// Sets the receiver of events.
    ///
    /// Call this once, before any other method.
    package func connect(to delegate: any RepairDelegate) {
        compactor.delegate = delegate
    }

    /// Sets the source of the first sequence whose deleted body only an erasure may drop.
    package func holdDeleted(from firstHeld: @escaping (GroupSlot) -> Sequence) {
        compactor.firstHeld = firstHeld
    }

    /// Sets the test for a replica that must drop all deleted bodies, because its segments stay.
    package func compactUnfreed(when watchUnfreed: @escaping (GroupSlot) -> Bool) {
        compactor.watchUnfreed = watchUnfreed
    }

    /// Starts the repair of the groups that are impaired at startup.
    package func begin(impaired: [GroupID]) {
        for group in impaired {
            walRepair.begin(group)
            segmentRepair.startRecovery(group)
        }
    }

    /// Offers a reply to each component that may have asked for it.
    package func receive(_ reply: RepairReply, from node: NodeID) {
        repairClient.received(reply, from: node)
        let chunks = Self.chunks(in: reply.chunks)
        if walRepair.receive(reply, chunks ?? []) { return }
        if fetcher.receive(reply, chunks ?? []) { return }
        if compactor.receive(reply, chunks ?? []) { return }
        segmentRepair.receive(reply, chunks, from: node)
    }

    /// Continues the work that waited for a flush to segments.
    package func flushCompleted(_ job: FlushJob) {
        segmentRepair.repaired(job.repaired)
        compactor.advance()
    }

    /// Starts timing entries that a follower has accepted, unless it has fetched them itself.
    package func didAcceptMessages(at index: LogIndex, of group: GroupID) {
        if !fetcher.isFetching(group) { catchUp.appended(index, of: group) }
    }

    /// Abandons all work for a replica that is being removed.
    package func forget(_ group: GroupID) {
        walRepair.forget(group)
        segmentRepair.forget(group)
        scrubber.forget(group)
        snapshots.forget(group)
        catchUp.forget(group)
    }

    /// Whether ``sweep()`` should run at the short interval.
    package var hasWork: Bool {
        segmentRepair.isRepairing || walRepair.isRepairing || compactor.isCompacting
            || eraser.isErasing || fetcher.isFetching || catchUp.hasPostponedOffers
            || throttle.throttledCount > 0
    }

    /// Retries requests, and starts the next steps of all background work except the scrub.
    package func sweep() {
        segmentRepair.sweep()
        segmentRepair.retryRecoveries()
        walRepair.sweep()
        catchUp.sweep()
        fetcher.sweep()
        eraser.sweep()
        compactor.sweep()
    }

    /// Decodes and verifies the chunks of a reply, or returns `nil` if any is corrupt.
    private static func chunks(in bytes: [UInt8]) -> [Chunk]? {
        bytes.withUnsafeBytes { bytes in
            var chunks: [Chunk] = []
            var offset = 0
            while offset < bytes.count {
                guard let chunk = try? Chunk.decode(bytes, at: offset) else { return nil }
                chunks.append(chunk)
                offset += chunk.bytes.count
            }
            return chunks
        }
    }

    /// The lengths and limits of the bounded queues (docs/design/resources.md#bounded-queues).
    package var queueLimits: [QueueLimit] { fetcher.queueLimits + repairServer.queueLimits }

    /// The metrics of all components.
    package var metrics: [Metric] {
        [
            .counter(
                "wiber_repairs_total",
                "Corrupt disk regions repaired.",
                segmentRepair.counters.repairs + walRepair.counters.repairs
            ),
            .counter(
                "wiber_groups_repaired_total",
                "Raft groups that were corrupt at start-up and have been repaired.",
                segmentRepair.counters.groupsRepaired + walRepair.counters.groupsRepaired
            ),
        ]
            + [
                segmentRepair.metrics, scrubber.metrics, snapshots.metrics, repairServer.metrics,
                catchUp.metrics, throttle.metrics, fetcher.metrics, eraser.metrics,
                compactor.metrics,
            ].flatMap { $0 }
    }
}
