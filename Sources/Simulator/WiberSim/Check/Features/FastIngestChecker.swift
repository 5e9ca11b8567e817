/// Checks the order and the acknowledgements of fast ingest
/// (docs/design/publishing.md#fast-ingest).
final class FastIngestChecker {
    private struct Batch {
        /// Whether it has the mode `fail`.
        let isStrict: Bool
        /// The numbers of the committed messages, in order.
        var stored: [Int] = []
        /// The numbers for which the client got a gap or an error.
        var reported: Set<Int> = []
    }

    private var batches: [Batch] = []

    /// Records a batch that a client is about to begin, and returns its ID.
    func add(isStrict: Bool) -> Int {
        batches.append(Batch(isStrict: isStrict))
        return batches.count - 1
    }

    func received(_ reply: NATSSession.Message, for id: Int, _ world: World) {
        let number = reply.number("seq") ?? 0
        switch jsonField("type", in: reply.payload) {
        case "gap":
            batches[id].reported.formUnion(min(reply.number("last_seq") ?? 0, number)..<number)
        case "err": batches[id].reported.insert(number)
        case "ack": acknowledged(id, through: number, world)
        default: acknowledged(id, through: reply.number("count") ?? 0, world)
        }
    }

    private func acknowledged(_ id: Int, through last: Int, _ world: World) {
        let missing = (1..<last + 1).first {
            !batches[id].stored.contains($0) && !batches[id].reported.contains($0)
        }
        world.checker.require(
            missing == nil,
            "fast ingest",
            "batch \(id) is acknowledged up to \(last), but lacks message \(missing ?? 0)"
        )
    }

    func committed(_ message: FeatureChecker.Stored, _ world: World) {
        let (id, last) = (message.id, batches[message.id].stored.last ?? 0)
        world.checker.require(
            batches[id].isStrict ? message.number == last + 1 : message.number > last,
            "fast ingest",
            "batch \(id) has message \(message.number) after message \(last)"
        )
        batches[id].stored.append(message.number)
        world.statistics.features.ingested += 1
    }
}
