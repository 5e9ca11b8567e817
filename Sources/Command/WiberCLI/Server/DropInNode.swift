import Foundation
import WiberBase
import WiberConfig
import WiberMeta
import WiberNIO
import WiberPeerProtocol
import WiberShardContext

/// Gives a server that runs in place of nats-server its node ID and its place in a cluster.
struct DropInNode {
    let options: NATSServerOptions
    /// The parent of the node's data directory.
    let folder: String
    /// The bound peer port; `nil` for a single server.
    let peer: ListenAddress?

    /// Completes the configuration of a node that has its client port and its HTTP port.
    func complete(_ node: inout NodeConfiguration) throws(OptionError) {
        var name = node.nodeName
        if let peer {
            let routes = try routes(peer, of: node.nodes[0])
            var own = node.nodes[0]
            if own.advertised.client == nil {
                let host = MachineAddress.replacingWildcard(own.listen)
                own.advertised.client = HostPort(host: host, port: own.port)
            }
            own.host = routes.advertised?.host ?? MachineAddress.replacingWildcard(peer.host)
            own.rpcPort = peer.port
            (node.nodes[0], node.routes) = (own, routes)
            let port = routes.advertised?.port ?? peer.port
            name = Self.nodeID(for: options.serverName ?? "\(own.host)-\(port)")
        }
        // A directory keeps its ID, so that its data is used under any name and in any mode.
        let stored = storedIDs
        if stored.count == 1 { name = stored[0] }
        (node.nodeName, node.nodes[0].name) = (name, name)
    }

    private func routes(
        _ peer: ListenAddress,
        of own: NodeAddress
    ) throws(OptionError) -> RouteSettings {
        let listen = HostPort(host: peer.host, port: peer.port)
        var routes = options.cluster.settings(listen: listen)
        if routes.advertised == nil, !MachineAddress.isWildcard(peer.host) {
            routes.advertised = listen
        }
        if own.advertised.client == nil { routes.hostInInfo = own.listen }
        routes.hasTemporaryStore = options.storeDirectory == nil
        if let text = ProcessInfo.processInfo.environment["WIBER_CLUSTER_SIZE"] {
            guard let size = Int(text), (1...MetaState.nodesMax).contains(size) else {
                throw OptionError("Set WIBER_CLUSTER_SIZE to a number from 1 to 15, or unset it.")
            }
            routes.founderCount = size
        }
        return routes
    }

    /// The IDs of the nodes that have data in the folder.
    private var storedIDs: [String] {
        let files = FileManager.default
        return ((try? files.contentsOfDirectory(atPath: folder)) ?? []).filter {
            files.fileExists(atPath: "\(folder)/\($0)/super")
        }
    }

    /// Returns a valid node ID unchanged, and derives one from any other name.
    static func nodeID(for name: String) -> String {
        let plain = String(TopicConfiguration.pathComponent(for: name).prefix(63))
        guard plain != name else { return name }
        return plain.prefix(54) + "-" + String(CRC32C.checksum(Array(name.utf8)), radix: 16)
    }
}
