package import WiberBase
package import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTransport

/// Asks every node once where the logs of an account end, which wakes no Raft group
/// (docs/design/copies.md#link-health).
package final class LogSurvey {
    typealias Replies = [NodeID: LogEnds]

    /// The time after which a survey does without the missing replies.
    private static let patience = Instant.Span.milliseconds(300)
    /// The maximum number of surveys in progress for one account.
    private static let waitsMax = 8

    private struct Wait {
        let account: AccountName
        let deadline: Instant
        let completion: (Replies) -> Void
        /// The nodes that have not replied yet, each with the reply whose digest it was sent.
        var awaited: Replies = [:]
        var replies: Replies = [:]
    }

    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable

    private var waits: [UInt64: Wait] = [:]

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
    }

    /// Calls `completion` once, with the replies that other nodes have given after this call.
    ///
    /// A node does not repeat its `earlier` reply.
    func ask(
        about account: AccountName,
        after earlier: Replies,
        completion: @escaping (Replies) -> Void
    ) {
        guard waits.values.count(where: { $0.account == account }) < Self.waitsMax else {
            return completion([:])
        }
        let id = shard.token()
        let deadline = shard.now + Self.patience + peers.longestRoundTrip
        var wait = Wait(account: account, deadline: deadline, completion: completion)
        for peer in peers.present where peer.canReply {
            guard let index = peers.index(of: peer.id) else { continue }
            let known = earlier[peer.id] ?? LogEnds()
            wait.awaited[peer.id] = known
            links.send(.logEndsRequest(request: id, account, known: known.digest), to: index)
        }
        guard !wait.awaited.isEmpty else { return completion([:]) }
        waits[id] = wait
    }

    /// Returns the ends of this node's logs.
    func localEnds(in account: AccountName) -> LogEnds {
        shard.work.charge(steps: 2 * groups.count)
        var ends = LogEnds()
        for group in groups where group.account == account && group.id != .meta {
            guard let count = group.settledVoterCount else { continue }
            ends.append(
                .init(group: group.id, index: group.applied, voterCount: UInt8(clamping: count))
            )
        }
        return ends
    }

    /// Replies to the survey of another node.
    package func answer(_ id: UInt64, about account: AccountName, known: UInt64, to node: NodeID) {
        guard let index = peers.index(of: node), peers[index].reach == .good else { return }
        var ends = localEnds(in: account)
        if ends.digest == known { ends.replicas = [] }
        links.send(.logEndsReply(request: id, ends), to: index)
    }

    /// Takes the reply of another node.
    package func receive(_ ends: LogEnds, for id: UInt64, from node: NodeID) {
        guard let known = waits[id]?.awaited.removeValue(forKey: node) else { return }
        waits[id]?.replies[node] = ends.digest == known.digest ? known : ends
        if waits[id]?.awaited.isEmpty == true { finish(id) }
    }

    func sweep() {
        guard !waits.isEmpty else { return }
        for id in waits.filter({ $0.value.deadline <= shard.now }).keys.sorted() { finish(id) }
    }

    private func finish(_ id: UInt64) {
        guard let wait = waits.removeValue(forKey: id) else { return }
        wait.completion(wait.replies)
    }
}

extension LogSurvey.Replies {
    /// The last committed entry of each group in which a majority of the voters has no later one.
    ///
    /// Any later entry would need one of those voters, whichever node leads (Raft §5.4.1).
    var committedEnds: [GroupID: LogIndex] {
        var votes: [LogEnds.Replica: Int] = [:]
        for reply in values { for replica in reply.replicas { votes[replica, default: 0] += 1 } }
        var ends: [GroupID: LogIndex] = [:]
        for (replica, count) in votes where 2 * count > Int(replica.voterCount) {
            ends[replica.group] = Swift.max(ends[replica.group] ?? .zero, replica.index)
        }
        return ends
    }
}
