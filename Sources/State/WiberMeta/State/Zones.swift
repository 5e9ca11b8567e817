public import WiberBase

/// The failure zones of the nodes, over which the voters of each group are spread
/// (docs/design/membership.md#zones).
///
/// A node without a zone is a zone of its own.
public struct Zones: Sendable {
    /// The nodes that have a zone, each with the position of that zone in ``names``.
    private var numbers: [NodeID: Int] = [:]
    /// The names of the zones.
    public private(set) var names: [String] = []

    /// Reads the zones from the tags of these nodes.
    public init(_ nodes: [NodeRecord]) {
        for node in nodes {
            guard let name = NodeTag.zone(in: node.tags) else { continue }
            if !names.contains(name) { names.append(name) }
            numbers[node.id] = names.firstIndex(of: name)
        }
    }

    /// Returns the number of `members` in the zone of `node`.
    public func count(of members: [NodeID], besides node: NodeID) -> Int {
        guard let zone = numbers[node.node] else { return members.count { $0.node == node.node } }
        return members.count { numbers[$0.node] == zone }
    }

    /// Returns the zone whose loss leaves these voters without a majority, although that of one
    /// node would not.
    public func criticalZone(of voters: [NodeID]) -> String? {
        guard !numbers.isEmpty, voters.count >= 3 else { return nil }
        let member = voters.first { 2 * count(of: voters, besides: $0) >= voters.count }
        return member.flatMap { numbers[$0.node] }.map { names[$0] }
    }

    /// Sorts `candidates` so that any prefix that is added to `chosen` is spread as far as it can be.
    ///
    /// A zone takes up to `share` members before that matters. Otherwise the order stays.
    func spread(_ candidates: [NodeID], besides chosen: [NodeID], share: Int) -> [NodeID] {
        guard !numbers.isEmpty else { return candidates }
        var (all, excess) = (chosen, [(rank: Int, position: Int)]())
        for (position, node) in candidates.enumerated() {
            excess.append((max(0, count(of: all, besides: node) + 1 - share), position))
            all.append(node)
        }
        return excess.sorted { $0 < $1 }.map { candidates[$0.position] }
    }

    /// Returns the voters with one of them exchanged, if that takes a vote from a critical zone.
    ///
    /// The first suitable one of `candidates` joins, and the last one that `mayLeave` leaves.
    public func improved(
        _ voters: [NodeID],
        from candidates: [NodeID],
        mayLeave: (NodeID) -> Bool = { _ in true }
    ) -> [NodeID]? {
        guard criticalZone(of: voters) != nil,
            let leaving = voters.last(where: {
                mayLeave($0) && 2 * count(of: voters, besides: $0) >= voters.count
            }),
            let joining = candidates.first(where: {
                !voters.contains($0) && 2 * (count(of: voters, besides: $0) + 1) < voters.count
            })
        else { return nil }
        return (voters.filter { $0 != leaving } + [joining]).sorted()
    }
}
