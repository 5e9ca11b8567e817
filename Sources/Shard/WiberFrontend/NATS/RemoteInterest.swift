import WiberPeerProtocol
import WiberSubject

/// The subscriptions that stand for the clients of one other node.
///
/// A plain subject has one subscription, however many clients want it. A queue group has one for
/// each worker, so that a uniform draw among its members is fair to all workers.
struct RemoteInterest {
    /// The interest of one cluster beyond the node's leaf node connections.
    struct LeafKey: Hashable {
        let interest: Interest
        let origin: LeafOrigin
    }

    /// The subscriptions with an origin, each of which has a weight instead of several workers.
    var leaves: [LeafKey: SubscriptionID] = [:]
    private var plain: [Interest: SubscriptionID] = [:]
    private var workers: [Interest: [SubscriptionID]] = [:]

    /// The number of distinct subjects and queue groups.
    var count: Int { plain.count + workers.count + leaves.count }

    /// Whether an announcement of `interest` needs another subscription.
    func accepts(_ interest: Interest) -> Bool { interest.queue != nil || plain[interest] == nil }

    mutating func add(_ id: SubscriptionID, for interest: Interest) {
        if interest.queue == nil {
            plain[interest] = id
        } else {
            workers[interest, default: []].append(id)
        }
    }

    /// Removes one subscription to `interest`, and returns it.
    mutating func remove(_ interest: Interest) -> SubscriptionID? {
        guard interest.queue != nil else { return plain.removeValue(forKey: interest) }
        let id = workers[interest]?.popLast()
        if workers[interest]?.isEmpty == true { workers[interest] = nil }
        return id
    }
}
