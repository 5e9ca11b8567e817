import WiberTopic

/// A committed publish whose conditions must be checked, with the earlier messages of its subject.
struct Dependent {
    let publish: Publish
    let sequence: UInt64
    /// The subject's earlier sequences, oldest first, without those that a rollup has replaced.
    let earlier: [UInt64]

    init(_ publish: Publish, at sequence: UInt64, _ topic: ClientHistory.Topic, _ subject: String) {
        self.publish = publish
        self.sequence = sequence
        earlier = topic.bySubject[subject, default: []].filter {
            topic.live[$0] != nil && !topic.replacedByRollup.contains($0)
        }
    }
}

/// Checks conditional publishes and rollups against the committed log, across leader changes.
extension ClientHistory {
    /// The sequence of the newest message of a subject, or 0 if there is none.
    func newest(of subject: String, in name: String) -> UInt64 {
        guard let topic = topics[name] else { return 0 }
        return topic.bySubject[subject]?.last { topic.live[$0] != nil } ?? 0
    }

    /// Records the messages that a committed publish replaces, if it has a rollup header.
    func rollUp(_ topic: Topic, _ subject: String, before sequence: UInt64, _ publish: Publish) {
        switch publish.conditions.rollup {
        case .subject:
            topic.rolledUp[subject] = sequence
            topic.replacedByRollup.formUnion(topic.bySubject[subject] ?? [])
        case .all:
            topic.rolledUpAll = sequence
            topic.replacedByRollup.formUnion(topic.live.keys)
        case nil: break
        }
    }

    /// Whether every message that a subject rollup replaced has been deleted.
    func isRolledUp(_ name: String) -> Bool {
        guard let topic = topics[name] else { return true }
        return topic.rolledUp.allSatisfy { subject, newest in
            topic.bySubject[subject, default: []].allSatisfy { sequence in
                sequence >= newest || topic.live[sequence] == nil
            }
        }
    }

    /// Checks the conditions of a committed publish, and returns a violation or `nil`.
    func brokenCondition(of dependent: Dependent, _ topic: Topic) -> String? {
        let (publish, sequence) = (dependent.publish, dependent.sequence)
        let conditions = publish.conditions
        if let last = conditions.lastSequence {
            conditionsMet += 1
            guard last == sequence - 1 else {
                return "\(publish.text) is at \(sequence), but had to follow \(last)"
            }
        }
        guard let last = conditions.lastSubjectSequence else { return nil }
        conditionsMet += 1
        // An explicit deletion or a TTL expiry in the same chunk may have come before or after the
        // publish.
        let newest = dependent.earlier.last { $0 == last || !topic.leaving.contains($0) } ?? 0
        return newest == last
            ? nil
            : "\(publish.text) is at \(sequence), but had to follow \(last) in \(publish.subject ?? ""),"
                + " where \(newest) was the newest"
    }
}
