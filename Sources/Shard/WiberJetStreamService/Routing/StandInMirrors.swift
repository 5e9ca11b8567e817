import WiberBase
import WiberReplica
import WiberShardContext
import WiberTransport

/// Finds the mirror that answers direct gets while its origin cannot
/// (docs/design/copies.md#stand-in-mirrors).
final class StandInMirrors {
    private let shard: ShardContext
    private let groups: GroupTable
    private let peers: PeerTable

    /// The complete mirrors with `mirror_direct`, by the name of their origin.
    private var mirrors: [TopicName: [GroupSlot]] = [:]
    /// The state of the metadata that ``mirrors`` reflects.
    private var version = (applied: LogIndex.zero, topics: UInt64(0))

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
        peers = lower.transport.peers
    }

    /// Returns the topic that answers a direct get for the one at `slot`, which is usually itself.
    func reader(for slot: GroupSlot, _ access: TopicAccess?) -> GroupSlot {
        guard !isAvailable(slot), groups[slot].configuration.stream.allowsDirectGet else {
            return slot
        }
        return mirror(of: groups[slot].qualifiedName, mayBeRemote: false, access) ?? slot
    }

    /// Returns a mirror of a topic that has been deleted, or is in another cluster.
    func mirror(ofUnknown name: TopicName, _ access: TopicAccess?) -> GroupSlot? {
        mirror(of: name, mayBeRemote: true, access)
    }

    private func mirror(of name: TopicName, mayBeRemote: Bool, _ access: TopicAccess?) -> GroupSlot?
    {
        refresh()
        guard let candidates = mirrors[name] else { return nil }
        // The request is checked against the origin, so the mirror may hide nothing else.
        let checked = access?.hidden(in: name.name) ?? []
        return candidates.first { slot in
            shard.work.charge(steps: 1 + (access == nil ? 0 : groups.count))
            let topic = groups[slot].configuration
            return isAvailable(slot)
                && (mayBeRemote || topic.stream.copying.mirror?.isRemote == false)
                && access?.hidden(in: topic.name).allSatisfy(checked.contains) != false
        }
    }

    /// Whether a topic can have a leader, as far as this node knows.
    ///
    /// A node without a replica only guesses the leader, so it counts the replicas that are up.
    private func isAvailable(_ slot: GroupSlot) -> Bool {
        guard groups[slot].raft == nil else { return groups[slot].leader != nil }
        let replicas = groups[slot].replicas
        return 2 * replicas.count { $0.node == shard.selfID || peers.isUp($0.node) }
            > replicas.count
    }

    private func refresh() {
        guard version != (groups.meta.applied, groups.topicsVersion) else { return }
        version = (groups.meta.applied, groups.topicsVersion)
        shard.work.charge(steps: groups.count)
        mirrors = [:]
        for slot in groups.indices where !groups[slot].isVacant {
            let copying = groups[slot].configuration.stream.copying
            // A partial mirror would report the origin's other messages as missing.
            guard copying.isMirrorDirect, copying.transform == nil, let origin = copying.mirror,
                origin.filter.isEmpty, origin.transforms.isEmpty, origin.consumer == nil
            else { continue }
            mirrors[TopicName(origin.name, in: groups[slot].account), default: []].append(slot)
        }
    }
}
