import WiberBase
import WiberSubject

/// Compares the ``PublishConditions`` of a message with the end of the log, on the leader.
enum ConditionCheck {
    /// Checks the conditions of a publish, and returns the outcome if one of them fails.
    static func check(
        _ conditions: PublishConditions,
        _ body: MessageBody,
        in topic: inout TopicState
    ) -> Admission? {
        do { return try evaluate(conditions, body, in: &topic) } catch { return .refused(error) }
    }

    private static func evaluate(
        _ conditions: PublishConditions,
        _ body: MessageBody,
        in topic: inout TopicState
    ) throws(AdmissionRefusal) -> Admission? {
        if let job = conditions.unfinishedJob { return .duplicate(of: job, at: TopicState.open) }
        if conditions.replaced != nil, !topic.mayReplace { return .refused(.subjectsUnknown) }
        if conditions.needsIndex || topic.configuration.stream.discardsNewPerSubject {
            if !topic.prepareIndex() || !topic.isIndexComplete { return .refused(.subjectsUnknown) }
        }
        if case .some = topic.configuration.stream.copying.republish, topic.subjectLoader != nil {
            _ = try topic.newestSequence(of: body)  // The republished message names it.
        }
        if let expected = conditions.lastSubjectSequence {
            let newest =
                if let pattern = conditions.subject {
                    try CachedSubject.matching(pattern, in: topic).newest(in: topic)
                } else {
                    try topic.newestSequence(of: body)
                }
            if newest.rawValue != expected { return .conflict(actual: newest) }
        }
        if let refusal = conditions.refusal { return .refused(refusal) }
        var last = topic.openChunk.next.previous
        if Mutant.conditionOnCommitted.isOn { last = topic.appliedNextSequence.previous }
        if conditions.isStale { return .conflict(actual: last) }
        if let expected = conditions.lastSequence, last.rawValue != expected {
            return .conflict(actual: last)
        }
        if let expected = conditions.lastID {
            guard topic.knowsLastID else { return .refused(.lastIDUnknown) }
            if !topic.newestID.is(expected) {
                return .otherID(actual: topic.openChunk.next.previous)
            }
        }
        guard let rollup = conditions.rollup else { return nil }
        return try reachesFloor(rollup, body, in: topic) ? .refused(.kept) : nil
    }

    /// Whether a rollup would delete messages that are under the retention hold.
    private static func reachesFloor(
        _ rollup: PublishConditions.Rollup?,
        _ body: MessageBody,
        in topic: TopicState
    ) throws(AdmissionRefusal) -> Bool {
        switch rollup {
        case nil: false
        case .all: topic.openChunk.next > topic.floor
        case .subject:
            try CachedSubject.rolledUp(by: body, in: topic).newest(in: topic) >= topic.floor
        }
    }
}
