public import WiberBase
import WiberSubject

/// Finishes the rollups that an earlier leader acknowledged but did not log completely.
extension TopicState {
    /// Returns the committed message whose chunk ``finishRollups(in:isRollup:)`` needs next.
    ///
    /// - Returns: `nil` if there is none, or until the index that this call requests is complete.
    public mutating func prepareRollups() -> Sequence? {
        guard configuration.allowsRollup, !configuration.isRestoring, !limitsWait,
            !subjects.deferred.isFull,
            let next = unfinishedRollups.next(from: committed.firstSequence)
        else { return nil }
        askForIndex()
        return isIndexComplete ? next : nil
    }

    /// Queues the deletions that a committed chunk's rollups still need, up to the retention hold.
    ///
    /// - Precondition: ``prepareRollups()`` names a message of this chunk, or no message lies between.
    public mutating func finishRollups(in chunk: Chunk, isRollup: (MessageBody) -> Bool) {
        chunk.forEachMessage { message in
            guard isRollup(message.body) else { return true }
            CachedSubject.rollUp(message.body, before: min(message.sequence, floor), in: &self)
            return true
        }
        skipRollups(to: chunk.header.nextSequence)
    }

    /// Records that no unfinished rollup precedes `sequence`.
    public mutating func skipRollups(to sequence: Sequence) {
        unfinishedRollups.finished = max(unfinishedRollups.finished, sequence)
    }
}
