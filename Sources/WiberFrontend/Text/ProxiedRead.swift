import WiberBase
import WiberShard
import WiberTime
import WiberWire

/// A request that a replica on another node answers, because this one has none.
struct ProxiedRead {
    enum Purpose {
        /// One request, whose reply goes to the reply slot.
        case request(String)
        /// A subscription: its lines are passed on, and its `from` advances with each of them.
        case subscription(SubscribeOptions)
    }
    let session: ConnectionID
    let group: GroupID
    let ticket: UInt64
    var purpose: Purpose
    /// The replica that is asked; others follow if it does not answer.
    var replica: Int
    /// Its node.
    var node = NodeID.zero
    var attempts = 1
    /// How many replicas have not answered since one did.
    var failures = 0
    /// Not before this the next one is dialled.
    var nextDial = Instant.zero
    var stage = Stage.dialed
    var inbox: [UInt8] = []
    var isAnswered = false
    let since: Instant
    /// When the replica was dialled, or said something.
    var lastHeard: Instant
    /// Whether it was asked since whether it is there.
    var isPinged = false

    /// How far a connection to a replica is.
    enum Stage {
        /// INFO comes next.
        case dialed
        /// The answer to `RELAYED` comes next; it was asked at once.
        case greeted
        /// What was asked for comes next.
        case asked
    }

    /// What it asks a replica: for a subscription from now on, first where that is, so that another
    /// replica can go on there.
    func question(_ topic: String) -> String {
        switch purpose {
        case .request(let request): return request
        case .subscription(let options):
            guard let next = options.order?.cursor?.start ?? options.from else {
                return "STATS \(topic)"
            }
            var line = "SUB \(topic) \(next)"
            if let order = options.order {
                line += " ORDER \(order.window.nanoseconds)ns" + (order.dropsLate ? " DROP" : "")
                line += " CURSOR " + (order.cursor?.description ?? "-")
            }
            return line + (options.format == .json ? " JSON" : "")
        }
    }
}
