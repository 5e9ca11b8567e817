import WiberBase
import WiberShardContext
import WiberSubject

/// The limits of a run of publishes (docs/design/publishing.md#runs).
struct RunLimits {
    var count: Int = .max
    /// The most bytes of input.
    var bytes: Int = .max
    /// The largest payload of a message, in bytes.
    var payload: Int = .max
}

extension NATSRouter {
    /// The output that a run may have even if a turn's budget is small, in bytes.
    private static let runOutputMin: Int = 512 << 10
    /// The bytes that each delivery has besides its message and its subscription's ID.
    private static let deliveryBytes: Int = 32

    /// The limits within which messages to `subject` can form a run, or `nil` if none can.
    ///
    /// A run is delivered subscription by subscription, which no client must be able to notice.
    /// It cannot yield, so it is shorter if there are many subscriptions.
    func runLimits(_ subject: UnsafeRawBufferPointer, in space: AccountSpace) -> RunLimits? {
        let matches: SubjectMatches = space.match(subject)
        guard matches.queues.isEmpty else { return nil }
        var seen: Set<ConnectionID> = []
        var overhead: Int = 0
        for id in matches.plain {
            guard let subscription: NATSSubscription = hub[id] else { continue }
            switch subscription.target {
            case .link, .handler: return nil
            case .leaf, .node, .topic: continue
            case .client(let client, let sid):
                // A client with two subscriptions must get both copies of a message before the next.
                let mayRepeat: Bool = matches.plain.count > 1 && client.subscriptions.count != 1
                guard subscription.max == 0, client.session.permit?.checksDeliveries != true,
                    !mayRepeat || seen.insert(client.connection).inserted
                else { return nil }
                overhead += sid.count + Self.deliveryBytes
            }
        }
        let output: Int = max(shard.work.budget / 4, Self.runOutputMin)
        return RunLimits(
            count: output / max(1, overhead),
            bytes: output / max(1, matches.plain.count),
            payload: matches.plain.count < 2 ? MessageSize.large : SharedBytes.lengthMin - 1
        )
    }
}
