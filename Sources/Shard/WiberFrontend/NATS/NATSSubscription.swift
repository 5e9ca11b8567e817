import WiberAuth
import WiberBase
import WiberPeerProtocol

/// An entry of the subject table: the interest of a client, a node, a topic or an import.
///
/// It is a class so that a delivery does not copy it.
final class NATSSubscription {
    /// The receiver of the matching messages.
    enum Target {
        /// A client of this node, and the `sid` that it chose.
        case client(NATSClient, sid: [UInt8])
        /// The subscribers beyond a leaf node connection of this node.
        case leaf(any ServerCodec)
        /// Another node, by its peer index.
        case node(PeerIndex)
        /// A topic that captures the subject.
        case topic(GroupID)
        /// An import, which passes the messages to another account.
        case link(Link)
        /// A part of this node.
        case handler(any MessageHandler)
    }

    /// An import, and the subjects of the account to which it leads.
    final class Link {
        let value: AccountLink
        let destination: AccountSpace

        init(_ value: AccountLink, to destination: AccountSpace) {
            self.value = value
            self.destination = destination
        }
    }

    let target: Target
    /// Whether the subscription belongs to a client of this node.
    var isOfClient: Bool {
        if case .client = target { true } else { false }
    }
    /// The connection of this node that gets the messages, which may lead to another server.
    var client: NATSClient? {
        switch target {
        case .client(let client, _): client
        case .leaf(let link): link.client
        case .node, .topic, .link, .handler: nil
        }
    }

    /// Whether the other nodes must send the matching messages to this one.
    var isAnnounced: Bool {
        switch target {
        case .client(let client, _): !interest.isPrivate || client.hasPrivateInbox
        case .leaf, .handler: true
        case .node, .topic, .link: false
        }
    }

    let interest: Interest
    /// For another node, its epoch when it subscribed.
    ///
    /// A later epoch makes the subscription stale.
    let epoch: UInt32
    /// The cluster that has the subscribers, if they are beyond a leaf node connection of any node.
    var origin: LeafOrigin?
    /// The number of subscribers, which is 1 without an ``origin``.
    var weight = 1
    private var deliveries: (count: UInt64, max: UInt64) = (0, 0)
    /// The number of deliveries after which the subscription ends; 0 means no limit.
    var max: UInt64 {
        get { deliveries.max }
        set { deliveries.max = newValue }
    }
    var delivered: UInt64 { deliveries.count }
    /// Whether the subscription gets no more messages, and only waits for its removal.
    var hasEnded = false
    /// Whether the connection is closing, or is a worker of a queue group that can no longer answer.
    var isAbandoned: Bool {
        client.map { $0.isClosing || $0.hasInputEnded && interest.queue != nil } ?? false
    }

    init(target: Target, interest: Interest, epoch: UInt32) {
        self.target = target
        self.interest = interest
        self.epoch = epoch
    }

    /// Counts deliveries, and returns whether the subscription has reached its limit.
    func countDeliveries(_ count: Int) -> Bool {
        deliveries.count &+= UInt64(count)
        return max > 0 && delivered >= max
    }

    /// The announcement to the other nodes that `count` subscribers have come, or gone if negative.
    func change(by count: Int) -> InterestChange {
        var change = interest.change(isWanted: count > 0)
        (change.origin, change.weight) = (origin, UInt32(clamping: abs(count)))
        return change
    }
}
