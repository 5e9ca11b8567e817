public import WiberBase
import WiberSubject

/// A leader finishes the rollups that an earlier one has acknowledged, and not finished.
extension TopicState {
    /// The committed message whose chunk ``finishRollups(in:isRollup:)`` needs next, on the leader.
    ///
    /// - Returns: `nil` if there is none, or while the index is not complete; it is asked for then.
    public mutating func rollupsNeed() -> Sequence? {
        guard configuration.allowsRollup, !configuration.isRestoring, !limitsWait,
            let next = unfinishedRollups.next(from: committed.firstSequence)
        else { return nil }
        askForIndex()
        return isIndexComplete ? next : nil
    }

    /// Lets go what the rollups of a committed chunk have left, as far as the floor allows.
    ///
    /// - Precondition: ``rollupsNeed()`` names a message of this chunk, or none is between.
    public mutating func finishRollups(in chunk: Chunk, isRollup: (MessageBody) -> Bool) {
        chunk.forEachMessage { message in
            if isRollup(message.body), let number = number(of: message.body) {
                rollUp(number, before: min(message.sequence, floor))
            }
            return true
        }
        skipRollups(to: chunk.header.nextSequence)
    }

    /// There is no rollup to finish before this message.
    public mutating func skipRollups(to sequence: Sequence) {
        unfinishedRollups.finished = max(unfinishedRollups.finished, sequence)
    }
}
