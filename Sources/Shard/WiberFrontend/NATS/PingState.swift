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

    init(first: Instant) {
        self.first = first
        next = first
    }

    /// Whether the next `PING` is the first one.
    var isFirst: Bool { next == first }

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
