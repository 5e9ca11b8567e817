public import WiberBase

/// The choice of nodes for a topic's replicas.
extension MetaState {
    /// Chooses the nodes for a topic's replicas.
    ///
    /// A node is eligible if it can hold replicas and matches `placement`. Nodes in `kept` come
    /// first, and within both groups the nodes in `avoided` come last. No zone gets half of the
    /// replicas if that can be helped. Ties go to the node with the fewest replicas, then to the
    /// lowest number.
    ///
    /// - Returns: `replicas` nodes in ascending order, or fewer if too few are eligible.
    public func place(
        replicas: Int,
        on placement: TopicConfiguration.Placement = TopicConfiguration.Placement(),
        keeping kept: [NodeID] = [],
        avoiding avoided: [NodeID] = []
    ) -> [NodeID] {
        var able = nodes.filter { $0.canHold && placement.allows($0.tags) }
        if Mutant.placementIgnored.isOn { able = nodes.filter(\.canHold) }
        let order = able.sorted {
            rank($0.id, kept, avoided) < rank($1.id, kept, avoided)
        }
        let most = min(max(1, replicas), TopicRecord.replicasMax)
        // Taking the best node for each spread value never reduces the number of nodes found.
        let eligible = Self.spread(order, placement).map(\.id)
        let (zones, share) = (Zones(able), max(1, (most - 1) / 2))
        var chosen: [NodeID] = []
        for preference in 0...3 where chosen.count < most {
            let equals = eligible.filter { rank($0, kept, avoided).0 == preference }
            chosen += zones.spread(equals, besides: chosen, share: share)
        }
        return chosen.prefix(most).sorted()
    }

    private func rank(_ node: NodeID, _ kept: [NodeID], _ avoided: [NodeID]) -> (Int, Int, NodeID) {
        let isKept = kept.contains { $0.node == node }
        return ((isKept ? 0 : 2) + (avoided.contains(node) ? 1 : 0), load[node] ?? 0, node)
    }

    /// Keeps the first node for each value of the placement's spread key.
    private static func spread(
        _ nodes: [NodeRecord],
        _ placement: TopicConfiguration.Placement
    ) -> [NodeRecord] {
        guard let key = placement.spread else { return nodes }
        var values: Set<String> = []
        return nodes.filter { node in
            NodeTag.value(of: key, in: node.tags).map { values.insert($0).inserted } ?? false
        }
    }

    /// Whether these nodes together satisfy the placement.
    public func fits(_ nodes: [NodeID], _ placement: TopicConfiguration.Placement) -> Bool {
        guard !placement.isAnywhere else { return true }
        let records = nodes.compactMap { node($0) }
        return records.count == nodes.count && records.allSatisfy { placement.allows($0.tags) }
            && Self.spread(records, placement).count == records.count
    }

    mutating func tag(_ id: NodeID, _ tags: [String]) -> [MetaChange] {
        guard let nodeIndex = nodes.firstIndex(where: { $0.id == id }),
            nodes[nodeIndex].tags != tags,
            NodeTag.refusal(of: tags) == nil
        else { return [] }
        nodes[nodeIndex].tags = tags
        for topic in placedTopics { reindex(topic.group) }
        return [.nodeTagged(id)]
    }

    // MARK: Refusals

    func refusal(ofTagging id: NodeID, _ tags: [String]) -> String? {
        guard let record = node(id) else { return "The node does not exist." }
        return record.tags == tags
            ? "Node \(record.name) already has these tags." : NodeTag.refusal(of: tags)
    }

    /// Explains why this many replicas cannot be placed, or returns `nil` if they can.
    func refusal(
        ofPlacing replicas: Int,
        _ placement: TopicConfiguration.Placement
    ) -> String? {
        let able = place(replicas: TopicRecord.replicasMax, on: placement).count
        guard able < replicas else { return nil }
        let wanted = replicas == 1 ? "1 replica" : "\(replicas) replicas"
        let available =
            switch able {
            case 0: "no node is available"
            case 1: "only 1 node is available"
            case _: "only \(able) nodes are available"
            }
        guard !placement.isAnywhere else {
            return
                "Cannot place \(wanted): \(available)\(unavailableText). Add nodes or"
                + " request fewer replicas."
        }
        return
            "Cannot place \(wanted) \(placement.text): \(available) (\(tagText)). Change the"
            + " nodes' `tags` in the configuration and restart them, or request fewer replicas"
            + " or another placement."
    }

    /// Explains why these nodes do not satisfy the placement, or returns `nil` if they do.
    func refusal(
        ofTarget target: [NodeID],
        _ placement: TopicConfiguration.Placement
    ) -> String? {
        guard !fits(target, placement) else { return nil }
        return
            "These nodes do not match the topic's placement, which requires replicas"
            + " \(placement.text) (\(tagText)). Choose other nodes, or change the placement"
            + " with `wiber topic edit`."
    }

    /// Why nodes cannot take a replica, such as " (n2 is drained)"; empty if all of them can.
    private var unavailableText: String {
        let reasons = nodes.filter { !$0.canHold }.map { node -> String in
            if node.isLeaving { return "\(node.name) is leaving" }
            return node.isDrained ? "\(node.name) is drained" : "\(node.name) has not joined yet"
        }
        return reasons.isEmpty ? "" : " (\(reasons.joined(separator: ", ")))"
    }

    /// The tags of each node, for error messages.
    private var tagText: String {
        nodes.map { node in
            let tags = node.tags.isEmpty ? "no tags" : node.tags.joined(separator: " ")
            return "\(node.name) has \(tags)\(node.canHold ? "" : " and is unavailable")"
        }.joined(separator: ", ")
    }
}

extension TopicConfiguration.Placement {
    /// A description of the placement, for error messages.
    var text: String {
        let tagged = tags.isEmpty ? "on nodes" : "on nodes tagged \(tags.joined(separator: " "))"
        return tagged + (spread.map { " with distinct \($0) tags" } ?? "")
    }
}
