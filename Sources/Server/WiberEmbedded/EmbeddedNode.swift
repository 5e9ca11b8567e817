public import WiberClient

/// A node that runs inside this process, until ``withWiberNode(_:isolation:_:)`` returns.
public struct EmbeddedNode: Sendable {
    /// A connected client with default options, which is closed before the node stops.
    ///
    /// For other options or more connections, connect to ``url``.
    public let client: WiberClient
    /// The address for NATS clients, such as `nats://127.0.0.1:40123`.
    public let url: String
    /// The port for NATS and text-protocol clients.
    public let port: Int
    /// The address of the HTTP API, or `nil` unless ``Options/httpPort`` is set.
    public let httpURL: String?
    /// The absolute path of the given or temporary data directory.
    public let directory: String
}
