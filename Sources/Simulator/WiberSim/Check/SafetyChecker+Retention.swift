import WiberBase
import WiberNode

/// Retention deletes messages only if they are too many, too large or too old
/// (docs/design/time.md#log-time).
extension SafetyChecker {
    /// The maximum size of a message body beyond its payload, in bytes.
    private static let bodySlack: UInt64 = 64

    func checkRetention(_ chunk: Chunk, _ view: GroupView, _ world: World) {
        let header = chunk.header
        let first = header.firstSequence.rawValue
        guard let topic = world.history.topics[view.name], first > topic.first else { return }
        guard view.name == "short" else { return world.history.trimmed(view.name, to: first) }
        defer { world.history.trimmed(view.name, to: first) }

        let length = UInt64(topic.texts[first - 1]?.count ?? 0) + Self.bodySlack
        let isTooMuch =
            header.liveMessages >= Settings.shortMessages
            || header.liveBytes + length > Settings.shortBytes
        guard !isTooMuch, header.firstSequence > world.purged else { return }
        expiry.checkExpired(first - 1, of: view.name, world)
    }
}
