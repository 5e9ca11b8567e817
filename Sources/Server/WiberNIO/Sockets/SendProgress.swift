import NIOCore
import WiberShardContext

/// Tells the shard that a slow leaf node connection carries its output.
///
/// The kernel buffers megabytes, so neither a completed write nor a `PONG` shows that in time. An
/// idle or a fast connection has no timer.
final class SendProgress {
    /// The output after which the socket is watched, in bytes.
    private static let step = 16 << 10
    private static let interval = TimeAmount.seconds(2)

    /// The start of Linux's `struct tcp_info`, of which the C library declares only a part.
    private struct Counters {
        private var earlier = SIMD8<UInt64>.zero
        private var later: (UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64)
        /// `tcpi_bytes_acked`, at offset 120.
        var acknowledged: UInt64
        private var between: (UInt64, UInt64)
        /// `tcpi_notsent_bytes`, at offset 144.
        var unsent: UInt32
    }

    private let host: any SocketOwner
    private let connection: ConnectionID
    /// The output since the socket was last found without a backlog.
    private var recentBytes = 0
    private var acknowledged: UInt64 = 0

    init(host: any SocketOwner, connection: ConnectionID) {
        self.host = host
        self.connection = connection
    }

    func didWrite(_ bytes: Int, to channel: any Channel) {
        let isWatched = recentBytes >= Self.step
        guard !isWatched else { return }
        recentBytes += bytes
        if recentBytes >= Self.step { watch(channel) }
    }

    private func watch(_ channel: any Channel) {
        channel.eventLoop.assumeIsolated().scheduleTask(in: Self.interval) { [self] in
            guard channel.isActive, let socket = channel as? any SocketOptionProvider else {
                return
            }
            let query: EventLoopFuture<Counters> = socket.unsafeGetSocketOption(
                level: .tcp,
                name: .tcp_info
            )
            query.assumeIsolated().whenSuccess { [self] in review($0, channel) }
        }
    }

    private func review(_ counters: Counters, _ channel: any Channel) {
        defer { acknowledged = counters.acknowledged }
        guard counters.unsent > 0 else {
            recentBytes = 0
            return
        }
        if counters.acknowledged > acknowledged { host.handle(.sendProgressed(connection)) }
        watch(channel)
    }
}
