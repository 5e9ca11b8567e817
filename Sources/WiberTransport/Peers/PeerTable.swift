package import WiberBase
package import WiberRaft
import WiberShard

/// The nodes of the cluster and their health, indexed by node number minus one.
///
/// The limits on waiting, adapted to slow disks and links (docs/invariants.md, "Slow is not dead").
package final class PeerTable {
    private let shard: ShardContext
    unowned var delegate: (any TransportDelegate)?

    /// By node number minus one; this node's own entry is unused, and there may be gaps.
    private var peers: [Peer] = []
    package internal(set) var liveness = Liveness()

    init(_ lower: TransportDependencies) {
        shard = lower.shard
    }

    /// Whether a node runs and can be reached, as far as this one sees.
    package func isConnected(_ node: NodeID) -> Bool {
        guard let place = index(of: node) else { return true }
        return peers[place].health == .alive && peers[place].openLink != nil
    }

    package func isUp(_ node: NodeID) -> Bool {
        index(of: node).map { peers[$0].health == .alive } ?? true
    }

    package func isStuck(_ node: NodeID) -> Bool {
        index(of: node).map { peers[$0].isStuck } ?? false
    }

    package func isDead(_ node: NodeID) -> Bool {
        index(of: node).map { peers[$0].health == .dead } ?? (node.node != shard.selfID)
    }

    package var leaderWait: Instant.Span { adapted(shard.limits.leaderWait) }

    package func adapted(_ wait: Instant.Span) -> Instant.Span {
        Swift.max(shard.diskPace.extended(wait, at: shard.now), longestRoundTrip.scaled(by: 6))
    }

    /// Something fresh came from a node.
    package func heardFrom(_ node: NodeID) {
        guard let place = index(of: node) else { return }
        peers[place].lastHeard = shard.now
        liveness[node] = shard.now
        if peers[place].health != .alive { setHealth(.alive, place) }
    }

    func setHealth(_ health: PeerHealth, _ place: Int) {
        guard peers[place].health != health else { return }
        peers[place].health = health
        peers[place].healthSince = shard.clock.estimate
        delegate?.peerHealthChanged(to: health)
        shard.trace(
            health == .alive ? .info : .warning,
            "node health changed",
            [("node", peers[place].address.name), ("state", health.rawValue)]
        )
    }

    /// The nodes that belong to the cluster, this one among them.
    package var present: [Peer] { peers.filter { $0.isPresent && !$0.isGuess } }

    /// The nodes of the configuration: the beginning of every node.
    package func addConfiguredPeers() {
        let count = shard.configuration.nodes.count
        for (place, address) in shard.configuration.nodes.enumerated() {
            peers.append(
                Peer(
                    id: NodeID(UInt64(place + 1)),
                    address: address,
                    since: shard.time.wall,
                    wireVersion: shard.configuration.wire.lowest
                )
            )
        }
        delegate?.peerTableGrew(to: count)
        let own = Int(shard.selfID.rawValue) - 1
        let listed = Int(shard.configuration.nodeID.rawValue) - 1
        guard own >= 0, listed >= 0, own != listed else { return }
        // The list is not the one with which the cluster began. The others are dialled to say who
        // they are; until then their numbers are guesses that nobody goes by.
        growPeers(to: Swift.max(own, count) + 1)
        if own < count { peers[count].take(peers[own].address) }
        peers[own].take(peers[listed].address)
        peers[listed].take(nil)
    }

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
                since: shard.time.wall,
                wireVersion: shard.configuration.wire.lowest
            )
            peer.isPresent = false
            peers.append(peer)
        }
        delegate?.peerTableGrew(to: peers.count)
    }

    package func name(of node: NodeID) -> String {
        let number = Int(node.node.rawValue)
        return number == 0 || number > peers.count ? "unknown" : peers[number - 1].address.name
    }

    /// The place of another node in `peers`.
    package func index(of node: NodeID) -> Int? {
        let place = Int(node.node.rawValue) - 1
        guard place >= 0, place < peers.count, node.node != shard.selfID, peers[place].isPresent
        else {
            return nil
        }
        return place
    }

    /// The round-trip time to the most distant live node, without any time spent in queues.
    package var longestRoundTrip: Instant.Span {
        peers.lazy.filter { $0.health == .alive }.compactMap(\.shortestTrip).max() ?? .seconds(0)
    }

    /// Removes the last entry, which must be a guessed node without connections.
    package func removeGuess() { peers.removeLast() }
}

extension PeerTable: RandomAccessCollection {
    package var startIndex: Int { 0 }
    package var endIndex: Int { peers.count }

    package subscript(index: Int) -> Peer { peers[index] }
}
