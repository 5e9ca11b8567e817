public import WiberBase

/// The TLS settings of a node's ports, each `nil` if the port is not encrypted.
public struct TLSSettings: Equatable, Sendable {
    /// The settings of one port.
    public struct Port: Equatable, Sendable {
        /// The PEM file with the node's certificate chain (`cert_file`).
        public var certificateFile: String
        /// The PEM file with the node's private key (`key_file`).
        public var keyFile: String
        /// The PEM file with the authorities that sign the other side's certificates (`ca_file`).
        public var authorityFile: String?
        /// Whether the other side must present a certificate (`verify`), as peers always must.
        public var requiresCertificate = false
        /// Whether the port refuses TLS 1.2 (`min_version` in a file of nats-server).
        public var requiresVersion13 = false

        /// Creates the settings from paths.
        public init(certificateFile: String, keyFile: String, authorityFile: String? = nil) {
            self.certificateFile = certificateFile
            self.keyFile = keyFile
            self.authorityFile = authorityFile
        }
    }

    /// A port, named by its key in the configuration.
    public enum PortName: String, CaseIterable, Sendable {
        /// The client port.
        case clients
        /// The HTTP port.
        case http
        /// The peer port.
        case peers
        /// The WebSocket port.
        case webSocket = "websocket"
        /// The MQTT port.
        case mqtt
        /// The port for leaf nodes.
        case leaf = "leafnodes"
        /// The HTTP port for applications.
        case app
    }

    /// When a client starts its handshake (`handshake_first`).
    public enum Handshake: Equatable, Sendable {
        /// After it has read INFO in plain text.
        case afterInfo
        /// Before the node sends anything.
        case first
        /// Either way: the node sends INFO in plain text if the client is silent for this long.
        case firstOrAfter(Instant.Span)
    }

    /// The names that the certificates of nodes must have, beyond a trusted authority.
    public enum PeerNames: Equatable, Sendable {
        /// Each certificate names its node, with a `wiber://` URI.
        case nodes
        /// A node that is dialed at one of these hosts must have a certificate for that host.
        case hosts([String])
    }

    /// The names that the certificates of nodes must have.
    public var peerNames = PeerNames.nodes
    /// The client port.
    public var clients: Port?
    /// The HTTP port.
    public var http: Port?
    /// The peer port, and the connections that this node dials.
    public var peers: Port?
    /// The WebSocket port.
    public var webSocket: Port?
    /// The MQTT port.
    public var mqtt: Port?
    /// The port for leaf nodes.
    public var leaf: Port?
    /// The HTTP port for applications.
    public var app: Port?
    /// When a leaf node starts its handshake.
    public var leafHandshake = Handshake.afterInfo
    /// When a client starts its handshake.
    public var handshake = Handshake.afterInfo
    /// Whether the client port also accepts plain text (`allow_non_tls`).
    public var allowsPlainClients = false
    /// The time limit of a handshake.
    public var timeout = Instant.Span.seconds(2)

    /// Creates settings without TLS.
    public init() {}

    /// The settings of a port, or `nil` if it is not encrypted.
    public subscript(name: PortName) -> Port? {
        switch name {
        case .clients: clients
        case .http: http
        case .peers: peers
        case .webSocket: webSocket
        case .mqtt: mqtt
        case .leaf: leaf
        case .app: app
        }
    }
}
