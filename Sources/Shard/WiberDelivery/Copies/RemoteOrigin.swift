import WiberBase
import WiberPeerProtocol
import WiberShardContext

/// A copier's knowledge of an origin in another cluster, which it polls.
struct RemoteOrigin {
    private static let pauses = Instant.Span.milliseconds(25)...Instant.Span.seconds(1)

    /// The time at which the stream was created; zero until it is known.
    private(set) var created: Timestamp
    private(set) var pace = RemoteRead.Pace()
    private var lastMessageAt = Instant.zero

    init(created: Timestamp) { self.created = created }

    mutating func learn(from answer: RemoteReply, at now: Instant) {
        pace = answer.pace
        if case .created(let time) = answer.change { created = time }
        if !answer.reply.messages.isEmpty { lastMessageAt = now }
    }

    /// The time of the next poll of a stream that has no more messages.
    ///
    /// The pause grows with the time for which the stream has been idle.
    func nextPoll(at now: Instant) -> Instant {
        let pause = Instant.Span(nanoseconds: now.since(lastMessageAt).nanoseconds / 4)
        return now + min(max(pause, Self.pauses.lowerBound), Self.pauses.upperBound)
    }
}
