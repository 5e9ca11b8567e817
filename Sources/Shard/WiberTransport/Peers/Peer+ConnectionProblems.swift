package import WiberShardContext

extension [Peer] {
    /// Known causes for missing peer connections, as sentences without the final period.
    ///
    /// A node that listens on the wrong address can still dial. Its peers therefore see a
    /// connection in only one direction.
    package func connectionProblems(_ configuration: NodeConfiguration) -> [String] {
        var problems: [String] = []
        if let own = configuration.listenProblem, contains(where: { $0.incoming == nil }) {
            problems.append(own)
        }
        for peer in self where peer.incoming != nil && peer.health == .alive {
            guard peer.openLink == nil, peer.dial.failures > 0 else { continue }
            let name = peer.address.name
            problems.append(
                "Node \(name) reaches this node, but this node cannot connect to"
                    + " \(peer.address.host):\(peer.address.rpcPort ?? 0). Check the firewall, and"
                    + " that \(name) does not listen on a loopback address"
            )
        }
        return problems
    }
}
