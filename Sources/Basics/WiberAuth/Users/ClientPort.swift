/// A way in which clients connect, which nats-server calls a connection type.
public enum ClientPort: Hashable, Sendable, CaseIterable {
    /// The client port, and connections from inside the process.
    case standard
    /// The port for WebSocket connections.
    case webSocket
    /// The MQTT port.
    case mqtt
    /// The path `/mqtt` of the WebSocket port.
    case mqttWebSocket
    /// The port for leaf nodes, and the connections that this node opens as a leaf.
    case leaf
    /// The path `/leafnode` of the WebSocket port.
    case leafWebSocket
    /// The HTTP port for applications.
    case application

    /// Whether the clients use MQTT.
    public var isMQTT: Bool { self == .mqtt || self == .mqttWebSocket }

    /// Whether the other end is a server that uses the leaf node protocol.
    public var isLeaf: Bool { self == .leaf || self == .leafWebSocket }

    /// Whether the connection runs over WebSocket.
    public var isWebSocket: Bool {
        self == .webSocket || self == .mqttWebSocket || self == .leafWebSocket
    }
}
