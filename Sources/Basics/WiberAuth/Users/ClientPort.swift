/// A port on which clients connect.
public enum ClientPort: Equatable, Sendable, CaseIterable {
    /// The client port, and connections from inside the process.
    case standard
    /// The port for WebSocket connections.
    case webSocket
}
