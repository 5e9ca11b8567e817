/// A node that runs inside this process, for as long as the body of
/// ``withWiberNode(_:isolation:_:)`` does.
public struct EmbeddedNode: Sendable {
    /// The address for NATS clients, such as `nats://127.0.0.1:40123`.
    public let url: String
    /// The port for NATS and text-protocol clients.
    public let port: Int
    /// The address of the HTTP API, or `nil` unless ``Options/httpPort`` is set.
    public let httpURL: String?
    /// The absolute path of the given or temporary data directory.
    public let directory: String
}
