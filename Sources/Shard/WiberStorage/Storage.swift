package import WiberBase
package import WiberLog
package import WiberShardContext

/// The components that schedule disk jobs and track the health of the disk.
package final class Storage {
    package let log: LogScheduler
    package let disk: DiskHealth
    package let archive: ArchiveJobs
    package let diskReads: DiskReads

    /// Creates the components; `reader` performs blocking reads while the node starts.
    package init(
        _ shard: ShardContext,
        store: LogStore,
        reader: @escaping (ReadPlan) throws(LogError) -> [Chunk],
        cachedReader: @escaping MessagePlace.Reader
    ) {
        log = LogScheduler(shard, store: store, reader: reader)
        disk = DiskHealth(shard, log)
        archive = ArchiveJobs(shard)
        diskReads = DiskReads(shard, log, ArchiveCache(shard, archive), cachedReader: cachedReader)
    }

    /// Sets the receiver of events.
    ///
    /// Call this once, before any other method.
    package func connect(to delegate: any StorageDelegate) {
        disk.delegate = delegate
        diskReads.delegate = delegate
    }

    /// The metrics of all components.
    package var metrics: [Metric] {
        log.metrics + disk.metrics + diskReads.metrics
    }
}
