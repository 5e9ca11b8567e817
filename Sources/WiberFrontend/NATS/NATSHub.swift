import WiberBase
import WiberShard
import WiberSubject
import WiberTransport
import WiberWire

/// An entry of the subject table: the interest of a client, of another node or of a topic.
///
/// It is a class so that a delivery does not copy it.
final class NATSSubscription {
    /// The receiver of the matching messages.
    enum Target {
        /// A client of this node, and the `sid` that it chose.
        case client(NATSClient, sid: [UInt8])
        /// Another node, by its peer index.
        case node(Int)
        /// A topic that captures the subject.
        case topic(GroupID)
    }

    let target: Target
    /// Whether the subscription belongs to a client of this node.
    var isOfClient: Bool {
        if case .client = target { true } else { false }
    }
    let interest: Interest
    /// For another node, its epoch when it subscribed.
    ///
    /// A later epoch makes the subscription stale.
    let epoch: UInt32
    /// The number of deliveries after which the subscription ends; 0 means no limit.
    var max: UInt64 = 0
    var delivered: UInt64 = 0

    init(target: Target, interest: Interest, epoch: UInt32) {
        self.target = target
        self.interest = interest
        self.epoch = epoch
    }
}

/// A subject, and the queue group if there is one.
struct Interest: Hashable, Comparable {
    let subject: [UInt8]
    let queue: [UInt8]?

    /// An estimate of the memory that a client's subscription uses, in bytes.
    ///
    /// A subject with a wildcard also takes a node of the trie for each of its tokens.
    func memoryBytes(sid: [UInt8]) -> Int {
        let hasWildcard = subject.contains { $0 == UInt8(ascii: "*") || $0 == UInt8(ascii: ">") }
        let tokens = hasWildcard ? subject.count { $0 == UInt8(ascii: ".") } : 0
        return 352 + 2 * subject.count + (queue.map { 128 + 2 * $0.count } ?? 0) + sid.count
            + 128 * tokens
    }

    static func < (one: Interest, other: Interest) -> Bool {
        if one.subject != other.subject {
            return one.subject.lexicographicallyPrecedes(other.subject)
        }
        return (one.queue ?? []).lexicographicallyPrecedes(other.queue ?? [])
    }
}

/// The NATS clients of this node, and the subscriptions of clients, other nodes and topics.
struct NATSHub {
    var clients: [ConnectionID: NATSClient] = [:]
    var table: SubjectTable
    /// Indexed by `SubscriptionID`; unused entries are `nil`.
    private var subscriptions: ContiguousArray<NATSSubscription?> = []
    private var free: [Int] = []
    private var topicCount = 0
    /// The subscriptions with which each topic captures its subjects.
    var subscriptionsOfTopic: [GroupID: [SubscriptionID]] = [:]
    /// The numbers of subscriptions that were added and removed since the start.
    private(set) var inserted: UInt64 = 0
    private(set) var removed: UInt64 = 0
    /// The number of local subscriptions to each plain subject; empty if the node is alone.
    private(set) var own: [Interest: UInt32] = [:]
    private let isAlone: Bool
    /// Changes of local interest that other nodes have not been sent yet.
    var changes: [InterestChange] = []
    /// The interest of each node, by peer index.
    private var remote: [RemoteInterest] = []
    /// How often each node's interest has been discarded, by peer index.
    private var epochs: [UInt32] = []
    /// Subscriptions below this index may be stale.
    ///
    /// ``removeStale()`` removes them in batches.
    private var staleBelow = 0
    var hasStale: Bool { staleBelow > 0 }
    /// The messages to and from each node, by peer index.
    var routes: [Route] = []
    /// An estimate of the output that this turn has produced for clients, in bytes.
    var pendingBytes = 0
    /// The output at which a turn stops taking input, in bytes.
    ///
    /// Without this limit, fan-out to thousands of clients could fill the memory within one turn.
    static let turnBytesMax = 8 << 20
    /// The limit on ``pendingBytes`` for input from clients in this turn.
    ///
    /// It is raised by the output for waiting routed messages, so that other nodes cannot starve
    /// local publishers.
    var turnBytes = NATSHub.turnBytesMax
    /// Whether messages from other nodes wait for the next turn.
    var hasWaiting: Bool { routes.contains { $0.waitingBytes > 0 } }
    /// The payload of the message being delivered, if it is large and has several receivers.
    var sharedPayload: SharedPayload?
    /// The clients to flush at the end of the turn.
    var touched: [NATSClient] = []
    /// NATS clients that are paused because a peer link is full or a subscriber is falling behind.
    var stalled: [NATSClient] = []
    /// Text-protocol clients that are paused because a peer link is full.
    var stalledSessions: [ConnectionID] = []

