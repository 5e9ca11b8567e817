package import WiberShardContext
package import WiberStorage

/// The components that connect this node to peers and clients.
package final class Transport {
    package let peers: PeerTable
    package let links: PeerTransport
    package let tunnels: PeerTunnels
    package let detector: FailureDetector
    package let clients: ClientTable

    package init(_ shard: ShardContext, _ storage: Storage) {
        peers = PeerTable(shard)
        links = PeerTransport(shard, peers)
        tunnels = PeerTunnels(shard, peers, links)
        detector = FailureDetector(shard, storage, peers, links)
        clients = ClientTable(shard)
    }

    /// Sets the receiver of events.
    ///
    /// Call this once, before any other method.
    package func connect(to delegate: any TransportDelegate & TunnelDelegate) {
        peers.delegate = delegate
        links.delegate = delegate
        tunnels.delegate = delegate
        detector.delegate = delegate
    }

    /// The metrics of all components.
    package var metrics: [Metric] {
        links.metrics + tunnels.metrics + detector.metrics + clients.metrics
    }
}
