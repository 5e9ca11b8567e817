public import WiberBase

/// Adding and removing nodes.
///
/// Replacing a node removes it and adds a node with a new number.
extension MetaState {
    /// The maximum number of nodes in a cluster, which is the size limit of the meta group.
    public static let nodesMax = 15
    /// The number of store IDs of removed nodes that are remembered.
    static let storesMax = 1_024

    /// The nodes that are not leaving.
    public var stayingNodes: [NodeRecord] { nodes.filter { !$0.isLeaving } }

    /// Returns the node with this name, preferring a replacement to the leaving node it replaces.
    public func node(named name: String) -> NodeRecord? {
        nodes.last { $0.name == name && !$0.isLeaving } ?? nodes.last { $0.name == name }
    }

    /// Whether the node has a replica of any topic, including replicas that are moving to it.
    public func isInUse(_ node: NodeID) -> Bool { load[node] ?? 0 > 0 }

    mutating func add(
        _ record: NodeRecord,
        replacing replaced: NodeID?,
        at index: LogIndex
    ) -> [MetaChange] {
        guard isFormed, refusal(ofAdd: record, replacing: replaced) == nil else { return [] }
        var changes: [MetaChange] = []
        if let replaced { changes += leave(replaced) }
        var added = record
        if Mutant.nodeNumberReused.isOn { lastNode = nodes.last?.id ?? .zero }
        lastNode = NodeID(lastNode.rawValue + 1)
        added.id = lastNode
        added.storeID = .zero
        added.levels = nil
        added.software = nil
        added.since = index
        nodes.append(added)
        return [.nodeAdded(added.id)] + changes
    }

    mutating func remove(_ node: NodeID) -> [MetaChange] {
        refusal(ofRemove: node) == nil ? leave(node) : []
    }

    private mutating func leave(_ node: NodeID) -> [MetaChange] {
        guard let nodeIndex = nodes.firstIndex(where: { $0.id == node }) else { return [] }
        nodes[nodeIndex].isLeaving = true
        nodes[nodeIndex].isDrained = true
        return [.nodeLeaving(node)]
    }

    mutating func forget(_ node: NodeID) -> [MetaChange] {
        guard let nodeIndex = nodes.firstIndex(where: { $0.id == node }), nodes[nodeIndex].isLeaving
        else { return [] }
        var hasReplicas = isInUse(node)
        if Mutant.nodeForgottenEarly.isOn { hasReplicas = false }
        guard !hasReplicas else { return [] }
        let record = nodes.remove(at: nodeIndex)
        if record.storeID != .zero {
            formerStores.append(record.storeID)
            if formerStores.count > Self.storesMax { formerStores.removeFirst() }
        }
        return [.nodeForgotten(record)]
    }

    mutating func move(_ record: NodeRecord) -> [MetaChange] {
        guard let nodeIndex = nodes.firstIndex(where: { $0.id == record.id }),
            !nodes[nodeIndex].hasAddress(of: record), record.hasAddress
        else { return [] }
        nodes[nodeIndex].host = record.host
        nodes[nodeIndex].port = record.port
        nodes[nodeIndex].rpcPort = record.rpcPort
        nodes[nodeIndex].httpPort = record.httpPort
        return [.nodeMoved(record.id)]
    }
}

extension NodeRecord {
    /// Whether the node may receive replicas: it is not drained, and it has joined.
    public var canHold: Bool { !isDrained && (since == .zero || storeID != .zero) }

    /// Whether the node has a valid host and RPC port.
    public var hasAddress: Bool { HostName.isValid(host) && rpcPort > 0 }

    /// Whether both records have the same host and ports.
    public func hasAddress(of other: NodeRecord) -> Bool {
        host == other.host && port == other.port && rpcPort == other.rpcPort
            && httpPort == other.httpPort
    }
}
