public import WiberBase

/// The messages whose disk reads can overlap (docs/design/reads.md#lists-of-messages).
public enum UpcomingMatches {
    /// Returns a consumer's next scattered matches that a client has asked for, at most `most`.
    ///
    /// The list is empty if the consumer reads in order, by key, or at a limited rate.
    public static func of(_ consumer: Dispatcher, most: Int) -> [Sequence] {
        guard consumer.keys == nil, consumer.pacer == nil,
            let candidates = consumer.backlog?.candidates, !candidates.isDense(64, within: 256)
        else { return [] }
        var count: UInt64 = UInt64(most)
        if consumer.push == nil { count = min(count, consumer.pulls.demand) }
        let configuration: ConsumerConfiguration = consumer.configuration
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
