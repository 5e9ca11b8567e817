import WiberBase

/// What is committed, for good, once people are told that their command is done.
enum CommandPromise {
    /// The node was told to leave.
    case leaves(NodeID)
    /// These messages of a topic have gone.
    case gone(String, [Range<UInt64>])
}

extension SafetyChecker {
    /// Somebody was told that a command is done.
    func told(_ promise: CommandPromise, _ world: World) {
        let broken: String?
        switch promise {
        case .leaves(let node): broken = isStaying(node) ? "node \(node) is not leaving" : nil
        case .gone(let topic, let ranges):
            let range = ranges.first {
                !world.ledger.areGone(topic, $0.lowerBound, before: $0.upperBound)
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
