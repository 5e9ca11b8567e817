import WiberFrontend
package import WiberShardContext
import WiberTextService
import WiberTransport

extension ShardCore: TunnelDelegate {
    package func acceptTunnel(_ connection: ConnectionID, from address: String) -> Bool {
        frontend.sessions.openRelayed(connection, address: address)
    }

    package func tunnel(_ connection: ConnectionID, received bytes: UnsafeRawBufferPointer) {
        guard !frontend.receive(bytes, on: connection) else { return }
        text.receiveProxied(bytes, on: connection)
    }

    package func tunnel(_ connection: ConnectionID, hasBacklog bytes: Int) {
        frontend.sessions.chargeRelayed(connection, backlog: bytes)
    }

    package func tunnel(_ connection: ConnectionID, isWritable: Bool) {
        frontend.writable(connection, isWritable)
    }

    package func tunnelClosed(_ connection: ConnectionID) { _ = frontend.closed(connection) }
}
