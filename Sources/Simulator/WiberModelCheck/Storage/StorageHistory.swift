/// Every election, vote and commit so far, including those of replicas that have since crashed.
struct StorageHistory {
    /// The leader of each term, or −1 for none.
    private var leaders: [Int] = []
    /// The chosen candidate by term and voter, or −1 for none.
    private var votes: [[Int]] = []
    /// The terms of the acknowledged entries, starting at index 1.
    private(set) var committed: [Int] = []

    init(termMax: Int) {
        leaders = Array(repeating: -1, count: termMax + 1)
        votes = Array(repeating: [-1, -1, -1], count: termMax + 1)
    }

    /// Records an election, and returns a violation or `nil`.
    mutating func elected(_ replicaIndex: Int, in term: Int) -> String? {
        guard leaders[term] < 0 else {
            return "\(leaders[term] + 1) and \(replicaIndex + 1) lead term \(term)"
        }
        leaders[term] = replicaIndex
        return nil
    }

    /// Records a vote, and returns a violation or `nil`.
    mutating func voted(_ voter: Int, for candidate: Int, in term: Int) -> String? {
        let before = votes[term][voter]
        guard before < 0 || before == candidate else {
            return "\(voter + 1) votes for \(before + 1) and \(candidate + 1) in term \(term)"
        }
        votes[term][voter] = candidate
        return nil
    }

    /// Records a commit, and returns a violation or `nil`.
    mutating func committed(_ log: [ModelRecovery.Entry], through index: Int) -> String? {
        for position in 0..<index {
            if position == committed.count {
                committed.append(log[position].term)
            } else if committed[position] != log[position].term {
                return "two entries are acknowledged at index \(position + 1)"
            }
        }
        return nil
    }

    /// Describes the first acknowledged entry that a new leader's log lacks, or returns `nil`.
    func lack(of log: [ModelRecovery.Entry]) -> String? {
        for (position, term) in committed.enumerated() {
            guard position < log.count, log[position].term == term, !log[position].isHole else {
                return "lacks entry \(position + 1) of term \(term), which was acknowledged"
            }
        }
        return nil
    }

    func encode(into encoder: inout ModelEncoder) {
        encoder.numbers(leaders.map { $0 + 1 })
        for voters in votes { encoder.numbers(voters.map { $0 + 1 }) }
        encoder.numbers(committed)
    }
}
