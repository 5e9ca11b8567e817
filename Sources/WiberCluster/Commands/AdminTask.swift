package import WiberBase
import WiberShard

/// A command that is under way.
struct AdminTask {
    enum Work {
        /// That a node leads a group.
        case transfer(GroupID, NodeID)
        /// That each of these groups is led by a node, a few of them at a time.
        case balance([(group: GroupID, target: NodeID)], then: AdminOutcome)
        /// The moves that add missing replicas and spread them, a few at a time.
        case balancingMoves
        /// A command for a group's log.
        case command(GroupID, [UInt8])
    }
    enum Stage {
        /// No leader has taken it.
        case waiting
        /// A leader has it; on another node under this number.
        case taken(request: UInt64?)
        /// It is in this entry, which this node has not applied yet.
        case committed(LogIndex)
    }
    let work: Work
    let deadline: Instant
    var stage = Stage.waiting
    /// When to go on.
    var nextAsk: Instant
}

/// Who waits for a command that is in a group's log.
package enum CommandOrigin {
    /// A command of this node.
    case local(token: UInt64)
    /// Another node, by the number of its request.
    case peer(NodeID, request: UInt64)
    /// Nobody: it is sent again until it shows.
    case nobody
}
