import NIOCore
import WiberNode
import WiberShardContext

/// Tells the shard how much of a client's output waits in NIO because the socket is full.
///
/// While the client keeps up, this costs one query of the channel per 8 KiB and no allocation.
final class BacklogMeter {
    /// The least output that justifies a query of the channel, in bytes.
    private static let step = 8 << 10
    /// The memory that NIO needs for one pending write besides its contents, in bytes.
    private static let overhead = 192

    private let host: any SocketOwner
    private let connection: ConnectionID
    /// The writes since the last query of the channel.
    private var recentBytes = 0
    private var recentShared: [SharedBuffer] = []
    private var backlog = WriteBacklog(own: 0)

    init(host: any SocketOwner, connection: ConnectionID) {
        self.host = host
        self.connection = connection
    }

    /// Notes a write of a buffer that takes `bytes` of memory.
    func add(_ bytes: Int) { recentBytes += bytes + Self.overhead }

    /// Notes a write of a buffer that other connections hold too.
    func add(_ shared: SharedBuffer) {
        recentBytes += Self.overhead
        recentShared.append(shared)
    }

    /// Counts other memory that the host holds for the client, or releases if `bytes` is negative.
    func hold(_ bytes: Int) { change(bytes, [], by: 1) }

    /// Counts the recent writes as backlog if the flush has left any of them in the channel.
    func flushed(_ channel: any Channel) {
        guard recentBytes >= Self.step || !recentShared.isEmpty else { return }
        defer {
            recentBytes = 0
            recentShared.removeAll(keepingCapacity: recentShared.count <= 64)
        }
        // The query fails only on a closed channel, which has no backlog.
        let waiting = try? channel.syncOptions?.getOption(.bufferedWritableBytes)
        guard let waiting, waiting > 0 else { return }
        let (bytes, shared) = (recentBytes, recentShared)
        change(bytes, shared, by: 1)
        // Writes complete in order, so an empty one marks the end of those before it.
        channel.writeAndFlush(channel.allocator.buffer(capacity: 0)).assumeIsolated()
            .whenComplete { _ in self.change(bytes, shared, by: -1) }
    }

    private func change(_ bytes: Int, _ shared: [SharedBuffer], by sign: Int) {
        backlog.own += sign * bytes
        for buffer in shared {
            backlog.shared += sign * buffer.buffer.readableBytes
            host.sockets.buffers.changeHolders(of: buffer, by: sign)
        }
        backlog.sharedByAll = host.sockets.buffers.sharedBacklogBytes
        host.backlogChanged(backlog, of: connection)
    }
}
