/// A client's verdict on a delivered message.
public enum Acknowledgement: Equatable, Sendable {
    /// The message is processed (`+ACK`).
    case ack
    /// The message must be delivered again after `delay` nanoseconds (`-NAK`).
    case nak(delay: UInt64)
    /// As ``nak(delay:)``, with the text of the error (`-NAK {"reason":"..."}`).
    case fail(delay: UInt64, reason: String)
    /// The client needs another ack wait (`+WPI`).
    case inProgress
    /// The message must not be delivered again (`+TERM`).
    case terminate(reason: String)
    /// The message is processed, and the client wants more (`+NXT`).
    case next(PullRequest)
    /// A payload that has no meaning. It changes nothing, but is confirmed.
    case unknown

    /// The error that a nak reports; empty if it has none.
    var reason: String { if case .fail(_, let reason) = self { reason } else { "" } }
}
