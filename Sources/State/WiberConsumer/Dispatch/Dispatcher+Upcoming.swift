public import WiberBase

/// The messages whose disk reads can overlap (docs/design/reads.md#lists-of-messages).
extension Dispatcher {
    /// Returns the next scattered matches that a client has asked for, at most `most`.
    ///
    /// The list is empty if the consumer reads in order, by key, or at a limited rate.
    public func upcomingMatches(most: Int) -> [Sequence] {
        guard keys == nil, pacer == nil, let candidates = backlog?.candidates,
            !candidates.isDense(64, within: 256)
        else { return [] }
        var count = UInt64(most)
        if push == nil { count = min(count, pulls.demand) }
        if configuration.ackPolicy != .none, configuration.ackPendingMax > 0 {
            count = min(count, configuration.ackPendingMax)
        }
        var found: [Sequence] = []
        while found.count < count, let next = candidates.first(from: found.last?.next ?? .zero) {
            found.append(next)
        }
        return found
    }
}
