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
    mutating func send(_ bytes: [UInt8]) -> Int { send { write($0, bytes, bytes.count) } }

    /// Like ``send(_:)`` for consecutive arrays, which share their system calls.
    mutating func send(parts: [[UInt8]]) -> Int {
        var (rest, sent): (ArraySlice<[UInt8]>, Int) = (parts[...], 0)
        while !rest.isEmpty {
            let some: ArraySlice<[UInt8]> = rest.prefix(ArraySlice<[UInt8]>.vectorsMax)
            let count: Int = send { socket in
                some.withVectors { writev(socket, $0, Int32($0.count)) }
            }
            sent += count
            guard count == some.reduce(0, { $0 + $1.count }) else { break }
            rest = rest.dropFirst(some.count)
        }
        return sent
    }

    private mutating func send(by write: (NIOBSDSocket.Handle) -> Int) -> Int {
        if mayHaveQueue {
            let queued = try? channel.syncOptions?.getOption(.bufferedWritableBytes)
            guard queued == 0 else { return 0 }
            mayHaveQueue = false
        }
        // This throws once the channel is closed, so a reused descriptor is never written to.
        let count = try? socket.withUnsafeTransport { write($0) }
        return max(0, count ?? 0)
    }
}
