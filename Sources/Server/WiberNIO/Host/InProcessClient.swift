import Glibc
import NIOCore
import NIOPosix
package import WiberAuth

/// Connects a part of this process to the shard as a client, without TLS or credentials.
package struct InProcessClient: Sendable {
    private let host: ShardHost
    let user: User?
    let address: String

    /// The shard enforces the permissions in `user`, and shows `address` as that of the client.
    package init(of host: ShardHost, _ user: User?, from address: String) {
        self.host = host
        self.user = user
        self.address = address
    }

    /// Returns one end of a socket pair, which the caller must close; the shard has the other.
    package func connect() throws -> CInt {
        var ends: [CInt] = [-1, -1]
        let type = CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
        guard socketpair(AF_UNIX, type, 0, &ends) == 0 else {
            throw IOError(errnoCode: errno, reason: "Cannot open a socket pair")
        }
        // A failure closes the shard's end, which the caller then notices.
        _ = ClientBootstrap(group: host.loop)
            .channelOption(.writeBufferWaterMark, value: SocketBuffers.clientWaterMark)
            .channelOption(.recvAllocator, value: SocketBuffers.receiveAllocator)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try adopt(channel) }
            }
            .withConnectedSocket(ends[0])
        return ends[1]
    }

    private func adopt(_ channel: any Channel) throws {
        guard !host.isEnding else { throw ChannelError.ioOnClosedChannel }
        let id = host.newConnectionID()
        let handler = ConnectionHandler(host: host, connection: id, origin: .client)
        handler.inProcess = self
        try channel.pipeline.syncOperations.addHandler(handler)
    }
}
