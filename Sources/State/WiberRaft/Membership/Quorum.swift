package import WiberBase

/// A quorum is a majority of the voters and, in a joint configuration, of the outgoing voters too.
extension Configuration {
    /// Whether the voters that satisfy `condition` form a quorum; false if there are no voters.
    package func isQuorum(_ condition: (NodeID) -> Bool) -> Bool {
        guard Self.isMajority(of: voters, condition) else { return false }
        guard let outgoing else { return true }
        return Self.isMajority(of: outgoing, condition)
    }

    /// The highest number that a quorum has reached, given each voter's `value`.
    func quorumValue(_ value: (NodeID) -> UInt64) -> UInt64 {
        var incoming = Self.majorityValue(of: voters, value)
        if Mutant.learnerCounts.isOn { incoming = Self.majorityValue(of: voters + learners, value) }
        guard let outgoing else { return incoming }
        return min(incoming, Self.majorityValue(of: outgoing, value))
    }

    private static func isMajority(of nodes: [NodeID], _ condition: (NodeID) -> Bool) -> Bool {
        var count = 0
        for node in nodes where condition(node) { count += 1 }
        return count > nodes.count / 2
    }

    /// Sorts at most ``nodesMax`` values on the stack, to avoid an allocation.
    private static func majorityValue(of nodes: [NodeID], _ value: (NodeID) -> UInt64) -> UInt64 {
        let count = nodes.count
        guard count > 0 else { return 0 }
        return withUnsafeTemporaryAllocation(of: UInt64.self, capacity: count) { sorted in
            for (index, node) in nodes.enumerated() {
                let new = value(node)
                var position = index
                while position > 0, sorted[position - 1] < new {
                    sorted.initializeElement(at: position, to: sorted[position - 1])
                    position -= 1
                }
                sorted.initializeElement(at: position, to: new)
            }
            return sorted[count / 2]
        }
    }
}
