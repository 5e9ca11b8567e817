public import WiberBase

/// Dead letters (docs/design/consumers.md#copying-dead-messages).
///
/// A dead message stays open, and is never delivered again. The dispatcher's owner copies it to the
/// dead-letter topic once the death is committed, and then reports the copy.
extension Dispatcher {
    /// Returns the messages that have died since the last call, or that were inherited as dead.
    public mutating func takeNewDeaths() -> [Sequence] { tracker.takeNewDeaths() }

    /// Makes a dead message done, because the dead-letter topic has committed its copy.
    public mutating func didCopyDeadLetter(_ sequence: Sequence) {
        guard let position = tracker.progress.open.position(of: sequence),
            tracker.progress.open[position].stage == .dead
        else { return }
        tracker.countCopiedDeadLetter()
        tracker.finish(at: position, as: Outcome(tracker.progress.open.cause(ofDeath: sequence)))
    }

    /// Gives up on the dead messages if the consumer no longer has a dead-letter topic.
    mutating func releaseDeadLetters() {
        guard progress.deadCount > 0, configuration.deadLetterTopic == nil else { return }
        for sequence in progress.open.deadSequences {
            guard let position = tracker.progress.open.position(of: sequence) else { continue }
            if tracker.progress.open.cause(ofDeath: sequence)?.isExhaustion == true {
                tracker.exhaust(at: position)
            } else {
                tracker.finish(at: position, as: .terminated)
            }
        }
    }
}
