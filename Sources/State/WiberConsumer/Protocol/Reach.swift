/// The state of the route to a subject's subscribers.
public enum Reach: Sendable {
    /// The subject has no subscriber.
    case none
    /// A subscriber's connection is full, or the one to its node.
    case congested
    /// Messages can be sent.
    case open
}

/// The subscriptions that count as interest in a subject.
public enum Audience: Equatable, Sendable {
    /// All subscriptions.
    case anyone
    /// The subscriptions to exactly this subject, without a queue group.
    case plain
    /// The members of this queue group that subscribe to exactly this subject.
    case queue([UInt8])
}