    /// The core messages on their way to and from one other node.
    struct Route {
        /// Received frames that wait for a later turn, oldest first.
        var waiting = RingBuffer<[UInt8]>()
        var waitingFrom = 0
        var waitingBytes = 0
        var out: [UInt8] = []
        var isPlain = false
        var queues: [[UInt8]] = []
        var overflow = RouteOverflow()

        var isWanted: Bool { isPlain || !queues.isEmpty }
    }

    /// Creates an empty hub.
    ///
    /// If `isAlone`, the node can have no peers and tracks no interest changes.
    init(seed: UInt64, isAlone: Bool) {
        table = SubjectTable(seed: seed)
        self.isAlone = isAlone
    }

    /// Extends the per-peer state to `nodes` entries.
    mutating func grow(to nodes: Int) {
        while remote.count < nodes {
            remote.append(RemoteInterest())
            epochs.append(0)
            routes.append(Route())
        }
    }

    /// The number of subscriptions of clients and other nodes, without those of topics.
    var listenerCount: Int { subscriptions.count - free.count - topicCount }

    /// Whether a client has a publish that is not answered yet.
    var owesReplies: Bool {
        clients.values.contains { !$0.acknowledgements.isEmpty || $0.isHeld }
    }

    subscript(_ id: SubscriptionID) -> NATSSubscription? {
        let place = Int(clamping: id.rawValue)
        guard place < subscriptions.count, let found = subscriptions[place] else { return nil }
        if case .node(let peer) = found.target, found.epoch != epochs[peer] { return nil }
        return found
    }

    /// One page of the subscriptions of this node's clients, and the total on all pages.
    func clientSubscriptions(offset: Int, limit: Int) -> (page: [NATSSubscription], total: Int) {
        var page: [NATSSubscription] = []
        var total = 0
        for case let subscription? in subscriptions where subscription.isOfClient {
            if total >= offset, page.count < limit { page.append(subscription) }
            total += 1
        }
        return (page, total)
    }

    /// Whether a subscription belongs to a client of this node that may get a message of `sender`.
    func isReceiver(_ id: SubscriptionID, of sender: NATSClient?) -> Bool {
        guard case .client(let client, _)? = self[id]?.target else { return false }
        return client.accepts(from: sender)
    }

    /// The peer index of the node that owns a subscription; `nil` if it is local or has ended.
    func peer(of id: SubscriptionID) -> Int? {
        guard case .node(let place)? = self[id]?.target else { return nil }
        return place
    }

    /// Draws the worker that gets a message, here or on another node.
    ///
    /// A worker behind a full connection is drawn only if no other is available, and a worker on
    /// a silent node only after that.
    func drawWorker(
        of queue: QueueMatch,
        for sender: NATSClient?,
        peers: PeerTable,
        using random: inout RandomSource
    ) -> SubscriptionID? {
        for least in Peer.Reach.preferred {
            let id = queue.draw(using: &random) { id in
                peer(of: id).map { peers[$0].reach >= least } ?? isReceiver(id, of: sender)
            }
            if let id { return id }
        }
        return nil
    }

    /// Counts a delivery, and removes the subscription if it has reached its limit.
    mutating func delivered(_ subscription: NATSSubscription, _ id: SubscriptionID) {
        subscription.delivered &+= 1
        if subscription.max > 0, subscription.delivered >= subscription.max { remove(id) }
    }

