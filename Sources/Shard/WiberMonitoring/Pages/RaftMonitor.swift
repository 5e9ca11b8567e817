import WiberAuth
import WiberBase
import WiberFrontend
import WiberJSON
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTransport

/// Describes the Raft groups of this node, in the format of nats-server's RAFTZ.
struct RaftMonitor {
    /// A leader's view of another member of its group.
    struct Follower: Sendable {
        let node: NodeID
        let name: String
        let isVoter: Bool
        let isOnline: Bool
        let match: UInt64
        /// The committed entries that the member has not confirmed.
        let lag: UInt64
        /// The time since anything arrived from the member's node.
        let silence: Instant.Span

        /// Whether the member is at most as far behind as a leadership transfer allows.
        var isCurrent: Bool { isOnline && match > 0 && lag <= 64 }
    }

    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable

    init(_ lower: FrontendDependencies) {
        shard = lower.shard
        peers = lower.transport.peers
        groups = lower.replicas.groups
    }

    /// The other members of a group; empty unless this node leads it.
    static func followers(of group: Group, _ peers: PeerTable, _ shard: ShardContext) -> [Follower]
    {
        guard group.isLeader else { return [] }
        return group.members.compactMap { member in
            guard member.node != shard.selfID, let index = peers.index(of: member.node) else {
                return nil
            }
            let (match, applied) = (
                group.raft?.progress(of: member)?.match.rawValue ?? 0, group.applied.rawValue
            )
            return Follower(
                node: member.node,
                name: peers[index].address.name,
                isVoter: group.raft?.configuration.isVoter(member) == true,
                isOnline: peers[index].health == .alive,
                match: match,
                lag: applied - min(match, applied),
                silence: shard.now.since(peers[index].lastHeard ?? shard.startedAt)
            )
        }
    }

    /// The groups of an account by name, or without one the meta group, under the account's name.
    func json(of account: AccountName?, group wanted: String?) -> [UInt8] {
        let account = account ?? shard.accounts.system
        shard.work.charge(steps: 8 * groups.count)
        let listed = groups.lazy.filter {
            $0.raft != nil
                && ($0.id == .meta ? account == shard.accounts.system : $0.account == account)
        }
        .map { (name: $0.id == .meta ? "_meta_" : $0.configuration.name.text, group: $0) }
        .filter { wanted ?? $0.name == $0.name }
        var json = JSONWriter()
        json.object { json in
            json.object(account.description) { json in
                for (name, group) in listed.prefix(MonitoringQuery.rowsMax) {
                    json.object(name) { write(group, into: &$0) }
                }
            }
        }
        return json.bytes
    }

    private func write(_ group: Group, into json: inout JSONWriter) {
        guard let raft = group.raft else { return }
        let voters = UInt64(raft.configuration.voters.count)
        json.field("id", shard.configuration.nodeName)
        json.field(
            "state",
            group.isLeader ? "LEADER" : raft.role == .follower ? "FOLLOWER" : "CANDIDATE"
        )
        json.field("size", voters)
        json.field("quorum_needed", voters / 2 + 1)
        json.field("committed", raft.commitIndex.rawValue)
        json.field("applied", group.applied.rawValue)
        if let leader = group.leader { json.field("leader", peers.name(of: leader)) }
        if group.isLeader, let time = group.electionTime { json.field("leader_since", time) }
        json.field("ever_had_leader", group.leader != nil || group.applied > .zero)
        json.field("term", raft.currentTerm.rawValue)
        json.field("pindex", raft.lastIndex.rawValue)
        let followers = Self.followers(of: group, peers, shard)
        json.object("peers") { json in
            for member in group.members where member.node != shard.selfID {
                json.object(peers.name(of: member)) { json in
                    json.field("name", peers.name(of: member))
                    json.field("known", true)
                    guard let follower = followers.first(where: { $0.node == member.node }) else {
                        return
                    }
                    json.field("last_replicated_index", follower.match)
                    json.field("last_seen", ElapsedText.exact(follower.silence))
                }
            }
        }
    }
}
