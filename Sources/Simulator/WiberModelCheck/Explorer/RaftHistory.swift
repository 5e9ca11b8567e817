import WiberBase
import WiberRaft

/// Every election, vote and commit so far, including those of nodes that have since crashed.
struct RaftHistory {
    struct Vote: Equatable {
        var term: Term
        var voter: NodeID
        var candidate: NodeID
    }
    struct Committed: Equatable {
        var entry: RaftEntry
        /// The term of the node that first saw the entry committed.
        var by: Term
    }

    /// Sorted by term.
    private(set) var leaders: [(term: Term, node: NodeID)] = []
    /// Sorted by term, then by voter.
    private(set) var votes: [Vote] = []
    /// The committed log, starting at index 1.
    private(set) var committed: [Committed] = []

    /// Records an election, and returns a violation or `nil`.
    mutating func elected(_ node: NodeID, in term: Term) -> String? {
        if let other = leaders.first(where: { $0.term == term })?.node {
            return other == node
                ? "\(node) is elected twice in term \(term)"
                : "\(other) and \(node) lead term \(term)"
        }
        let position = leaders.firstIndex { $0.term > term } ?? leaders.count
        leaders.insert((term, node), at: position)
        return nil
    }

    /// Records a vote, and returns a violation or `nil`.
    mutating func voted(_ voter: NodeID, for candidate: NodeID, in term: Term) -> String? {
        if let before = votes.first(where: { $0.term == term && $0.voter == voter }) {
            return before.candidate == candidate
                ? nil : "\(voter) votes for \(before.candidate) and \(candidate) in term \(term)"
        }
        let position =
            votes.firstIndex { ($0.term, $0.voter) > (term, voter) } ?? votes.count
        votes.insert(Vote(term: term, voter: voter, candidate: candidate), at: position)
        return nil
    }

    /// Records a commit, and returns a violation or `nil`.
    mutating func committed(_ entry: RaftEntry, at index: LogIndex, by term: Term) -> String? {
        let position = Int(index.rawValue) - 1
        if position < committed.count {
            return committed[position].entry == entry
                ? nil : "two entries are committed at \(index)"
        }
        committed.append(Committed(entry: entry, by: term))
        return nil
    }

    func encode(into encoder: inout StateEncoder) {
        encoder.count(leaders.count)
        for (term, node) in leaders {
            encoder.number(term.rawValue)
            encoder.number(node.rawValue)
        }
        encoder.count(votes.count)
        for vote in votes {
            encoder.number(vote.term.rawValue)
            encoder.number(vote.voter.rawValue)
            encoder.number(vote.candidate.rawValue)
        }
        committed.map(\.entry).encode(into: &encoder)
        for known in committed { encoder.number(known.by.rawValue) }
    }
}
