import WiberBase

/// The commands that record an operator's actions, and leave the topics as they are.
extension MetaState {
    mutating func drain(_ id: NodeID, _ isDrained: Bool) -> [MetaChange] {
        guard let nodeIndex = nodes.firstIndex(where: { $0.id == id }),
            nodes[nodeIndex].isDrained != isDrained, !nodes[nodeIndex].isLeaving
        else { return [] }
        nodes[nodeIndex].isDrained = isDrained
        return [.drained(id)]
    }

    mutating func recovered(from former: UniqueID) -> [MetaChange] {
        if former != .zero, former != clusterID { formerClusters.append(former) }
        return []
    }

    mutating func store(_ note: DoctorNote) -> [MetaChange] {
        notes.store(note)
        return []
    }
}
