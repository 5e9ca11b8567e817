import WiberBase
import WiberClientProtocols
import WiberShardContext
import WiberTime

/// A request or subscription that a replica on another node serves for a client of this node.
struct ProxiedRead {
    enum Purpose {
        /// A single request line, whose reply completes the ticket.
        case request(String)
        /// A subscription.
        ///
        /// Its lines are forwarded, and `from` advances with each message.
        case subscription(SubscribeOptions)
    }

    /// The client's connection.
    let session: ConnectionID
    let group: GroupID
    let ticket: UInt64
    var purpose: Purpose

    /// The index of the replica to ask, modulo the replica count.
    ///
    /// It advances after each failure.
    var replica: Int
    /// The node that was asked.
    var node = NodeID.zero
    var attempts = 1
    /// The number of consecutive attempts that got no answer.
    var failures = 0
    /// The earliest time at which the next replica may be asked.
    var nextAttempt = Instant.zero

    var inbox: [UInt8] = []
    /// A `LATE` line that waits for its message, because the next replica would repeat it.
    var lateLine: [UInt8] = []
    /// Whether the client has received the `OK` for its subscription.
    var isAnswered = false
    let since: Instant
    /// When the replica was asked, or last sent data.
    var lastHeard: Instant
    /// Whether a `PING` has been sent since ``lastHeard``.
    var isPinged = false

    /// The line to send to the replica, without its line ending.
    ///
    /// A subscription without a start first asks for `STATS`. This fixes its start sequence, so
    /// that it can resume on another replica.
    func requestLine(_ topic: ByteString) -> String {
        switch purpose {
        case .request(let request): return request
        case .subscription(let options):
            guard let next = options.order?.cursor?.start ?? options.from else {
                return "STATS \(topic)"
            }
            var line = "SUB \(topic) \(next)"
            if let order = options.order {
                line += " ORDER \(order.window.nanoseconds)ns" + (order.dropsLate ? " DROP" : "")
                line += " CURSOR " + (order.cursor?.description ?? "-")
            }
            return line + (options.format == .json ? " JSON" : "")
        }
    }
}
