import WiberBase
import WiberBroker
import WiberCluster
import WiberCopies
import WiberDelivery
import WiberFrontend
import WiberJetStreamService
import WiberLog
import WiberMeta
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTextService
import WiberTopic
import WiberTransport

/// Passes each committed metadata change to the components.
///
/// The order of the calls is behaviour.
final class MetaApplier {
    private let shard: ShardContext
    private let storage: Storage
    private let transport: Transport
    private let replicas: Replicas
    private let cluster: Cluster
    private let broker: Broker
    private let consumers: ConsumerService
    private let copies: CopyService
    private let jetStream: JetStreamService
    private let frontend: Frontend
    private let text: TextService

    init(_ lower: NodeDependencies) {
        shard = lower.shard
        storage = lower.storage
        transport = lower.transport
        replicas = lower.replicas
        cluster = lower.cluster
        broker = lower.broker
        consumers = lower.consumers
        copies = lower.copies
        jetStream = lower.jetStream
        frontend = lower.frontend
        text = lower.text
    }

    /// Applies a committed entry of the meta log.
    func apply(_ chunk: Chunk) {
        for change in cluster.meta.apply(chunk) { perform(change, at: chunk.header.index) }
    }

    /// Applies the committed entries that an activation of the meta group has read.
    func replay(_ chunks: [Chunk]) {
        for chunk in chunks { apply(chunk) }
        cluster.membership.nodesChanged()  // The uncommitted entries may name more nodes.
    }

    private func perform(_ change: MetaChange, at index: LogIndex) {
        switch change {
        case .formed(let id): cluster.formation.formed(id)
        case .storeBound(let node, let store):
            if node == shard.selfID, store == storage.log.superblock.storeID,
                let id = cluster.meta.state.clusterID
            {
                cluster.formation.bind(id)
                for slot in replicas.groups.indices { replicas.lifecycle.openReplica(slot) }
            }
            cluster.membership.nodesChanged()
        case .topicCreated(let group): openTopic(group)
        case .topicDeleted(let record): closeTopic(record, at: index)
        case .topicUpdated(let group, let before): topicUpdated(group, before)
        case .topicMoved(let group): topicMoved(group, at: index)
        case .topicClaimed(let group):
            if let slot = replicas.groups.slotOfGroup[group] { replicas.groups.markDirty(slot) }
        case .nodeAdded(let node), .nodeMoved(let node), .nodeLeaving(let node):
            cluster.membership.nodesChanged()
            cluster.membership.logNodeChange(node)
        case .nodeForgotten(let record): cluster.membership.nodeForgotten(record)
        case .nodeTagged(let node): cluster.membership.logTags(of: node)
        case .nodeAnnounced: break
        case .accountStored(let record): shard.emit(.resolve(.stored(record)))
        case .usersChanged(let names): frontend.storedUsers.usersChanged(names)
        case .checkpointLoaded(let deletedNames):
            for name in deletedNames { cluster.topicSync.noteDeleted(name) }
            removeUnlistedReplicas(at: index)
        case .levelRaised(let level): cluster.levels.activate(level)
        case .drained(let node):
            replicas.groups.markAllActive()
            shard.trace(
                .info,
                "node drain state changed",
                [
                    ("node", transport.peers.name(of: node)),
                    ("drained", "\(cluster.meta.state.node(node)?.isDrained ?? false)"),
                ]
            )
        }
    }

    /// Adds a new topic to the group table, and opens its replica if this node has one.
    private func openTopic(_ id: GroupID) {
        guard let record = cluster.meta.state.topic(id), replicas.groups.slotOfGroup[id] == nil
        else { return }
        let isReplica = record.replicas.contains { $0.node == shard.selfID }
        let slot = replicas.lifecycle.addGroup(
            id,
            record.configuration,
            replicas: record.replicas,
            first: record.firstReplicas
        )
        replicas.lifecycle.openReplica(slot)
        frontend.router.capture(id, record.configuration)
        cluster.firstElection.begin(slot, record)
        shard.trace(
            .info,
            "topic opened",
            [
                ("topic", record.configuration.qualifiedName), ("group", "\(id)"),
                ("replica", "\(isReplica)"),
            ]
        )
        replicas.groups.invalidateNameCaches()
        text.startWaitingSubscriptions(slot)
        broker.autoCreation.topicCreated(record.configuration.qualifiedName, slot)
    }

