import WiberBase
import WiberTopic

/// Where a message is that somebody asks for.
enum FoundMessage {
    case at(Sequence)
    /// It is not there, or nobody can tell.
    case nothing(AdminOutcome)
    /// The topic's subjects are not known yet.
    case notYet
}

/// Which message it is that somebody asks for, by what is applied here.
extension ShardCore {
    /// The topic's place, if all is applied here that was committed when the message was asked for.
    func slot(for read: MessageRead) -> Int? {
        guard let slot = slotOfGroup[read.group], let index = read.index,
            groups[slot].raft != nil, groups[slot].applied >= index
        else { return nil }
        return slot
    }

    /// Not for a question by time, which only the messages answer.
    func find(_ query: MessageQuery, _ slot: Int) -> FoundMessage {
        let found: Sequence?
        switch query {
        case .at(let sequence):
            let text = absence(of: sequence, slot)
            return text.map { .nothing(.missing($0)) } ?? .at(sequence)
        case .since: return .notYet
        case .removed(let from): return .nothing(.message(removed(from: from, slot)))
        case .last(let subject):
            if let obstacle = indexObstacle(slot) { return obstacle }
            found = groups[slot].topic.newest(of: Array(subject.utf8))
        case .next(let subject, let from):
            if let obstacle = indexObstacle(slot) { return obstacle }
            found = groups[slot].topic.first(of: Array(subject.utf8), from: from)
        }
        if let found { return .at(found) }
        let name = groups[slot].configuration.name
        return .nothing(.missing("Topic \(name) has no matching message on this subject."))
    }

    /// How many runs of messages an answer names at most.
    private static let removedMax = 1_000

    /// Which messages are gone from the middle, as JSON: `removed`, pairs of a first and a last sequence, and
    /// `next`, from where on to ask for more.
    private func removed(from start: Sequence, _ slot: Int) -> [UInt8] {
        let runs = groups[slot].topic.contents.removedRuns(from: start, most: Self.removedMax)
        let pairs = runs.map { "[\($0.lowerBound),\($0.upperBound.previous)]" }
        let more =
            runs.count == Self.removedMax ? runs.last.map { ",\"next\":\($0.upperBound)" } : nil
        return Array("{\"removed\":[\(pairs.joined(separator: ","))]\(more ?? "")}".utf8)
    }

    /// Why a message is not there; `nil` if it is.
    private func absence(of sequence: Sequence, _ slot: Int) -> String? {
        let name = groups[slot].configuration.name
        let next = groups[slot].topic.appliedNextSequence
        if sequence >= next {
            return
                "Message \(sequence) of topic \(name) does not exist yet. The next sequence"
                + " is \(next)."
        }
        return groups[slot].topic.isRemoved(sequence)
            ? "Message \(sequence) of topic \(name) has expired or was removed."
            : nil
    }

    /// What is in the way of asking by subject, which is asked for if it can be; `nil`: nothing.
    private func indexObstacle(_ slot: Int) -> FoundMessage? {
        guard !groups[slot].configuration.isRestoring else {
            let text =
                "Topic \(groups[slot].configuration.name) is being restored. Look up the"
                + " message by sequence, or wait for the restore to finish."
            return .nothing(.refused(text))
        }
        if groups[slot].topic.isIndexComplete { return nil }
        guard !groups[slot].topic.isIndexTooLarge else {
            let text =
                "The topic's subject index exceeds the node's limit of"
                + " \(subjectBudget.limit) bytes (subject_memory). Look up the message by"
                + " sequence instead."
            return .nothing(.refused(text))
        }
        groups[slot].topic.askForIndex()
        return .notYet
    }
}
