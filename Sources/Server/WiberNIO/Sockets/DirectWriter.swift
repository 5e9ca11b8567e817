import Glibc
import NIOCore

/// Writes to a channel's socket without a copy and without the pipeline, while nothing is queued.
///
/// NIO's path costs about 7,000 instructions for each write. It still gets whatever the socket does
/// not take, so it handles full sockets and errors. No handler of the channel may change its output.
struct DirectWriter {
    private let channel: any Channel
    private let socket: any NIOTransportAccessibleChannelCore<NIOBSDSocket.Handle>
    /// Whether the channel may hold output, which must not be overtaken.
    private var mayHaveQueue = true

    /// Returns `nil` for a channel that is not a socket.
    init?(_ channel: any Channel) {
        guard let socket = channel as? any NIOTransportAccessibleChannelCore<NIOBSDSocket.Handle>
        else { return nil }
        self.channel = channel
        self.socket = socket
    }

    /// Notes a write through the channel.
    mutating func didQueue() { mayHaveQueue = true }

    /// Returns the number of bytes that the socket has taken; the caller must queue the rest.
    mutating func send(_ bytes: [UInt8]) -> Int {
        if mayHaveQueue {
            let queued = try? channel.syncOptions?.getOption(.bufferedWritableBytes)
            guard queued == 0 else { return 0 }
            mayHaveQueue = false
        }
        // This throws once the channel is closed, so a reused descriptor is never written to.
        let count = try? socket.withUnsafeTransport { write($0, bytes, bytes.count) }
        return max(0, count ?? 0)
    }
}
