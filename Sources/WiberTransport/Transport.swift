package import WiberShard
package import WiberStorage

/// The components that connect this node to peers and clients.
package final class Transport {
    package let peers: PeerTable
    package let links: PeerTransport
    package let detector: FailureDetector
    package let clients: ClientTable

    package init(_ shard: ShardContext, _ storage: Storage) {
        let lower = TransportDependencies(shard: shard, storage: storage)
        peers = PeerTable(lower)
        links = PeerTransport(lower, peers)
        detector = FailureDetector(lower, peers, links)
        clients = ClientTable(lower)
    }

    /// Sets the receiver of events. Call this once, before any other method.
    package func connect(to delegate: any TransportDelegate) {
        peers.delegate = delegate
        links.delegate = delegate
        detector.delegate = delegate
    }

    /// The metrics of all components.
    package var metrics: [Metric] {
        [
            links.metrics, detector.metrics, clients.metrics,
        ].flatMap { $0 }
    }
}
