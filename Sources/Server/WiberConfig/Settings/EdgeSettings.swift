import WiberAuth
package import WiberBase
package import WiberShardContext

/// The settings for MQTT, applications and leaf nodes, of all nodes of a cluster.
package struct EdgeSettings: Sendable {
    /// The ports of one node.
    package struct Ports: Sendable {
        /// The MQTT port; `nil` for none.
        package var mqtt: Int?
        /// The MQTT port for TLS, beside which ``mqtt`` is not encrypted; `nil` for none.
        package var mqttTLS: Int?
        /// The HTTP port for applications; `nil` for none.
        package var app: Int?
        /// The port for leaf nodes; `nil` for none.
        package var leaf: Int?
        /// The address at which leaves reach that port, if it differs from the bound one.
        package var leafAdvertised: HostPort?
    }

    /// The most hubs to which a node connects, and the most URLs of each.
    static let remotesMax = 256

    /// The settings of the MQTT ports, without their numbers.
    package var mqtt = MQTTSettings()
    /// The settings for leaf nodes, without the ports.
    package var leaves = LeafSettings()
    /// The settings of the application port, without its number.
    package var app = AppSettings()
    /// The ports of each node, by node ID.
    package var ports: [String: Ports] = [:]

    var hasMQTTPort: Bool { ports.values.contains { $0.mqtt != nil || $0.mqttTLS != nil } }
    /// Whether a node has an MQTT port without TLS beside one with TLS.
    var hasBothMQTTPorts: Bool { ports.values.contains { $0.mqtt != nil && $0.mqttTLS != nil } }
    var hasAppPort: Bool { ports.values.contains { $0.app != nil } }
    var hasLeafPort: Bool { ports.values.contains { $0.leaf != nil } }

    /// A hash of ``leaves`` with its secrets, comparable within one process.
    var leavesHash: Int {
        let secrets = leaves.remotes.flatMap { remote in
            [remote.seed] + remote.urls.flatMap { [$0.login.password, $0.login.token] }
        }
        return "\(leaves)".hashValue ^ secrets.map(\.?.revealed.text).hashValue
    }

    /// Turns a node's application port on.
    package mutating func setAppPort(_ port: Int, of node: String) {
        ports[node, default: Ports()].app = port
    }

    /// Gives a node its part of the settings.
    func apply(to node: inout NodeConfiguration) {
        let own = ports[node.nodeName] ?? Ports()
        if own.mqtt != nil || own.mqttTLS != nil {
            node.mqtt = mqtt
            node.mqtt?.port = own.mqtt ?? 0
            node.mqtt?.tlsPort = own.mqttTLS
        } else {
            node.tls.mqtt = nil
        }
        if let port = own.app {
            node.app = app
            node.app?.port = port
        } else {
            node.tls.app = nil
        }
        if own.leaf == nil { node.tls.leaf = nil }
        guard own.leaf != nil || !leaves.remotes.isEmpty else { return }
        node.leaves = leaves
        node.leaves?.port = own.leaf
        node.leaves?.advertised = own.leafAdvertised
    }
}

extension AccessPolicy {
    /// The same accounts, timeout and JWTs with other users, and without a `no_auth_user`.
    ///
    /// With `nil`, it keeps all users, including the stored ones.
    func admittingOnly(_ listed: [User]?) -> AccessPolicy {
        var policy = AccessPolicy(users: listed ?? users)
        policy.admitsStoredUsers = admitsStoredUsers && listed == nil
        (policy.timeout, policy.accounts, policy.tokens) = (timeout, accounts, tokens)
        return policy
    }
}
