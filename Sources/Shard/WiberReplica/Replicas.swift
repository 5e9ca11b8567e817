import WiberBase
package import WiberLog
package import WiberShardContext
package import WiberStorage
package import WiberTransport

/// The components that run the Raft groups of this shard.
package final class Replicas {
    package let groups: GroupTable
    package let clocks: TopicClocks
    package let consensus: RaftDriver
    package let ids: IDStore
    package let idUpkeep: IDUpkeep
    package let subjects: SubjectStore
    package let subjectUpkeep: SubjectUpkeep
    package let lifecycle: ReplicaLifecycle
    package let readIndex: ReadIndex

    package init(
        _ shard: ShardContext,
        _ storage: Storage,
        _ writer: LogWriter,
        _ transport: Transport,
        seed: UInt64
    ) {
        let lower = ReplicaDependencies(
            shard: shard,
            storage: storage,
            writer: writer,
            transport: transport
        )
        groups = GroupTable(lower, seed: seed)
        clocks = TopicClocks(lower, groups)
        consensus = RaftDriver(lower, groups, clocks)
        readIndex = ReadIndex(lower, groups, consensus)
        ids = IDStore(lower, groups, readIndex)
        idUpkeep = IDUpkeep(lower, groups, ids)
        subjects = SubjectStore(lower, groups)
        subjectUpkeep = SubjectUpkeep(lower, groups, subjects)
        lifecycle = ReplicaLifecycle(lower, groups, clocks, consensus, ids)
        storage.diskReads.findInArchive = { [unowned groups] in groups.findInArchive($0) }
        storage.diskReads.findAccount = { [unowned groups] id in
            groups.slotOfGroup[id].map { groups[$0].account } ?? .global
        }
    }

    /// For the broker alone, which `WallTests` checks.
    package var topicWriter: TopicWriter { TopicWriter(groups: groups) }

    /// Sets the receiver of events.
    ///
    /// Call this once, before any other method.
    package func connect(to delegate: any ReplicaDelegate) {
        consensus.delegate = delegate
        lifecycle.delegate = delegate
    }

    /// The metrics of all components.
    package var metrics: [Metric] {
        [
            groups.metrics, clocks.metrics, consensus.metrics, lifecycle.metrics, readIndex.metrics,
            ids.metrics, subjects.metrics, subjectUpkeep.metrics,
        ].flatMap { $0 }
    }
}
