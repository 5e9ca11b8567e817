import WiberBase

/// The changes that a node has missed when it replaces its state with a checkpoint.
extension MetaState {
    /// Returns the changes that lead from `old`, an earlier state of the same cluster, to this one.
    ///
    /// Deletions precede creations, which may reuse a name. Stores come last, because a node opens
    /// its replicas when its store is bound.
    func changes(since old: MetaState, deletedNames: [TopicName]) -> [MetaChange] {
        var changes: [MetaChange] = level > old.level ? [.levelRaised(level)] : []
        if !old.isFormed, let clusterID { changes.append(.formed(clusterID)) }
        changes += old.nodes.filter { node($0.id) == nil }.map { .nodeForgotten($0) }
        if old.isFormed { changes += nodes.flatMap { $0.changes(since: old.node($0.id)) } }
        changes += old.allTopics.filter { topic($0.group) == nil }.map { .topicDeleted($0) }
        changes += allTopics.flatMap { $0.changes(since: old.topic($0.group)) }
        changes += accounts.all.filter { old.accounts[$0.name] != $0 }.map { .accountStored($0) }
        if usersRevision != old.usersRevision { changes.append(.usersChanged(nil)) }
        changes.append(.checkpointLoaded(deletedNames: deletedNames))
        for node in nodes where old.isFormed && node.storeID != old.node(node.id)?.storeID ?? .zero
        {
            changes.append(.storeBound(node.id, node.storeID))
        }
        return changes
    }
}

extension NodeRecord {
    fileprivate func changes(since old: NodeRecord?) -> [MetaChange] {
        guard let old else { return [.nodeAdded(id)] }
        var changes: [MetaChange] = []
        if !hasAddress(of: old) { changes.append(.nodeMoved(id)) }
        if isLeaving != old.isLeaving { changes.append(.nodeLeaving(id)) }
        if isDrained != old.isDrained { changes.append(.drained(id)) }
        if tags != old.tags { changes.append(.nodeTagged(id)) }
        if levels != old.levels || software != old.software { changes.append(.nodeAnnounced(id)) }
        return changes
    }
}

extension TopicRecord {
    fileprivate func changes(since old: TopicRecord?) -> [MetaChange] {
        guard let old else { return [.topicCreated(group)] }
        var changes: [MetaChange] = []
        if replicas != old.replicas || move != old.move { changes.append(.topicMoved(group)) }
        if configuration != old.configuration {
            changes.append(.topicUpdated(group, before: old.configuration))
        }
        if claim != old.claim { changes.append(.topicClaimed(group)) }
        return changes
    }
}
