import WiberBase

/// Deletes the start of an atomic batch whose end has not reached a frozen topic.
struct BatchRepair {
    let topic: FrozenTopic
    let access: FrozenAccess

    /// Passes the sequence after the last message that stays to `next`.
    func run(then next: @escaping (Sequence) -> Void) {
        let end = topic.end
        guard topic.settings.stream.allowsAtomicBatches, !topic.settings.isMirror,
            !topic.tail.isEmpty
        else {
            return next(end)
        }
        var start: Sequence?
        access.read([end.previous..<end], of: topic) {
            start = Self.start(ofOpenBatch: $0)
        } then: {
            guard let start, start >= topic.mark ?? .zero else { return next(end) }
            remove(start..<end, then: next)
        }
    }

    private func remove(_ batch: Range<Sequence>, then next: @escaping (Sequence) -> Void) {
        var isOneBatch = true
        access.read([batch], of: topic) {
            if Self.start(ofOpenBatch: $0) != batch.lowerBound { isOneBatch = false }
        } then: {
            guard isOneBatch else { return next(topic.end) }
            // The way back must save the whole batch.
            access.fork(topic, at: batch.lowerBound) {
                access.remove([batch], from: topic) { next(batch.lowerBound) }
            }
        }
    }

    /// Returns the first sequence of a message's batch, unless the message is the last of it.
    private static func start(ofOpenBatch message: Message) -> Sequence? {
        let body = message.body
        guard let number = body.sequence(in: .batchSequence), number > .zero,
            number <= message.sequence,
            NATSHeaders.bytes(of: .batchID, in: body.headers) != nil, body.isOriginal,
            body.headers.flatMap({ NATSHeaders.valueOrEmpty(of: .batchCommit, in: $0) })
                == nil,
            // The run of a schedule inherits the headers of its template.
            NATSHeaders.bytes(of: .scheduler, in: body.headers) == nil
        else { return nil }
        return Sequence(message.sequence.rawValue - number.rawValue + 1)
    }
}
