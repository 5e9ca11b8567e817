import WiberBase

/// The state of the `PING` and `PONG` exchange with one NATS client.
struct PingState {
    private let first: Instant
    /// When the next `PING` to the client is due.
    var next: Instant
    /// The number of consecutive `PING`s that the client has not answered.
    var unanswered = 0
    /// Whether this node has answered a `PING` of the client, which completes the handshake.
    var hasSentPong = false
    /// The last measured round-trip time; `nil` until the client has answered a `PING`.
    private(set) var roundTrip: Instant.Span?
    private var sentAt: Instant?
    /// The last time at which another server has taken output while more was waiting.
    var progressedAt: Instant?
    /// The bytes that another server had sent when the last `PING` was due.
    private var receivedBytes: UInt64 = 0

    /// The time for which a slow link may show no progress, because TCP opens its window in steps.
    private static let progressPause = Instant.Span.seconds(45)
    /// The input between two `PING`s behind which the other server's own `PING`s may be waiting.
    private static let busyBytes: UInt64 = 16 << 10

    init(first: Instant) {
        self.first = first
        next = first
    }

    /// Whether the next `PING` is the first one.
    var isFirst: Bool { next == first }

    /// Whether the link is slow, but carries this node's output.
    func isSending(at now: Instant) -> Bool {
        progressedAt.map { now.since($0) < Self.progressPause } == true
    }

    /// Returns whether much has arrived since the last call; `total` counts from the start.
    mutating func takeBusyInput(total: UInt64) -> Bool {
        defer { receivedBytes = total }
        return total &- receivedBytes >= Self.busyBytes
    }

    mutating func didSendPing(at now: Instant) {
        unanswered += 1
        sentAt = now
    }

    mutating func didReceivePong(at now: Instant) {
        unanswered = 0
        if let sentAt { roundTrip = now.since(sentAt) }
        sentAt = nil
    }
}
