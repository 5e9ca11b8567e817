import WiberTopic

/// A publish that is being counted, and what its subject had before it.
struct Dependent {
    let publish: Publish
    let sequence: UInt64
    /// Oldest first, without what others have taken along.
    let earlier: [UInt64]

    init(_ publish: Publish, at sequence: UInt64, _ topic: Ledger.Topic, _ subject: String) {
        self.publish = publish
        self.sequence = sequence
        earlier = topic.bySubject[subject, default: []].filter {
            topic.live[$0] != nil && !topic.takenAlong.contains($0)
        }
    }
}

/// What publishes depend on, and what they take along: true once they are committed, whoever led.
extension Ledger {
    /// The newest message of a subject; 0 if there is none.
    func newest(of subject: String, in name: String) -> UInt64 {
        guard let topic = topics[name] else { return 0 }
        return topic.bySubject[subject]?.last { topic.live[$0] != nil } ?? 0
    }

    /// A message is committed that may take earlier ones along.
    func rollUp(_ topic: Topic, _ subject: String, before sequence: UInt64, _ publish: Publish) {
        switch publish.conditions.rollup {
        case .subject:
            topic.rolledUp[subject] = sequence
            topic.takenAlong.formUnion(topic.bySubject[subject] ?? [])
        case .all:
            topic.rolledUpAll = sequence
            topic.takenAlong.formUnion(topic.live.keys)
        case nil: break
        }
    }

    /// Whether all is gone that was taken along.
    func isRolledUp(_ name: String) -> Bool {
        guard let topic = topics[name] else { return true }
        return topic.rolledUp.allSatisfy { subject, newest in
            topic.bySubject[subject, default: []].allSatisfy { sequence in
                sequence >= newest || topic.live[sequence] == nil
            }
        }
    }

    /// A chunk is counted that has a publish; returns what it depended on if that was not so.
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
        // What somebody removed, or whose time was over, may have gone before or after.
        let newest = dependent.earlier.last { $0 == last || !topic.leaving.contains($0) } ?? 0
        return newest == last
            ? nil
            : "\(publish.text) is at \(sequence), but had to follow \(last) in \(publish.subject ?? ""),"
                + " where \(newest) was the newest"
    }
}
