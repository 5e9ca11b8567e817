/// A client's verdict on a delivered message.
public enum Acknowledgement: Equatable, Sendable {
    /// The message is processed (`+ACK`).
    case ack
    /// The message must be delivered again after `delay` nanoseconds (`-NAK`).
    case nak(delay: UInt64)
    /// The client needs another ack wait (`+WPI`).
    case inProgress
    /// The message must not be delivered again (`+TERM`).
    case terminate(reason: String)
    /// The message is processed, and the client wants more (`+NXT`).
    case next(PullRequest)
    /// A payload that has no meaning. It changes nothing, but is confirmed.
    case unknown
}
