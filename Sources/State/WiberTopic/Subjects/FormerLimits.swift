import WiberBase

/// Deletes the messages that publishes have replaced under a limit that has since changed.
///
/// A pass visits only the subjects on which this leader has admitted a message without its index.
/// An earlier leader may have filled the others under a higher limit
/// (docs/design/subject-index.md#replaced-values).
struct FormerLimits {
    /// The first message that this leader admitted under the present limit without enforcing it.
    private var unenforcedFrom: Sequence?
    /// The unfinished passes, oldest limit first.
    private var passes: [(purge: SubjectPurge, progress: SubjectPurge.Progress)] = []

    var isEmpty: Bool { passes.isEmpty }

    /// Records that the leader has admitted a message, and has left the excess to a sweep.
    static func didSkipLimit(at sequence: Sequence, in topic: inout TopicState) {
        guard topic.formerLimits.unenforcedFrom == nil, !topic.limitsWait,
            topic.floor == Sequence(.max)
        else { return }
        topic.formerLimits.unenforcedFrom = sequence
    }

    /// Forgets the messages whose excess the sweep has deleted.
    static func didSweep(_ topic: inout TopicState) {
        if !LimitSweep.awaitsPass(in: topic) { topic.formerLimits.unenforcedFrom = nil }
    }

    /// Starts a pass if the settings `new` end a limit that has not been enforced yet.
    static func willAdopt(_ new: TopicConfiguration, in topic: inout TopicState) {
        guard !new.importsMessages else {
            topic.formerLimits = FormerLimits()
            return
        }
        guard let limit = topic.configuration.retention.maxPerSubject,
            limit != new.retention.maxPerSubject,
            let start = topic.formerLimits.unenforcedFrom.take(), LimitSweep.awaitsPass(in: topic),
            topic.floor == Sequence(.max)
        else { return }
        var purge = SubjectPurge(
            pattern: Array(">".utf8),
            before: topic.openChunk.next,
            keep: limit
        )
        purge.countsHeld = true
        purge.activeFrom = start
        topic.formerLimits.passes.append((purge, SubjectPurge.Progress()))
        topic.askForIndex()  // The new settings may not need it.
    }

    /// Queues the next removals of the oldest pass.
    static func advance(in topic: inout TopicState) {
        guard !topic.formerLimits.isEmpty, topic.prepareIndex() else { return }
        var pass = topic.formerLimits.passes.removeFirst()
        pass.purge.advance(&pass.progress, in: &topic)
        if !pass.progress.isDecided { topic.formerLimits.passes.insert(pass, at: 0) }
    }
}