    /// Adds a subscription.
    ///
    /// - Returns: `nil` if the subject is not valid.
    mutating func add(_ target: NATSSubscription.Target, _ interest: Interest) -> SubscriptionID? {
        let place = free.last ?? subscriptions.count
        let id = SubscriptionID(rawValue: UInt64(place))
        let isValid = interest.subject.withUnsafeBytes {
            table.insert(id, $0, queue: interest.queue)
        }
        guard isValid else { return nil }
        var epoch: UInt32 = 0
        if case .node(let peer) = target { epoch = epochs[peer] }
        let subscription = NATSSubscription(target: target, interest: interest, epoch: epoch)
        inserted &+= 1
        if free.popLast() == nil {
            subscriptions.append(subscription)
        } else {
            subscriptions[place] = subscription
        }
        switch target {
        case .client(let client, let sid):
            client.subscriptions[sid] = id
            client.subscriptionBytes += interest.memoryBytes(sid: sid)
            count(interest, isWanted: true)
        case .node: break
        case .topic: topicCount += 1
        }
        return id
    }

    mutating func remove(_ id: SubscriptionID) {
        guard let subscription = subscriptions[Int(id.rawValue)] else { return }
        let interest = subscription.interest
        let isThere = interest.subject.withUnsafeBytes {
            table.remove(id, $0, queue: interest.queue)
        }
        invariant(isThere, "subscription \(id.rawValue) is in the table")
        removed &+= 1
        subscriptions[Int(id.rawValue)] = nil
        free.append(Int(id.rawValue))
        switch subscription.target {
        case .client(let client, let sid):
            client.subscriptions[sid] = nil
            client.subscriptionBytes -= interest.memoryBytes(sid: sid)
            count(interest, isWanted: false)
        case .node: break
        case .topic: topicCount -= 1
        }
    }

    private mutating func count(_ interest: Interest, isWanted: Bool) {
        guard !isAlone else { return }
        // Other nodes learn of every worker, but only of the first and last plain subscription.
        if interest.queue == nil {
            let before = own[interest] ?? 0
            let after = isWanted ? before + 1 : before - 1
            own[interest] = after == 0 ? nil : after
            guard before == 0 || after == 0 else { return }
        }
        changes.append(
            InterestChange(isWanted: isWanted, subject: interest.subject, queue: interest.queue)
        )
    }

    mutating func touch(_ client: NATSClient) {
        guard !client.isTouched else { return }
        client.isTouched = true
        touched.append(client)
    }


    /// Applies a change of another node's interest.
    mutating func change(_ change: InterestChange, ofPeer place: Int) {
        let interest = Interest(subject: change.subject, queue: change.queue)
        if !change.isWanted {
            if let id = remote[place].remove(interest) { remove(id) }
        } else if remote[place].accepts(interest), let id = add(.node(place), interest) {
            remote[place].add(id, for: interest)
        }
    }

    /// Discards all interest of another node.
    mutating func forget(peer place: Int) {
        guard remote[place].count > 0 else { return }
        epochs[place] &+= 1
        remote[place] = RemoteInterest()
        removeStaleLater()
    }

    /// Starts a scan for stale subscriptions, which is spread over several turns.
    mutating func removeStaleLater() { staleBelow = subscriptions.count }

    mutating func removeStale() {
        guard hasStale else { return }
        for _ in 0..<Self.staleMax where staleBelow > 0 {
            staleBelow -= 1
            guard let subscription = subscriptions[staleBelow] else { continue }
            let isStale =
                switch subscription.target {
                case .client(let client, _): client.isClosing
                case .node(let peer): subscription.epoch != epochs[peer]
                case .topic: false
                }
            if isStale { remove(SubscriptionID(rawValue: UInt64(staleBelow))) }
        }
    }

    /// The maximum number of subscriptions that are removed at once.
    static let staleMax = 4_096

    /// This node's interest: each plain subject once, and each queue group once per worker.
    var wanted: [InterestChange] {
        var told: Set<Interest> = []
        var wanted: [InterestChange] = []
        for case let subscription? in subscriptions where subscription.isOfClient {
            let interest = subscription.interest
            guard interest.queue != nil || told.insert(interest).inserted else { continue }
            wanted.append(
                InterestChange(isWanted: true, subject: interest.subject, queue: interest.queue)
            )
        }
        return wanted
    }

    /// The number of distinct subjects and queue groups that another node has announced.
    func interestCount(ofPeer place: Int) -> Int { remote[place].count }
}
