public import WiberBase

/// The number of topics that each node leads, and the rule by which leaders are spread.
///
/// A leader moves only to a node that leads at least two topics fewer. Each such move lowers the sum
/// of the squared counts, so repeating the rule always comes to an end.
public struct LeaderLoad {
    private var counts: [NodeID: Int] = [:]

    /// Counts the topics of `leaders`, which has one node for each topic.
    public init(leaders: some Swift.Sequence<NodeID>) {
        for leader in leaders { counts[leader.node, default: 0] += 1 }
    }

    /// The number of topics that a node leads.
    public func count(of node: NodeID) -> Int { counts[node] ?? 0 }

    /// Returns the node that should take a topic from `leader`, or `nil` if the topic should stay.
    ///
    /// `able` has the replicas that are fit to lead. Any other leader gives up the topic.
    public func successor(of leader: NodeID, among able: [NodeID]) -> NodeID? {
        guard let best = able.min(by: { (count(of: $0), $0) < (count(of: $1), $1) }) else {
            return nil
        }
        return !able.contains(leader) || count(of: leader) - count(of: best) > 1 ? best : nil
    }

    /// Records that a topic changes its leader.
    public mutating func move(from leader: NodeID, to successor: NodeID) {
        counts[leader, default: 0] -= 1
        counts[successor, default: 0] += 1
    }
}
