package import WiberBase
package import WiberMeta
package import WiberPeerProtocol
package import WiberShardContext

/// The changes of a peer that handshakes and the membership of the cluster cause.
extension PeerTable {
    // MARK: Membership

    /// Records a member's address, and `other` if the local configuration has another one to try.
    package func didList(
        _ index: PeerIndex,
        at address: NodeAddress,
        configured: NodeAddress?,
        other: NodeAddress?
    ) {
        peers[index].take(address, configured: configured)
        peers[index].otherAddress = other
    }

    /// Records the address of a node of a mesh, which may take over the entry of another node.
    package func didDiscover(_ index: PeerIndex, at address: NodeAddress) {
        peers[index].take(address)
        peers[index].advertise(address.advertised)
    }

    /// Marks the entry of a node that is not a member as unused.
    package func didRemove(_ index: PeerIndex) { peers[index].isPresent = false }

    /// Forgets the data directory that a node has announced.
    package func forgetStore(_ index: PeerIndex) { peers[index].storeID = .zero }

    /// Appends a member of the cluster whose number is unknown, to ask it for the list of nodes.
    package func addGuess(_ address: NodeAddress) {
        let index = endIndex
        growPeers(to: count + 1)
        peers[index].take(address)
        peers[index].isGuess = true
        peers[index].formation = .committed
    }

    // MARK: Handshakes

    /// Records an accepted handshake, after which the node sends its frames on `connection`.
    package func didHandshake(
        _ index: PeerIndex,
        _ hello: Hello,
        announcing record: NodeRecord?,
        on connection: ConnectionID
    ) {
        let peer = peers[index]
        peer.incoming = connection
        (peer.incarnation, peer.storeID) = (hello.incarnation, hello.store)
        peer.formation = hello.cluster == .zero ? .none : .committed
        peer.announced = record
        // The handshake overrides the local configuration.
        peer.advertise(hello.advertised)
        recordVersions(hello.wire, hello.levels, hello.software, of: peer)
    }

    /// Records that a node has accepted this node's handshake.
    package func didHandshake(_ index: PeerIndex, _ reply: HelloReply) {
        let peer = peers[index]
        (peer.incarnation, peer.storeID) = (reply.incarnation, reply.store)
        peer.formation = reply.cluster == .zero ? .none : .committed
        recordVersions(reply.wire, reply.levels, reply.software, of: peer)
    }

    /// Records that a node which refused this node's handshake belongs to a cluster.
    package func didFindInCluster(_ index: PeerIndex) { peers[index].formation = .committed }

    /// Records that a node has refused this node as a member of another cluster.
    package func wasRefusedAsForeign(by index: PeerIndex) { peers[index].refusedAsForeign = true }

    /// Records whether the host's buffer for a node's outgoing link is below its limit.
    package func setWritable(_ isWritable: Bool, _ index: PeerIndex) {
        peers[index].isWritable = isWritable
    }

    private func recordVersions(
        _ wire: WireVersions,
        _ levels: LevelRange,
        _ software: String,
        of peer: Peer
    ) {
        peer.wire = wire
        peer.output.version =
            shard.configuration.formats.wire.common(with: wire) ?? peer.wireVersion
        peer.levels = levels
        peer.software = SoftwareName.isValid(software) ? software : ""
    }
}
