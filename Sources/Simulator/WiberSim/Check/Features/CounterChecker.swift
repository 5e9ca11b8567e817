/// Checks that each value of a counter is the one before plus its increment
/// (docs/design/publishing.md#counters).
final class CounterChecker {
    /// The increments that are not part of a batch.
    private var singles: [(stored: FeatureChecker.Stored?, isRefused: Bool)] = []
    private var values: [String: Int] = [:]

    /// Records an increment that a client is about to publish, and returns its ID.
    func add() -> Int {
        singles.append((nil, false))
        return singles.count - 1
    }

    func published(_ id: Int, _ reply: NATSSession.Message, _ world: World) {
        singles[id].isRefused = reply.isRefusal
        world.checker.require(
            reply.isRefusal == (singles[id].stored == nil),
            "counters",
            "the reply to increment \(id) contradicts the log"
        )
        guard let stored = singles[id].stored else { return }
        world.checker.require(
            jsonField("val", in: reply.payload) == jsonField("val", in: stored.payload)
                && reply.number("seq") == Int(stored.sequence),
            "counters",
            "message \(stored.sequence) is acknowledged with another value or sequence"
        )
    }

    /// Checks the value of any committed increment.
    func committed(_ message: FeatureChecker.Stored, _ world: World) {
        let increment = message.header("Nats-Incr").flatMap { Int($0) } ?? 0
        let sum = values[message.subject, default: 0] + increment
        values[message.subject] = sum
        world.statistics.features.increments += 1
        world.checker.require(
            jsonField("val", in: message.payload) == "\(sum)",
            "counters",
            "message \(message.sequence) does not set \(message.subject) to \(sum)"
        )
    }

    /// Checks that an increment outside a batch counts at most once.
    func committed(single message: FeatureChecker.Stored, _ world: World) {
        world.checker.require(
            singles[message.id].stored == nil && !singles[message.id].isRefused,
            "counters",
            "increment \(message.id) is stored twice, or although it was refused"
        )
        singles[message.id].stored = message
    }
}
