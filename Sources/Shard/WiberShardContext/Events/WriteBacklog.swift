/// Output that the host has accepted from the shard and could not write to a socket yet.
public struct WriteBacklog: Equatable, Sendable {
    /// Bytes of buffers that only this connection holds.
    public var own: Int
    /// Bytes of this connection's buffers that others may hold too.
    public var shared: Int
    /// Bytes of such buffers over all connections, with each buffer counted once.
    public var sharedByAll: Int

    /// Creates a report.
    public init(own: Int, shared: Int = 0, sharedByAll: Int = 0) {
        self.own = own
        self.shared = shared
        self.sharedByAll = sharedByAll
    }
}
