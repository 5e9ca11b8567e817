public import WiberBase
import WiberPeerProtocol
package import WiberRaft
import WiberShardContext

/// The nodes of the cluster and their health, indexed by node number minus one.
///
/// The table includes this node, and has unused entries for nodes that have left.
@usableFromInline
package final class PeerTable {
    let shard: ShardContext
    unowned var delegate: (any TransportDelegate)?

    /// Peers are references, so no access to this array can overlap another.
    @usableFromInline @exclusivity(unchecked)
    private(set) var peers = TypedArray<PeerIndex, Peer>()
    /// The last contact with each node and the state of its disk, which all Raft groups share.
    package internal(set) var liveness = Liveness()
    /// The extra silence that this node asks the others to tolerate.
    var ownGrace = HeartbeatGrace()
    /// The nodes whose last heartbeat reported a lack of disk space, by index.
    private var shortages: [PeerIndex: Heartbeat.Space] = [:]
    /// The nodes whose last heartbeat said that they are about to stop.
    private var lameDucks: Set<PeerIndex> = []
    /// The longest time that a large frame has recently taken, and when that was measured.
    private var transfer = (span: Instant.Span.seconds(0), at: Instant.zero)

    init(_ shard: ShardContext) {
        self.shard = shard
    }

    // MARK: Entries

    /// The nodes that belong to the cluster, including this one.
    package var present: [Peer] { peers.filter { $0.isPresent && !$0.isGuess } }

    /// The index of another node; `nil` for this node and for unknown nodes.
    package func index(of node: NodeID) -> PeerIndex? {
        let index = PeerIndex(of: node)
        guard peers.indices.contains(index), node.node != shard.selfID, peers[index].isPresent
        else { return nil }
        return index
    }

    /// A node's configured name, or `unknown`.
    package func name(of node: NodeID) -> String {
        let index = PeerIndex(of: node)
        return peers.indices.contains(index) ? peers[index].address.name : "unknown"
    }

    /// Fills the empty table with the nodes of the configuration, when the node starts.
    package func addConfiguredPeers() {
        let count = shard.configuration.nodes.count
        for (index, address) in shard.configuration.nodes.enumerated() {
            peers.append(
                Peer(
                    id: NodeID(UInt64(index + 1)),
                    address: address,
                    shard
                )
            )
        }
        delegate?.peerTableGrew(to: count)
        let ownIndex = PeerIndex(of: shard.selfID)
        let listedIndex = PeerIndex(of: shard.configuration.nodeID)
        guard ownIndex.offset >= 0, listedIndex.offset >= 0, ownIndex != listedIndex else { return }
        // The configured list differs from the one that formed the cluster. The numbers of the
        // other nodes are only guesses until their handshakes identify them.
        growPeers(to: Swift.max(ownIndex.offset, count) + 1)
        if ownIndex.offset < count { peers[PeerIndex(offset: count)].take(peers[ownIndex].address) }
        peers[ownIndex].take(peers[listedIndex].address)
        peers[listedIndex].take(nil)
    }

    /// Appends unused entries until the table has at least `count`.
    package func growPeers(to count: Int) {
        while peers.count < count {
            let peer = Peer(
                id: NodeID(UInt64(peers.count + 1)),
                address: NodeAddress(
                    name: "unknown",
                    host: "",
                    port: 0,
                    rpcPort: nil,
                    httpPort: 0,
                    listen: ""
                ),
                shard
            )
            peer.isPresent = false
            peers.append(peer)
        }
        delegate?.peerTableGrew(to: peers.count)
    }

    /// Removes the last entry, which must be a guessed node without connections.
    package func removeGuess() { peers.removeLast() }

    // MARK: Health

    /// Whether a node is alive and its link is open; `true` for this node and unknown nodes.
    package func isConnected(_ node: NodeID) -> Bool {
        guard let index = self.index(of: node) else { return true }
        return peers[index].health == .alive && peers[index].openLink != nil
    }

    /// Whether this node has no contact to some other node.
    package var missesNode: Bool {
        peers.contains { $0.isPresent && $0.id != shard.selfID && $0.health != .alive }
    }

    /// Whether a node is alive; `true` for this node and unknown nodes.
    package func isUp(_ node: NodeID) -> Bool {
        index(of: node).map { peers[$0].health == .alive } ?? true
    }

    /// Whether a node is up and not about to stop, so that it should get new replicas and leaders.
    package func isStaying(_ node: NodeID) -> Bool {
        guard let index = index(of: node) else {
            return node.node != shard.selfID || !shard.isLameDuck && !shard.isStopping
        }
        return peers[index].health == .alive && !lameDucks.contains(index)
    }

    /// Whether another node's disk has been full or stalled for `stuckAfter`.
    package func isStuck(_ node: NodeID) -> Bool {
        index(of: node).map { peers[$0].stall.isStuck } ?? false
    }

    /// Whether the last heartbeat of any node reported a lack of disk space.
    package var isAnyShortOfSpace: Bool { !shortages.isEmpty }

    /// Whether another node is alive, and has used up its reserve, its quota or its disk.
    package func lacksSpace(_ node: NodeID) -> Bool { space(of: node) != .enough }

    /// Whether another node is alive, and has no free space left for messages.
    package func isExhausted(_ node: NodeID) -> Bool { space(of: node) == .exhausted }

    private func space(of node: NodeID) -> Heartbeat.Space {
        guard let index = self.index(of: node), peers[index].health == .alive else {
            return .enough
        }
        return shortages[index] ?? .enough
    }

    func setSpace(_ space: Heartbeat.Space, _ index: PeerIndex) {
        shortages[index] = space == .enough ? nil : space
    }

    func setLameDuck(_ isLameDuck: Bool, _ index: PeerIndex) {
        if isLameDuck { lameDucks.insert(index) } else { lameDucks.remove(index) }
    }

    /// Whether another node is dead or unknown.
    package func isDead(_ node: NodeID) -> Bool {
        index(of: node).map { peers[$0].health == .dead } ?? (node.node != shard.selfID)
    }

    /// Records that data has arrived from a node, which makes it alive.
    package func heardFrom(_ node: NodeID) {
        guard let index = self.index(of: node) else { return }
        peers[index].lastHeard = shard.now
        liveness[node] = shard.now + peers[index].grace
        if peers[index].health != .alive { setHealth(.alive, index) }
    }

    /// Ends the grace of a node whose link has closed, which an overload does not explain.
    func endGrace(_ index: PeerIndex) {
        peers[index].grace = .seconds(0)
        guard let heard = liveness[peers[index].id] else { return }
        liveness[peers[index].id] = Swift.min(heard, shard.now)
    }

    /// Leaves a time for which this node did not listen out of the silence of the connected nodes.
    func excuseSilence(lasting span: Instant.Span) {
        for peer in peers where peer.openLink != nil {
            guard let heard = liveness[peer.id] else { continue }
            liveness[peer.id] = Swift.max(heard, Swift.min(heard + span, shard.now + peer.grace))
        }
    }

    /// How overloaded the slowest live node is, from 1 for none to 20.
    package var slowness: Int {
        let longest = peers.reduce(ownGrace.span) { longest, peer in
            peer.health == .alive ? Swift.max(longest, peer.grace) : longest
        }
        return Swift.max(1, Int(longest.nanoseconds / HeartbeatGrace.first.nanoseconds))
    }

    func setHealth(_ health: PeerHealth, _ index: PeerIndex) {
        guard peers[index].health != health else { return }
        peers[index].health = health
        peers[index].healthSince = shard.clock.estimate
        delegate?.peerHealthChanged(to: health)
        shard.trace(
            health == .alive ? .info : .warning,
            "node health changed",
            [("node", peers[index].address.name), ("state", health.rawValue)]
        )
    }

    // MARK: Timeouts

    /// How long a request waits for a leader, adapted to slow disks and links.
    package var leaderWait: Instant.Span { adapted(shard.limits.leaderWait) }

    /// How long a batch of publishes waits, which is longer for large ones that commit one by one.
    package func leaderWait(forBytes length: Int) -> Instant.Span {
        leaderWait.scaled(by: length > MessageSize.large ? 4 : 1)
    }

    /// Extends a timeout while disks or links are slow (docs/design/elections.md#slow-is-not-dead).
    package func adapted(_ wait: Instant.Span) -> Instant.Span {
        let base = Swift.max(
            shard.diskPace.extended(wait, at: shard.now),
            longestRoundTrip.scaled(by: 6)
        )
        return Instant.Span(nanoseconds: base.nanoseconds + 2 * transferTime.nanoseconds)
    }

    /// Records how long a large frame to or from any node has taken so far.
    func noteTransfer(lasting span: Instant.Span) {
        if span >= transferTime { transfer = (Swift.min(span, .seconds(60)), shard.now) }
    }

    private var transferTime: Instant.Span {
        shard.now.since(transfer.at) < .seconds(10) ? transfer.span : .seconds(0)
    }

    /// Whether no live node has so many large frames waiting that another must not be added.
    package var haveSpaceForLargeFrame: Bool {
        peers.allSatisfy { $0.health != .alive || $0.large.hasSpace(for: .max) }
    }

    /// The round-trip time to the most distant live node, without any time spent in queues.
    package var longestRoundTrip: Instant.Span {
        peers.lazy.filter { $0.health == .alive }.compactMap(\.shortestTrip).max() ?? .seconds(0)
    }
}

extension PeerTable: RandomAccessCollection {
    @inlinable package var startIndex: PeerIndex { peers.startIndex }
    @inlinable package var endIndex: PeerIndex { peers.endIndex }

    @inlinable package subscript(index: PeerIndex) -> Peer { peers[index] }
}
