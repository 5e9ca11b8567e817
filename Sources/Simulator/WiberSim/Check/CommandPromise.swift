import WiberBase

/// A fact that must be committed before an admin command is reported as successful.
enum CommandPromise {
    /// The node is marked as leaving.
    case leaves(NodeID)
    /// These sequences of the topic are deleted.
    case deleted(String, [Range<UInt64>])
}

extension SafetyChecker {
    /// Checks a command that was just reported as successful.
    func told(_ promise: CommandPromise, _ world: World) {
        let broken: String?
        switch promise {
        case .leaves(let node): broken = isStaying(node) ? "node \(node) is not leaving" : nil
        case .deleted(let topic, let ranges):
            let range = ranges.first {
                !world.history.areDeleted(topic, $0.lowerBound, before: $0.upperBound)
            }
            broken = range.map { "some of \($0) are still in \(topic)" }
        }
        require(
            broken == nil,
            "confirmed commands are committed",
            "a command was confirmed, but \(broken ?? "")"
        )
    }
}
