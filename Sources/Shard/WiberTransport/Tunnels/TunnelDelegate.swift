package import WiberShardContext

/// Receives the events of tunnels, which match the events that the host reports for sockets.
package protocol TunnelDelegate: AnyObject {
    /// A peer has opened a tunnel.
    ///
    /// - Returns: `false` to refuse it.
    func acceptTunnel(_ connection: ConnectionID, from address: String) -> Bool
    /// Bytes have arrived, which are borrowed only for this call.
    func tunnel(_ connection: ConnectionID, received bytes: UnsafeRawBufferPointer)
    /// The number of bytes that wait to be sent may have changed.
    func tunnel(_ connection: ConnectionID, hasBacklog bytes: Int)
    /// The backlog has reached its limit, or has shrunk enough for more output.
    func tunnel(_ connection: ConnectionID, isWritable: Bool)
    /// Either end has closed the tunnel, or one of its links has ended.
    func tunnelClosed(_ connection: ConnectionID)
}