    private func topicUpdated(_ id: GroupID, _ before: TopicConfiguration) {
        guard let slot = replicas.groups.slotOfGroup[id], let record = cluster.meta.state.topic(id)
        else { return }
        if before.name != record.configuration.name {
            // The readers of the old name must find the topic that takes it.
            jetStream.topicDeleted(slot)
            text.topicDeleted(slot, "Topic '\(before.name)' was replaced. Subscribe again.")
            replicas.groups.rename(slot, to: record.configuration.qualifiedName)
        }
        let effective = replicas.lifecycle.withLongestWindow(record.configuration, id)
        replicas.groups.configure(slot, record.configuration, effective: effective)
        consumers.didUpdate(slot)
        copies.didUpdate(slot)
        if !before.isInert, record.configuration.isInert {
            broker.purger.failPurges(slot)
            jetStream.pulls.consumersStopped(slot)
        }
        if before.isInert, !record.configuration.isInert {
            // The restored messages may be old, so idle time counts from now.
            broker.idle.markUsed(slot)
            shard.trace(.info, "topic restored", [("topic", record.configuration.qualifiedName)])
        }
        if before.storedSettings?.subjects != record.configuration.storedSettings?.subjects {
            replicas.groups.invalidateNameCaches()
        }
        if before.subjects != record.configuration.subjects {
            frontend.router.endCapture(id)
            frontend.router.capture(id, record.configuration)
            replicas.groups.invalidateNameCaches()
        }
        text.topicsChanged()
        shard.trace(.info, "topic updated", [("topic", record.configuration.qualifiedName)])
    }

    /// Applies the placement that the meta log records at `index`.
    private func topicMoved(_ id: GroupID, at index: LogIndex) {
        guard let slot = replicas.groups.slotOfGroup[id], let record = cluster.meta.state.topic(id)
        else { return }
        replicas.groups.place(slot, on: record.replicas, count: record.configuration.replicas)
        let nodes = (record.move?.target ?? record.replicas).map { transport.peers.name(of: $0) }
            .sorted()
        shard.trace(
            .info,
            record.move == nil ? "topic move ended" : "topic move started",
            [("topic", record.configuration.qualifiedName), ("to", nodes.joined(separator: ","))]
        )
        releaseIfMoved(slot, record, at: index)
        replicas.lifecycle.openReplica(slot)
        cluster.reassigner.placementChanged(slot)
    }

    /// Removes the replicas on disk that the checkpoint ending at `index` does not place here.
    ///
    /// A group's ID is the index of its creation. A checkpoint that lacks an older group is
    /// therefore committed proof of its deletion (docs/design/metadata.md#explicit-deletion).
    private func removeUnlistedReplicas(at index: LogIndex) {
        if Mutant.unlistedReplicaKept.isOn { return }
        var known = index.rawValue
        if Mutant.newerReplicaRemoved.isOn { known = .max }
        for id in storage.log.groups.registeredGroups where id != .meta && id.rawValue <= known {
            guard let record = cluster.meta.state.topic(id) else {
                replicas.lifecycle.removeDeletedReplica(id, at: max(index, LogIndex(id.rawValue)))
                continue
            }
            if let slot = replicas.groups.slotOfGroup[id] {
                releaseIfMoved(slot, record, at: index)
            }
        }
        shard.trace(.info, "metadata loaded from checkpoint", [("index", "\(index)")])
    }

    /// Removes the local replica if it is no longer a member, and lets its readers continue
    /// elsewhere.
    ///
    /// A restarting node replays old placements. These must not remove a replica that a later
    /// placement has brought back.
    private func releaseIfMoved(_ slot: GroupSlot, _ record: TopicRecord, at index: LogIndex) {
        let id = record.group
        var isCurrent = storage.log.groups.placement(of: id) <= index
        if Mutant.oldDecisionCarriedOut.isOn { isCurrent = true }
        guard storage.log.groups.isRegistered(id), isCurrent,
            !record.replicas.contains(replicas.lifecycle.ownMember(of: id))
        else { return }
        // A checkpoint may show that the topic has left and returned. The removal then dates from
        // before the return, or it would prevent the new replica.
        let returned = record.replicas.first { $0.node == shard.selfID && $0.since > .zero }
        text.proxyReads(slot)
        broker.messages.redirectReads(slot)
        let text = "The topic moved to other nodes. Run the backup again."
        broker.backups.failWaiting(of: replicas.groups[slot].id, text)
        replicas.readIndex.dropReads(slot)
        replicas.lifecycle.removeMovedReplica(slot, at: returned?.since.previous ?? index)
    }

    /// Removes a deleted topic, and fails all requests that are waiting for it.
    private func closeTopic(_ record: TopicRecord, at index: LogIndex) {
        let id = record.group
        let name = record.configuration.name
        cluster.topicSync.noteDeleted(record.configuration.qualifiedName)
        guard let slot = replicas.groups.slotOfGroup[id] else { return }
        let text = "Topic '\(name)' was deleted. List the topics with TOPICS."
        replicas.lifecycle.retire(slot)
        broker.publisher.refuseQueued(slot, text)
        broker.publisher.failForwards(of: id, exceptTo: .zero)
        replicas.readIndex.cancelReads(slot)
        broker.messages.endReads(of: id, AdminOutcome(.noTopic(name)))
        broker.backups.failWaiting(of: id, text)
        jetStream.topicDeleted(slot)
        self.text.topicDeleted(slot, text)
        frontend.router.endCapture(replicas.groups[slot].id)
        replicas.groups.invalidateNameCaches()
        replicas.lifecycle.deleteGroup(slot, at: index)
        shard.trace(
            .info,
            "topic deleted",
            [("topic", record.configuration.qualifiedName), ("group", "\(id)")]
        )
    }
}
