import WiberAuth
import WiberBase
import WiberConfig
import WiberManagementAPI
import WiberNIO
import WiberPeerProtocol
import WiberShardContext

/// The ports that the kernel has chosen for `wiber serve --free-ports`.
///
/// Each port stays bound while this value lives, so the kernel gives it to no other program.
struct FreePorts {
    /// The URL of each open port.
    struct URLs: Document {
        var client, http, app, websocket, mqtt, mqttTls, leaf: String?
    }

    private var reserved: [ReservedPort] = []
    private(set) var urls = URLs()

    /// Replaces the ports of the only node of `cluster`, which then has no peer port.
    init(for cluster: inout ClusterConfiguration) throws {
        var node = cluster.nodes[0]
        let tls = try cluster.node(node.name).tls
        func reserve(
            _ url: WritableKeyPath<URLs, String?>,
            _ scheme: String,
            _ purpose: ListenAddress.Purpose,
            on host: String? = nil
        ) throws -> Int {
            let host = host ?? node.listen
            let port = try ReservedPort(ListenAddress(host: host, port: 0, purpose: purpose))
            reserved.append(port)
            urls[keyPath: url] = ServerProcess.url(scheme, host: host, port: port.address.port)
            return port.address.port
        }
        node.port = try reserve(\.client, tls.clients == nil ? "nats" : "tls", .clients)
        node.httpPort = try reserve(\.http, tls.http == nil ? "http" : "https", .http)
        node.rpcPort = nil
        node.advertised = AdvertisedAddresses()
        cluster.nodes[0] = node

        if cluster.webSocketPorts[node.name] != nil {
            let (scheme, host) = (tls.webSocket == nil ? "ws" : "wss", cluster.webSocket.host)
            cluster.webSocketPorts[node.name] = try reserve(
                \.websocket,
                scheme,
                .webSocket,
                on: host
            )
        }
        guard var edge = cluster.edge.ports[node.name] else { return }
        if edge.app != nil {
            edge.app = try reserve(\.app, tls.app == nil ? "http" : "https", .applications)
        }
        if edge.mqtt != nil {
            let scheme = tls.mqtt == nil || edge.mqttTLS != nil ? "mqtt" : "tls"
            edge.mqtt = try reserve(\.mqtt, scheme, .mqtt, on: cluster.edge.mqtt.host)
        }
        if edge.mqttTLS != nil {
            edge.mqttTLS = try reserve(\.mqttTls, "tls", .secureMQTT, on: cluster.edge.mqtt.host)
        }
        if edge.leaf != nil {
            let scheme = tls.leaf == nil ? "nats" : "tls"
            edge.leaf = try reserve(\.leaf, scheme, .leaves, on: cluster.edge.leaves.host)
            edge.leafAdvertised = nil
        }
        cluster.edge.ports[node.name] = edge
    }
}
