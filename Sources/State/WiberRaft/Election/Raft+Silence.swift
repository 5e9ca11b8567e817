package import WiberBase

/// Controls that let a test simulate a silent leader without advancing the clock.
extension Raft {
    /// Forgets when the leader last sent a message.
    package mutating func forgetContact() { leaderHeard = .zero }

    /// Sets the election deadline.
    package mutating func expectElection(at time: Instant) { election.deadline = time }
}
