import WiberBase
import WiberLog
import WiberMeta
import WiberTopic
import WiberWire

/// A replica that leaves this node.
struct Departure {
    /// How long its files stay.
    let delay: Instant.Span
    /// The meta entry that takes it away.
    let cause: LogIndex
    /// Whether the log was told.
    var hasBegun = false
    /// When its files go; `nil` until the disk says that it is no replica any more.
    var filesGoAt: Instant?
}

/// Replicas that come to this node or leave it, by what the meta log has committed and by nothing
/// else: no topic is ever removed because something is missing.
extension ShardCore {
    /// How long the files of a deleted topic stay for a person to copy, unless the disk is full.
    static let trashDelay = Instant.Span.seconds(60)

    /// Takes up a replica that this node is to hold and does not.
    ///
    /// Not before meta has entered this node's store: what another one promised that was lost before
    /// it was entered, or was entered and then lost, would be forgotten
    /// (docs/invariants.md, "Cluster formation").
    func takeUp(_ slot: Int) {
        let id = groups[slot].id
        guard groups[slot].raft == nil, id != .meta,
            let member = groups[slot].replicas.first(where: { $0.node == selfID }), isEntered
        else { return }
        wake(slot)  // It may have to wait for what is still there of an earlier time.
        guard departures[id] == nil else { return }
        let isNew = !store.isRegistered(id)
        if isNew, !register(slot, member) { return }
        guard ownMember(of: id) == member, !groups[slot].wasActivated else { return }
        groups[slot].wasActivated = true
        if isNew, let summary = store.describe(id), member.since > .zero {
            recoveredGroups[id] = summary
        }
        activate(slot)
    }

    /// Whether the meta log, as far as it is applied, has this node's store.
    private var isEntered: Bool { meta.node(selfID)?.storeID == store.superblock.storeID }

    private func register(_ slot: Int, _ member: NodeID) -> Bool {
        let first = LogIndex(groups[slot].id.rawValue)
        return store.register(
            groups[slot].id,
            name: groups[slot].configuration.name,
            since: member.since > .zero ? member.since : first
        )
    }

    /// What this node's replica is a member of its group as, by what the disk says.
    func ownMember(of id: GroupID) -> NodeID {
        let since = store.placement(of: id)
        return id == .meta || since.rawValue <= id.rawValue ? selfID : NodeID(selfID, since: since)
    }

    /// Removes this node's replica of a group that is not in use any more.
    func depart(_ id: GroupID, at cause: LogIndex, filesStay delay: Instant.Span) {
        wounds[id] = nil
        groupsToRecover.remove(id)
        recoveredGroups[id] = nil
        for token in repairs.keys.sorted() where repairs[token]?.group == id {
            let task = repairs.removeValue(forKey: token)
            for read in task?.waiters ?? [] { readFailed(read.purpose) }
        }
        if scrub.group == id { advanceScrub(after: id) }
        guard store.isRegistered(id) else { return }
        departures[id] = Departure(
            delay: fullDisk?.lacksSpace == true ? .seconds(0) : delay,
            cause: cause,
            hasBegun: store.remove(id, since: cause)
        )
    }

    /// Goes on with replicas that leave.
    func sweepDepartures() {
        for id in departures.keys.sorted() {
            guard let departure = departures[id] else { continue }
            if !departure.hasBegun {
                departures[id]?.hasBegun = store.remove(id, since: departure.cause)
            } else if let end = departure.filesGoAt, end <= time.now || fullDisk?.lacksSpace == true
            {
                store.discard(id)
                departures[id] = nil
            }
        }
    }

    /// The disk says that a group has no replica here.
    func noteRemoved(_ id: GroupID) {
        guard let departure = departures[id] else { return store.discard(id) }
        departures[id]?.filesGoAt = time.now + departure.delay
        trace(.info, "replica removed from this node", [("group", "\(id)")])
    }

    /// Lets a replica go that other nodes hold now; whoever reads it here goes on reading there.
    func handReplicaOver(_ slot: Int) {
        let group = groups[slot]
        for connection in group.subscribers {
            let current = sessions[connection]?.subscriptions.first { $0.group == group.id }
            _ = unsubscribe(connection, slot)
            let options = current?.resumption() ?? SubscribeOptions(from: nil, format: .text)
            follow(slot, options, for: connection)
        }
        for id in histories.keys.sorted() {
            guard let job = histories[id], job.group == group.id else { continue }
            histories[id] = nil
            let from = job.from.map { "\($0)" } ?? "-"
            let line = "HISTORY \(group.configuration.name) \(from) \(job.limit)"
            relay(.request(line), slot, for: job.connection, at: job.slot)
        }
        handMessageReadsOver(slot)
        endWaitingBackups(of: group.id, "The topic moved to other nodes. Run the backup again.")
        groups[slot].reads = [:]
        groups[slot].wasActivated = false
        retire(slot)
        depart(group.id, at: group.placedAt, filesStay: .seconds(0))
    }
}
