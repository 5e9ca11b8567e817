public import WiberBase

/// Plans the moves and leader changes of `wiber cluster balance`.
///
/// Each move adds missing replicas, takes a replica from a zone that has too many, or makes the nodes'
/// replica counts more even without crowding a zone. Repeating ``nextMove(isMovable:)`` therefore
/// always comes to an end.
public struct Balancer {
    private let meta: MetaState
    private let topics: [TopicRecord]
    private let zones: Zones
    private let defaultReplicas: Int
    /// The nodes that can take a replica, least loaded first.
    private let receivers: [NodeID]
    /// The number of replicas on each node once the running moves have ended.
    private let load: [NodeID: Int]

    /// Plans for `meta`, in which only nodes for which `isAvailable` holds get or lose replicas.
    public init(_ meta: MetaState, defaultReplicas: Int, isAvailable: (NodeID) -> Bool) {
        let topics = meta.allTopics
        var load: [NodeID: Int] = [:]
        for topic in topics {
            for node in topic.move?.target ?? topic.replicas { load[node.node, default: 0] += 1 }
        }
        self.meta = meta
        self.topics = topics
        zones = Zones(meta.nodes)
        self.defaultReplicas = defaultReplicas
        self.load = load
        receivers = meta.nodes.filter { $0.canHold && isAvailable($0.id) }.map(\.id)
            .sorted { (load[$0] ?? 0, $0) < (load[$1] ?? 0, $1) }
    }

    /// The number of topics that have fewer replicas than they should.
    public var shortTopicCount: Int { topics.count { wanted($0) > $0.configuration.replicas } }

    /// The next move, with missing replicas first; `nil` if nothing can be improved now.
    public func nextMove(isMovable: (GroupID) -> Bool) -> MetaCommand? {
        let resting = topics.filter { $0.move == nil && isMovable($0.group) }
        for topic in resting {
            if let target = filled(topic) { return .move(topic.group, to: target) }
        }
        for topic in resting {
            let nodes = topic.replicas.map(\.node)
            let fitting = receivers.lazy.filter { [meta] in
                topic.configuration.placement.allows(meta.node($0)?.tags ?? [])
            }
            guard zones.criticalZone(of: nodes) != nil,
                let target = zones.improved(nodes, from: Array(fitting)), canHold(target, topic)
            else { continue }
            return .move(topic.group, to: target)
        }
        for from in receivers.reversed() {
            for to in receivers where (load[from] ?? 0) - (load[to] ?? 0) > 1 {
                // The newest topics tend to be the smallest.
                for topic in resting.reversed() {
                    let nodes = topic.replicas.map(\.node)
                    guard nodes.contains(from), !nodes.contains(to) else { continue }
                    let target = (nodes.filter { $0 != from } + [to]).sorted()
                    let neighbors = zones.count(of: target, besides: to)
                    // A move within a zone leaves the spread as it is.
                    guard
                        neighbors == 1 || 2 * neighbors < target.count
                            || neighbors == zones.count(of: nodes, besides: to)
                    else { continue }
                    if canHold(target, topic) { return .move(topic.group, to: target) }
                }
            }
        }
        return nil
    }

    /// The leader changes that spread leadership evenly.
    ///
    /// `candidates` gives a topic's leader and the replicas that could lead it.
    public func leaderChanges(
        candidates: (GroupID) -> (leader: NodeID, able: [NodeID])?
    ) -> [(group: GroupID, target: NodeID)] {
        let led = topics.compactMap { topic in candidates(topic.group).map { (topic.group, $0) } }
        var leaders = led.map(\.1.leader)
        var load = LeaderLoad(leaders: leaders)
        var hasMoved = true
        while hasMoved {
            hasMoved = false
            for (index, (_, topic)) in led.enumerated() {
                guard let next = load.successor(of: leaders[index], among: topic.able) else {
                    continue
                }
                load.move(from: leaders[index], to: next)
                (leaders[index], hasMoved) = (next, true)
            }
        }
        return zip(led, leaders).filter { $0.1.leader != $1 }.map { ($0.0, $1) }
    }

    private func wanted(_ topic: TopicRecord) -> Int {
        min(topic.configuration.wantedReplicas(default: defaultReplicas), TopicRecord.replicasMax)
    }

    /// The topic's nodes with as many of its missing replicas as fit; `nil` if none is added.
    private func filled(_ topic: TopicRecord) -> [NodeID]? {
        let wanted = wanted(topic)
        guard wanted > topic.replicas.count else { return nil }
        var nodes = topic.replicas.map(\.node)
        let share = max(1, (wanted - 1) / 2)
        let others = zones.spread(
            receivers.filter { !nodes.contains($0) },
            besides: nodes,
            share: share
        )
        for node in others where nodes.count < wanted {
            if canHold(nodes + [node], topic) { nodes.append(node) }
        }
        // An even count tolerates no more failures than the odd count below it.
        if nodes.count < wanted, nodes.count.isMultiple(of: 2) { nodes.removeLast() }
        return nodes.count > topic.replicas.count ? nodes.sorted() : nil
    }

    private func canHold(_ nodes: [NodeID], _ topic: TopicRecord) -> Bool {
        nodes.allSatisfy(receivers.contains) && meta.fits(nodes, topic.configuration.placement)
    }
}
