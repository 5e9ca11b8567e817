import WiberBase

/// Turns the difference between two snapshots of a node into events.
extension GuideNode {
    func events(since old: GuideNode, on nodeIndex: Int) -> [GuideEvent] {
        guard role.isActive else { return [] }
        let name = Self.name(nodeIndex)
        var old = old
        var changes: [Change] = []
        if old.role.isActive {
            changes = roleChanges(since: old)
        } else {
            // The turn that opened the log may also have received entries, which are not durable.
            old.log = log.filter { $0.index <= durable }
            old.durable = durable
            if old.role != .repairing {
                changes = [Change(.recovered, "finds its log on disk, up to entry \(durable)")]
            }
            if leader != nil { changes += roleChanges(since: old) }
        }
        changes += logChanges(since: old)
        return changes.map { change in
            var event = GuideEvent(change.kind, on: nodeIndex, "\(name) \(change.text)")
            event.term = term
            event.peer = leader
            event.labels = change.entries.flatMap(\.messages).map(\.label)
            return event
        }
    }

    private struct Change {
        let kind: GuideEvent.Kind
        let text: String
        let entries: [GuideEntry]

        init(_ kind: GuideEvent.Kind, _ text: String, _ entries: [GuideEntry] = []) {
            self.kind = kind
            self.text = text
            self.entries = entries
        }
    }

    private func roleChanges(since old: GuideNode) -> [Change] {
        guard role != old.role || term != old.term || leader != old.leader else { return [] }
        var changes: [Change] = []
        if old.role == .leader, role != .leader {
            changes.append(
                term > old.term
                    ? Change(.steppedDown, "sees term \(term) and steps down")
                    : Change(.lostMajority, "cannot reach a majority and steps down")
            )
        }
        switch role {
        case .preCandidate: changes.append(Change(.preVote, "has no leader and starts a pre-vote"))
        case .candidate: changes.append(Change(.candidate, "is a candidate for term \(term)"))
        case .leader: changes.append(Change(.elected, "becomes the leader of term \(term)"))
        case .follower:
            guard let leader else { break }
            changes.append(Change(.followed, "follows \(Self.name(leader)) in term \(term)"))
        case .down, .starting, .repairing: break
        }
        return changes
    }

    private func logChanges(since old: GuideNode) -> [Change] {
        var changes: [Change] = []
        func note(_ kind: GuideEvent.Kind, _ entries: [GuideEntry], _ text: (String) -> String) {
            guard !entries.isEmpty else { return }
            changes.append(Change(kind, text(GuideEntry.describe(entries)), entries))
        }
        let start = log.first?.index ?? .max
        note(.truncated, old.log.filter { $0.index >= start && !log.contains($0) }) {
            "deletes \($0), which the leader does not have"
        }
        let end = old.log.first?.index ?? 0
        let added = log.filter { $0.index >= end && !old.log.contains($0) }
        if role == .leader {
            note(.termEntry, added.filter { $0.kind == .noOp }) { "begins its term with \($0)" }
            note(.timeEntry, added.filter { $0.kind == .time }) { "appends the time as \($0)" }
            note(.appended, added.filter { $0.kind == .messages }) { "appends \($0) to its log" }
        } else {
            note(.replicated, added) { "receives \($0)" }
        }
        let synced = log.filter { $0.index <= durable && ($0.index > old.durable) }
        note(.synced, synced) { "syncs \($0) to disk" }
        let committed = log.filter { $0.index > old.commit && $0.index <= commit }
        guard role == .leader else {
            note(.learned, committed) { "marks \($0) as committed" }
            return changes
        }
        note(.committed, committed) { "commits \($0)" }
        let expired = log.filter { entry in
            entry.messages.contains {
                $0.sequence >= old.firstSequence && $0.sequence < firstSequence
            }
        }
        note(.expired, expired) { "expires \($0)" }
        return changes
    }
}
