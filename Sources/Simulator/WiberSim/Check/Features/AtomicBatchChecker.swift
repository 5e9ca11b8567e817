/// Checks that one entry has all messages of a batch, or that none is stored
/// (docs/design/publishing.md#atomic-batches).
final class AtomicBatchChecker {
    private struct Batch {
        let count: Int
        /// Whether it is incomplete or refused.
        var isVoid: Bool
        /// Its last message, once that is committed.
        var last: FeatureChecker.Stored?
    }

    private var batches: [Batch] = []
    /// The last committed sequence of each subject, which only batches use.
    private(set) var lastSequences: [String: UInt64] = [:]

    /// Records a batch that a client is about to publish, and returns its ID.
    func add(count: Int, isComplete: Bool) -> Int {
        batches.append(Batch(count: count, isVoid: !isComplete))
        return batches.count - 1
    }

    func published(_ id: Int, _ reply: NATSSession.Message, _ world: World) {
        guard let last = batches[id].last else {
            batches[id].isVoid = true
            return require(reply.isRefusal, id, "is acknowledged, but not stored", world)
        }
        require(!reply.isRefusal, id, "is refused, but stored", world)
        let isRight =
            reply.number("seq") == Int(last.sequence) && reply.number("count") == batches[id].count
        require(isRight, id, "is not where its reply says", world)
    }

    /// Checks the messages of batches in one entry.
    func committed(_ messages: [FeatureChecker.Stored], _ world: World) {
        var rest = messages[...]
        while let first = rest.first {
            let (id, batch) = (first.id, batches[first.id])
            require(!batch.isVoid, id, "is stored, but incomplete or refused", world)
            require(batch.last == nil, id, "is stored twice", world)
            require(rest.count >= batch.count, id, "is not in one entry", world)
            for (offset, message) in rest.prefix(batch.count).enumerated() {
                let isNext =
                    message.id == id && message.number == offset + 1
                    && message.sequence == first.sequence + UInt64(offset)
                require(isNext, id, "is not consecutive", world)
                let last = lastSequences.updateValue(message.sequence, forKey: message.subject) ?? 0
                let expected = message.header("Test-Expected").flatMap { UInt64($0) }
                require(expected ?? last == last, id, "is stored despite its condition", world)
                batches[id].last = message
            }
            rest = rest.dropFirst(batch.count)
            world.statistics.features.atomicBatches += 1
        }
    }

    private func require(_ condition: Bool, _ id: Int, _ problem: String, _ world: World) {
        world.checker.require(condition, "atomic batches", "batch \(id) \(problem)")
    }
}
